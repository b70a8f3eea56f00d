"""Says how a replica is doing, for `ps` and the dashboard: `up 3 min (healthy)`, `crashed 9 times, exit 1, 7 s ago`."""

from collections.abc import Mapping
from typing import Any

from ..causes.excerpts import find_error_line
from ..causes.kinds import CheckFailed
from ..causes.memory import read_kill
from ..causes.stored import decode, describe, read_unhealthy
from ..responses import ReplicaEnd, ReplicaView
from .words import short_span

RECENT_S = 3_600
"""How long the status of a replica that runs again still mentions its last failure."""
_ENDS = {
    "crashing": "crashed",
    "restarting": "exited",
    "out-of-memory": "out of memory",
    "cannot-start": "failed to start",
}


def with_status(replica: ReplicaView, seen: Mapping[str, Any]) -> ReplicaView:
    """Complete the leader's view of a replica with `seen`, the engine's more recent information about its task."""
    row, end = replica.copy(), replica.get("last_end")
    for field in ("runtime", "address", "usage", "health"):
        if field in seen:
            row[field] = seen[field]
    if "engine_problem" in seen:
        row |= {"state": "unknown", "status": "unknown", "age_s": None, "reason": seen["engine_problem"]}
    elif end is not None and row["state"] == end["state"]:
        row["status"] = _describe_end(end)
        if end["state"] != "completed" and (cause := _find_cause(end)):
            row["reason"] = cause
    elif row["state"] in ("running", "starting") and "exit_code" in seen:
        row |= {"state": "exited", "status": f"exited with code {seen['exit_code']}", "age_s": 0.0}
    elif row["state"] in ("running", "starting"):
        _describe_live(row, seen)
    elif row["age_s"] is None:
        row["status"] = row["state"]
    else:
        age = short_span(row["age_s"])
        row["status"] = f"stopped {age} ago" if row["state"] == "stopped" else f"{row['state']} for {age}"
    return row


def _describe_live(row: ReplicaView, seen: Mapping[str, Any]) -> None:
    if row["state"] == "running":
        row["age_s"] = max(row["age_s"] or 0, seen.get("uptime_s", 0))
    age, health, end = short_span(row["age_s"] or 0), seen.get("health"), row.get("last_end")
    if "paused_for" in seen:
        row |= {"status": f"up {age} (paused)", "reason": f"paused for a backup of {seen['paused_for']}"}
    elif health == "unhealthy":
        row |= {"state": "unhealthy", "status": f"up {age} (unhealthy)"}
    elif row["state"] == "starting":
        row["status"] = f"starting for {age}"
    else:
        row["status"] = f"up {age} (healthy)" if health == "healthy" else f"up {age}"
    if row["state"] != "running" and "health_problem" in seen:
        row.setdefault("reason", _describe_check(seen["health_problem"]))
    elif end is not None and end["age_s"] < RECENT_S:
        row.setdefault("reason", ": ".join(filter(None, (_describe_end(end), _find_cause(end)))))


def _describe_check(problem: str) -> str:
    """Describe a failed health check in one line. Its output may be a traceback, or begin with a progress meter."""
    if (failed := decode(problem, CheckFailed)) is None or "\n" not in failed.output:
        return describe(problem)
    return str(CheckFailed(code=failed.code, output=find_error_line(failed.output.splitlines())))


def _describe_end(end: ReplicaEnd) -> str:
    state, age = end["state"], f"{short_span(end['age_s'])} ago"
    if state == "completed":
        return f"completed {age}"
    if state == "exited" and end["exit_code"] is not None:
        return f"exited with code {end['exit_code']}, {age}"
    parts = [_ENDS.get(state, state) + (f" {end['count']:,} times" if end["count"] > 1 else "")]
    if state in ("crashing", "restarting") and end["exit_code"] is not None:
        parts.append(f"exit {end['exit_code']}")
    return ", ".join([*parts, age])


def _find_cause(end: ReplicaEnd) -> str:
    """Select the line of an end's reason that adds most to the status. A reason consists of a line about the event,
    followed by an excerpt of the output."""
    if (kill := read_kill(end["reason"])) is not None:
        return str(kill)
    if problem := read_unhealthy(end["reason"]):
        return _describe_check(problem).partition("\n")[0]
    event, _, output = end["reason"].strip().partition("\n")
    if end["exit_code"] is None or end["state"] == "cannot-start":
        return event
    return find_error_line(output.split("\n"))
