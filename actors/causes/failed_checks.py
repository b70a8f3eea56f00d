"""The stored reason of a replica that was ended because of its health check."""

_STORED = "unhealthy: "
"""Like the texts in `stored.py`, this never changes."""


def write_unhealthy(problem: str) -> str:
    """Return the reason for a check that has failed with this problem."""
    return _STORED + problem


def read_unhealthy(reason: str) -> str | None:
    """Return the problem of the check. None if a replica has ended for another reason."""
    return reason.removeprefix(_STORED) if reason.startswith(_STORED) else None
