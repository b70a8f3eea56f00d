"""Which containers have ended because their engine stopped, from what Docker and Podman tell."""

from contextlib import nullcontext
from types import SimpleNamespace
from typing import Any

import pytest

from raftyard.actors.runtimes.containers.engine_stops import ended_with_engine

NEVER = "0001-01-01T00:00:00Z"


def engine(*, is_podman: bool = False) -> Any:
    """It runs on another machine, and started at 12:00."""
    client = SimpleNamespace(inspect_network=lambda name: {"Created": "2026-01-01T13:00:00.123456789+01:00"})
    return SimpleNamespace(is_podman=is_podman, is_remote=True, client=lambda: nullcontext(client))


@pytest.mark.parametrize(
    ("started", "finished", "is_podman", "expected"),
    [
        ("2026-01-01T10:00:00Z", "2026-01-01T11:59:58.5Z", False, True),
        ("2026-01-01T10:00:00Z", "2026-01-01T12:30:00Z", False, False),
        # Docker notes the end of a short run before its start.
        ("2026-01-01T12:30:00.683254956Z", "2026-01-01T12:30:00.682323169Z", False, False),
        (NEVER, NEVER, False, False),
        ("2026-01-01T10:00:00Z", NEVER, True, True),
        ("2026-01-01T10:00:00Z", "2026-01-01T11:00:00Z", True, False),
    ],
)
def test_a_container_that_ended_before_its_engine_started_has_not_ended_by_itself(
    started: str, finished: str, is_podman: bool, expected: bool
) -> None:
    state = {"StartedAt": started, "FinishedAt": finished}
    assert ended_with_engine(engine(is_podman=is_podman), state) is expected
