"""A rehearsal for people: one table, the lines that help, and the assumptions."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import zip_longest
from math import inf
from typing import Any

import yaml

from raftyard.actors.parsing.compose.document import OURS
from raftyard.actors.parsing.printable import printable
from raftyard.actors.problems.words import counted
from raftyard.actors.rehearsal.advice import Advice, Harm
from raftyard.actors.rehearsal.project import Document, Project
from raftyard.actors.rehearsal.rehearsal import Report
from raftyard.actors.rehearsal.verdicts import Downtime, Verdicts

from ..output.printing import table
from .words import list_assumptions, list_names, name_volume, restore_paths, write_loss, write_time

MAX_LINES_PER_EVENT = 4
_UNTIL = {"isolate": "until it returns", "drain": "until activated", "bad-release": "until rolled back"}
_FATES = {"waits": "waiting", "stays": "not moved"}
_EVENTS = {"lose": "a lost host", "good-release": "a good release", "bad-release": "a bad release"}
_CAVEATS = {
    "replicas": ", if it may run twice",
    "cache": ", if it is only a cache",
    "standbys": " (experimental)",
    "copies": " (experimental, with slower commits)",
}


def write_report(report: Report) -> Iterator[str]:
    """Yield the lines of the report."""
    project = report.project
    hosts = counted(len(project.surroundings.hosts), "simulated host")
    yield f"{project.stack} on {hosts}" + (f", the worst of {len(report.seeds)} seeds:" if report.seeds[1:] else ":")
    yield ""
    lines = [line for row in report.rows for line in _write_row(project, row)]
    yield from table(("EVENT", "DOWN", "FOR", "DATA"), lines)
    if report.advice:
        yield from ("", "These lines helped in another rehearsal:")
        yield from map(printable, _write_advice(project, report.advice))
    yield from ("", "Assumptions:")
    yield from (printable(f"- {sentence}") for sentence in list_assumptions(report))


def write_change(change: Document) -> str:
    """Write a change as a Compose file that overrides the project's files."""
    return restore_paths(yaml.safe_dump(change, sort_keys=False, default_flow_style=None, width=inf))


def _write_row(project: Project, row: Verdicts) -> Iterator[tuple[str, str, str, str]]:
    outages = list(_group_outages(project, row)) or [("nothing", "")]
    data: dict[str, list[str]] = {}
    for one in sorted(row.data.values(), key=lambda one: -one.lost_s):
        fate = write_loss(one.lost_s, has_backup=one.has_backup) if one.verdict == "lost" else _FATES[one.verdict]
        data.setdefault(fate, []).append(name_volume(project, one))
    fates = [f"{list_names(volumes)}: {fate}" for fate, volumes in data.items()]
    for event, outage, volumes in zip_longest([row.event.name], outages, fates):
        names, duration = outage or ("", "")
        yield event or "", names, duration, volumes or ""


def _group_outages(project: Project, row: Verdicts) -> Iterator[tuple[str, str]]:
    """Yield names with their downtime, the longest first. What is only down through others is in parentheses."""
    groups: dict[str, list[Downtime]] = {}
    for down in sorted([down for down in row.downtimes.values() if down.down_s], key=lambda down: -down.down_s):
        time = _UNTIL.get(row.event.kind, "until repaired") if down.down_s == inf else write_time(down.down_s)
        is_full = time not in groups and len(groups) == MAX_LINES_PER_EVENT
        groups.setdefault([*groups][-1] if is_full else time, []).append(down)
    for time, group in groups.items():
        own = [project.shorten(down.name) for down in group if not _is_indirect(down)]
        # Visitors come first, in case the list is cut short.
        others = [down.name for down in group if down.is_domain and _is_indirect(down)]
        others += [project.shorten(down.name) for down in group if not down.is_domain and _is_indirect(down)]
        yield " ".join(filter(None, (list_names(own), f"({list_names(others)})" if others else ""))), time


def _is_indirect(down: Downtime) -> bool:
    return bool(down.through) and (down.is_domain or down.own_s < down.down_s)


def _write_advice(project: Project, advice: Sequence[Advice]) -> Iterator[str]:
    """Services that need the same lines, with the same effect, share an entry."""
    entries: dict[tuple[str, tuple[str, ...]], list[str]] = {}
    for one in advice:
        effects = "; ".join(f"{_EVENTS[kind]}: {_write_effect(*harms)}" for kind, harms in one.effects.items())
        name = project.shorten(one.service)
        lines = [f"at the top level, {OURS}: {_write_value(one.change[OURS])}"] if OURS in one.change else []
        for service, keys in one.change.get("services", {}).items():
            place = f"in {service}, " if OURS in one.change else ""
            lines += [f"{place}{key}: {_write_value(value)}" for key, value in keys.items()]
        volumes = one.change.get("volumes", {})
        lines += [f"in the top-level volumes, {key}: {_write_value(value)}" for key, value in volumes.items()]
        entries.setdefault((f"{_CAVEATS.get(one.remedy, '')}, for {effects}", tuple(lines)), []).append(name)
    for (effect, written), names in entries.items():
        yield f"- {', '.join(names)}{effect}"
        yield from (f"    {line}" for line in written)


def _write_effect(old: Harm, new: Harm) -> str:
    parts = []
    if new.down_s < old.down_s:
        parts.append(f"down for {write_time(new.down_s)}" if new.down_s else "stays up")
    if new.lost_s < old.lost_s:
        parts.append(write_loss(new.lost_s))
    return ", ".join(parts)


def _write_value(value: Any) -> str:
    return restore_paths(yaml.safe_dump([value], sort_keys=False, default_flow_style=True, width=inf).strip()[1:-1])
