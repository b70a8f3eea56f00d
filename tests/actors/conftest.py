"""A started yard on virtual time, every promise checked after every event."""

from collections.abc import Iterator

import pytest
from checked_yard import CheckedYard


@pytest.fixture
def yard() -> Iterator[CheckedYard]:
    """Five nodes of capacity 100, a leader, and nothing to do."""
    with CheckedYard(seed=1) as started:
        started.settle()
        yield started
