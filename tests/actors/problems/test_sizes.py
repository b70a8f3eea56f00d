"""All sizes are written in the same way."""

import pytest

from raftyard.actors.problems.words import format_size


@pytest.mark.parametrize(
    ("amount", "unit", "written"),
    [
        (0, "B", "0 B"),
        (1_023, "B", "1023 B"),
        (1_536, "B", "1.5 KiB"),
        (5 << 20, "B", "5.0 MiB"),
        (0, "MiB", "0 MiB"),
        (799.6, "MiB", "800 MiB"),
        (1_023.6, "MiB", "1.0 GiB"),
        (2 << 20, "MiB", "2,048.0 GiB"),
    ],
)
def test_a_size_has_the_largest_unit_that_it_fills(amount: float, unit: str, written: str) -> None:
    assert format_size(amount, unit) == written
