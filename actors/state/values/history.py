"""The entries of a cluster's history, which outlasts restarts and elections (`docs/decisions/history.md`)."""

import msgspec


class HistoryEntry(msgspec.Struct, frozen=True, kw_only=True, array_like=True, gc=False):
    """An event with its time."""

    kind: str
    data: bytes
    """The event's data as JSON, which takes a fraction of the memory of a dict."""
    at_ms: int = 0
    """Since 1970. 0 until the leader's host has dated the entry."""
    index: int = 0
    """The log entry that added it."""
    position: int = 0
    """The position of the event among the events of that log entry."""


class ProblemChange(msgspec.Struct, frozen=True, kw_only=True):
    """The beginning or end of a problem. `key` identifies the problem while it lasts."""

    key: str
    at_ms: int
    sentence: str = ""
    reason: str = ""
    kind: str = ""
    service: str = ""
    nodes: tuple[str, ...] = ()


class SavedHistory(msgspec.Struct, frozen=True, kw_only=True):
    """The history in a snapshot."""

    sections: dict[str, list[HistoryEntry]]
    problems: tuple[ProblemChange, ...]
