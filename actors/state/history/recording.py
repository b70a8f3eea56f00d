"""Adds events to the history, as part of the log entry that causes them. What is recorded is part of the replicated
state, so changing it for existing kinds of events needs new rules."""

from collections.abc import Mapping
from typing import Any

import msgspec
from msgspec.structs import replace

from ..tables.cluster_tables import ClusterTables
from ..tables.history import HistoryTable
from ..tables.unreported_events import runs_of
from ..values.changes import Change
from ..values.commands import RecordHistory
from ..values.history import HistoryEntry, ProblemChange
from ..values.records import Outcome

MAX_TEXT = 300
MAX_ITEMS = 100
MAX_RUNS_BYTES = 4_096
"""The maximum size of an event's runs for which the history still names the nodes."""
MAX_OPEN_PROBLEMS = 200

UNRECORDED = frozenset(
    {
        *("tasks-reported", "call-submitted", "calls-merged", "call-executed", "rebalance-moves", "node-runtimes"),
        *("image-pinned", "problem-began", "problem-ended"),
    }
)
"""The kinds of events that `record_events` skips: internal steps, and problems, which `record_history` adds with their
own times."""
_CHANGES = (
    *("service-set", "service-removed", "stack-", "node-added", "node-removed", "node-updated", "host-", "cluster-"),
    *("token-", "settings-", "registry-", "receiver-", "volume-used", "volume-removed", "volume-moved"),
    *("volume-restored", "volume-expired", "dns-zone-"),
)
_OF_NODES = ("node-down", "node-ready", "node-degraded", "node-broken", "node-healthy")
_PROBLEMS = ("problem-", "leader-", *_OF_NODES, "primary-elected", "volume-missing", "link-")


def section_of(kind: str, data: Mapping[str, Any]) -> str:
    """Select the section of the history that keeps an event."""
    if kind == "service-update":
        return "activity" if data["state"] in ("updating", "completed") else "changes"
    if "author" in data or kind.startswith(_CHANGES):
        return "changes"
    if kind.startswith(_PROBLEMS) or kind.endswith("-failed"):
        return "problems"
    return "decisions" if kind == "decision" else "activity"


def make_entry(kind: str, data: Mapping[str, Any], at_ms: int, index: int = 0, position: int = 0) -> HistoryEntry:
    """Encode an event. Texts keep only their first line, because the output of replicas may follow."""
    short = {name: _shorten_value(value) for name, value in data.items()}
    return HistoryEntry(kind=kind, data=msgspec.json.encode(short), at_ms=at_ms, index=index, position=position)


def _shorten_value(value: Any) -> Any:
    if isinstance(value, str):
        return value.strip().partition("\n")[0][:MAX_TEXT]
    if isinstance(value, dict):
        return {name: _shorten_value(value[name]) for name in sorted(value)[:MAX_ITEMS]}
    return value


def record_events(tables: ClusterTables, change: Change) -> None:
    """Add the events of a log entry, if the cluster has a history."""
    if tables.history is None:
        return
    for position, event in enumerate(change.events):
        if event.kind in UNRECORDED:
            continue
        data = event.data
        if 0 < len(event.runs) <= MAX_RUNS_BYTES:
            numbers = dict.fromkeys([run[0] for run in runs_of(event)])
            data = data | {"nodes": [tables.nodes.records[number].name for number in numbers]}
        entry = make_entry(event.kind, data, change.at_ms, change.index, position)
        tables.history.add_entry(section_of(event.kind, data), entry)


def record_history(tables: ClusterTables, change: Change, command: RecordHistory) -> Outcome:
    """Add what only hosts know. The first such command begins the history."""
    history = tables.history = tables.history or HistoryTable()
    history.date_entries(sorted([(min(index, change.index - 1), at_ms) for index, at_ms in command.times]))
    entries = list(command.entries)

    def announce(kind: str, problem: ProblemChange, at_ms: int, **details: object) -> None:
        subjects = {name: value for name in ("service", "nodes") if (value := getattr(problem, name))}
        data = {"problem": problem.kind, "sentence": problem.sentence, **subjects, **details}
        change.emit(kind, **data)
        entries.append(make_entry(kind, data, at_ms))

    for end in command.ended:
        if problem := history.problems.pop(end.key, None):
            announce("problem-ended", problem, end.at_ms, lasted_s=max(0, end.at_ms - problem.at_ms) // 1_000)
    for problem in command.began:
        if problem.key not in history.problems and len(history.problems) < MAX_OPEN_PROBLEMS:
            history.problems[problem.key] = problem
            announce("problem-began", problem, problem.at_ms, reason=problem.reason)
    for position, entry in enumerate(entries):
        history.add_entry(section_of(entry.kind, {}), replace(entry, index=change.index, position=position))
    return Outcome()
