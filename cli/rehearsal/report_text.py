"""Formats a rehearsal as text: its table, the advice, the table that results from following the advice, and the
assumptions."""

from collections.abc import Iterator, Sequence
from itertools import chain, zip_longest
from math import inf

from raftyard.actors.parsing.printable import printable
from raftyard.actors.problems.words import counted
from raftyard.actors.rehearsal.project import Project
from raftyard.actors.rehearsal.rehearsal import Report
from raftyard.actors.rehearsal.verdicts import Downtime, Verdicts

from ..output.printing import table
from .advice_file import write_override
from .remaining import list_remaining
from .remedies import write_credits
from .words import (
    MAX_WIDTH,
    list_assumptions,
    list_names,
    name_volume,
    wrap_item,
    wrap_text,
    write_loss,
    write_time,
)

MAX_LINES_PER_EVENT = 4
_UNTIL = {
    "isolate": "until it returns",
    "drain": "until activated",
    "crash": "until restarted",
    "bad-release": "until rolled back",
}
_FATES = {"waits": "waiting", "stays": "not moved"}
_HEAD = ("EVENT", "DOWN", "FOR", "DATA")
_MAX_EVENT_WIDTH = 30


def write_result(report: Report) -> Iterator[str]:
    """Yield the lines that are known before any advice is tried."""
    hosts = counted(len(report.project.surroundings.hosts), "simulated host")
    seeds = f", the worst of {len(report.seeds)} seeds" if report.seeds[1:] else ""
    yield from (*wrap_text(f"{report.project.stack} on {hosts}{seeds}:"), "", *_write_table(report))


def write_conclusions(report: Report, *, with_advice: bool) -> Iterator[str]:
    """Yield the lines that follow the first table: the advice, what stays down, and the assumptions."""
    if with_advice and (advice := [*write_credits(report)]):
        yield from ("", "Advice:", *advice)
    if report.advised is not None:
        yield from ("", "As an override file (--save-advice):", "")
        yield from (printable(f"    {line}") for line in write_override(report.override).splitlines())
        yield from ("", "With this file:", "", *_write_table(report.advised))
    if with_advice and (remaining := [*list_remaining(report.advised or report)]):
        yield from ("", "What stays down:", *chain.from_iterable(map(wrap_item, remaining)))
    yield from ("", "Assumptions:", *chain.from_iterable(map(wrap_item, list_assumptions(report))))


def _write_table(report: Report) -> list[str]:
    """Format the table of events. Long lists of names continue on further lines. The DOWN and DATA columns share the
    width that the other columns leave."""
    project = report.project
    events = [wrap_text(row.event.name, _MAX_EVENT_WIDTH) for row in report.rows]
    outages = [[*_group_outages(project, row)] or [("nothing", "")] for row in report.rows]
    fates = [_list_fates(project, row) for row in report.rows]
    names, times = zip(*chain.from_iterable(outages), strict=True)
    titles = _HEAD[0], *chain.from_iterable(events)
    room = MAX_WIDTH - _measure_width(titles) - _measure_width((_HEAD[2], *times)) - 2 * (len(_HEAD) - 1)
    down_width = _share_room(room, (_HEAD[1], *names), (_HEAD[3], *chain.from_iterable(fates)))
    lines = []
    for event, groups, texts in zip(events, outages, fates, strict=True):
        wrapped = [(wrap_text(text, down_width), time) for text, time in groups]
        down = [(line, "" if number else time) for cell, time in wrapped for number, line in enumerate(cell)]
        data = [line for text in texts for line in wrap_text(text, room - down_width)]
        lines += [(name or "", *(pair or ("", "")), fate or "") for name, pair, fate in zip_longest(event, down, data)]
    return table(_HEAD, lines)


def _share_room(room: int, left: Sequence[str], right: Sequence[str]) -> int:
    """Split the width `room` between two columns with these cells, and return the width of the left column. If
    possible, no name has to be broken."""
    width = max(room // 2, room - _measure_width(right))
    left_word, right_word = [_measure_width(" ".join(cells).split()) + len("  ") for cells in (left, right)]
    if left_word + right_word <= room:
        width = min(max(width, left_word), max(room - right_word, room - _measure_width(right)))
    return min(width, _measure_width(left))


def _measure_width(cells: Sequence[str]) -> int:
    return max(len(printable(cell)) for cell in cells)


def _list_fates(project: Project, row: Verdicts) -> list[str]:
    data: dict[str, list[str]] = {}
    for volume in sorted(row.data.values(), key=lambda volume: -volume.lost_s):
        fate = (
            write_loss(volume.lost_s, has_backup=volume.has_backup)
            if volume.verdict == "lost"
            else _FATES[volume.verdict]
        )
        data.setdefault(fate, []).append(name_volume(project, volume))
    return [f"{list_names(volumes)}: {fate}" for fate, volumes in data.items()]


def _group_outages(project: Project, row: Verdicts) -> Iterator[tuple[str, str]]:
    """Yield groups of names with their downtime, the longest first. Names that are only down because of a dependency
    are in parentheses."""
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
