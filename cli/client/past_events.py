"""Reads a cluster's history, and combines it with the events that the server only has in memory."""

from datetime import datetime
from typing import Any

from raftyard.actors.units import NS_PER_MS, NS_PER_S
from raftyard.api.calling.http_client import PAGE
from raftyard.api.client import Client

from ..output.printing import Answer

_SAME_TIME_NS = 2_000_000_000


def read_history(client: Client, limit: int | None, **query: Any) -> Answer:
    """Read the newest events of the history, or all of them without a limit. The results are oldest first."""
    page = client.ask("GET", "history", limit=limit or PAGE, **query)
    events, offset = page["results"], PAGE
    while limit is None and offset < page["metadata"]["count"]:
        page = client.ask("GET", "history", limit=PAGE, offset=offset, **query)
        # New events shift the pages.
        oldest = events[-1]["time_ms"]
        events += [event for event in page["results"] if event["time_ms"] < oldest or event not in events[-PAGE:]]
        offset += PAGE
    return {"metadata": page["metadata"], "results": events[::-1]}


def _ns_after(started_at: datetime, time_ms: int) -> int:
    """Convert a time to the clock of a server's events. It is negative if the server started later."""
    return time_ms * NS_PER_MS - round(started_at.timestamp() * NS_PER_S)


def merge_events(history: Answer, recent: list[Answer], started_at: datetime) -> list[Answer]:
    """Add the recent events that the history lacks: other kinds, and events from before it began. Oldest first."""
    past = [event | {"t_ns": _ns_after(started_at, event["time_ms"])} for event in history["results"]]
    since_ns = _ns_after(started_at, history["metadata"]["since_ms"])
    recent = [event for event in recent if event["t_ns"] >= since_ns]
    first_ns = {event["kind"]: event["t_ns"] - _SAME_TIME_NS for event in reversed(past)}
    others = [event for event in recent if event["kind"] not in first_ns or event["t_ns"] < first_ns[event["kind"]]]
    return sorted([*past, *others], key=lambda event: event["t_ns"])
