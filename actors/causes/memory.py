"""Records whether a killed replica or its host ran out of memory, in the first line of the replica's stored reason."""

from typing import NamedTuple


class OutOfMemory(NamedTuple):
    """Either the host had no memory left, or the replica has reached its own limit."""

    of_host: bool = False

    def __str__(self) -> str:
        return "its host ran out of memory" if self.of_host else "it ran out of memory at its own limit"

    @property
    def advice(self) -> str:
        """What helps."""
        return "Free some memory on that host, or add more." if self.of_host else "Raise its memory limit."


_STORED = {
    OutOfMemory(): "out of memory: it used more than its limit",
    OutOfMemory(of_host=True): "out of memory: its host had none left",
}
"""The stored text for each cause. Like the texts in `stored.py`, they must never change."""
_KINDS = {text: kind for kind, text in _STORED.items()}


def write_kill(cause: OutOfMemory) -> str:
    """Return the first line of the reason."""
    return _STORED[cause]


def read_kill(reason: str) -> OutOfMemory | None:
    """Read from a replica's stored reason whether it or its host ran out of memory. Return None if it ended for another
    reason."""
    return _KINDS.get(reason.strip().partition("\n")[0])
