"""Reads the output that one engine has of a service, in the order of time, one page after the other.

Docker finds a time by scanning its log from the start, so asking it anew for each page would take quadratic time.
A reading therefore keeps the engine's responses open between pages, and holds one block of each replica.
"""

import heapq
from bisect import bisect_left
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from datetime import UTC, datetime
from operator import itemgetter
from typing import Any

from ..causes.colours import without_colours
from ..messages import ReadOutput
from ..messages.replicas import ALL_LINES, MAX_SHORT_TAIL, OutputPage, empty_output_page
from ..units import NS_PER_S
from .interface import EndedRun, EngineAway, EngineRefused, LogDamaged, ObservedReplica, OutputLine, OutputSources
from .log_rotation import Rotation
from .output_store import OutputStore

Block = Sequence[OutputLine]
ReadBlocks = Callable[[str, int, int | None], Iterable[Block]]
"""Reads at least the last lines of a replica after a time, or all. It takes the same arguments as `Runtime.logs`."""
FindRotation = Callable[[str], Rotation | None]
"""Says how the log of a replica is rotated. None if it has lost nothing."""

MAX_PAGE_LINES = 2_000
MAX_PAGE_CHARACTERS = 256 << 10
MAX_PAGE_BLOCKS = 100
"""A page ends after this many blocks even if a search has found nothing, so that others get the worker."""
PAGES_AT_ONCE = 25
"""How many pages' worth of lines a caller gets if it will not ask for further pages. Messages between hosts have a size
limit."""

_Entry = dict[str, Any]
"""A line as in `OutputPage`. An entry with only a time is a marker: no earlier line of its replica follows."""
_BLOCK_DONE: _Entry = {"time_ns": 0}


class OutputReadings:
    """The open readings of a runtime. Several threads can use it, each for another reading."""

    def __init__(
        self, store: OutputStore | None = None, engine: str = "", find_rotation: FindRotation = lambda _: None
    ) -> None:
        self._store = store
        self._find_rotation = find_rotation
        self.engine = engine
        """The name under which the runtime stores output."""
        self._open: dict[int, _Reading] = {}

    def begin(self, number: int, asked: ReadOutput, sources: OutputSources, read_blocks: ReadBlocks) -> OutputPage:
        """Open a reading, and return its first page."""
        stored = [] if self._store is None else self._store.find(asked, self.engine)
        ended = _select_ended(asked, sources, stored)
        present = () if asked.is_previous else sources.present
        self._open[number] = _Reading(asked, present, ended, read_blocks, self._find_rotation, self._store)
        return self.next_page(number)

    def next_page(self, number: int) -> OutputPage:
        """Continue a reading. It ends with its last page, or with an error."""
        reading = self._open.pop(number)
        page = reading.next_page()
        if page["has_more"]:
            self._open[number] = reading
        return page

    def end(self, number: int) -> None:
        """End a reading before its last page."""
        if (reading := self._open.pop(number, None)) is not None:
            reading.close()


def _select_ended(asked: ReadOutput, sources: OutputSources, stored: list[EndedRun]) -> list[EndedRun]:
    """Select the ended runs that match a log query, oldest first."""
    runs = {run.task: run for run in sources.remembered}
    slots = {run.replica.slot for run in sources.remembered} | {replica.slot for replica in sources.present}
    for run in stored:
        if run.task in runs:
            is_wanted = runs[run.task].is_cut  # The disk has more lines than the memory.
        else:
            # A finished job still has its output after the server has restarted.
            is_wanted = asked.with_ended or asked.is_previous or run.replica.slot not in slots
        if is_wanted:
            runs[run.task] = run
            slots.add(run.replica.slot)
    ordered = [runs[task] for task in sorted(runs)]
    if asked.is_previous:
        running = {replica.key.task for replica in sources.present if replica.state == "running"}
        return list({run.replica.slot: run for run in ordered if run.task not in running}.values())
    return ordered


class _Reading:
    """Merges the lines of present replicas and ended runs."""

    def __init__(
        self,
        asked: ReadOutput,
        present: Sequence[ObservedReplica],
        ended: Sequence[EndedRun],
        read_blocks: ReadBlocks,
        find_rotation: FindRotation,
        store: OutputStore | None,
    ) -> None:
        self._asked = asked
        self._tail = asked.long_tail or asked.tail
        self._search = without_colours(asked.search).lower()
        self._is_filtered = bool(self._search) or asked.until_ns is not None
        self._after = dict(asked.after)
        self._read_blocks = read_blocks
        self._find_rotation = find_rotation
        self._store = store
        self._page = empty_output_page()
        self._page["ended"] = [[run.replica.slot, run.task] for run in ended]
        sources = []
        for replica in present:
            sources.append(self._read_present(replica, [run for run in ended if _ran_in(run, replica)]))
            ended = [run for run in ended if not _ran_in(run, replica)]
        running = sum(replica.state == "running" for replica in present)
        self._page["replicas"] = running
        self._page["removed"] = len(present) - running + len(ended)
        merged = heapq.merge(*map(self._read_ended, ended), *sources, key=itemgetter("time_ns"))
        self._entries: Iterator[_Entry] = iter(merged)

    def close(self) -> None:
        """Release the generators, which closes their connections and files."""
        self._entries = iter(())

    def next_page(self) -> OutputPage:
        page = self._page
        pages = 1 if self._asked.reading else PAGES_AT_ONCE
        lines = page["lines"]
        max_lines = pages * MAX_PAGE_LINES
        characters_left = pages * MAX_PAGE_CHARACTERS
        blocks_left = pages * MAX_PAGE_BLOCKS
        for entry in self._entries:
            if "text" in entry:
                lines.append(entry)
                characters_left -= len(entry["text"])
            else:
                blocks_left -= 1
            if len(lines) >= max_lines or characters_left <= 0 or not blocks_left:
                page["has_more"] = True
                break
        self._page = empty_output_page()
        return page

    def _read_present(self, replica: ObservedReplica, earlier: Sequence[EndedRun]) -> Iterator[_Entry]:
        """Read a replica's log, which includes the `earlier` runs of a container that was started again."""
        tasks = [replica.first_task or replica.key.task, *[run.task for run in earlier], replica.key.task]
        since_ns = max([self._after[task] for task in tasks if task in self._after], default=self._asked.since_ns)
        if self._asked.task is not None:
            since_ns = max(since_ns, replica.resumed_ns)
        read_ns = since_ns

        def read(tail: int | None) -> Iterator[Block]:
            nonlocal read_ns
            for block in self._read_period(replica, since_ns, tail):
                if block:
                    read_ns = block[-1].time_ns
                yield block

        try:
            if earlier and self._asked.with_ended:
                yield from self._read_rotated(replica, earlier)
            for block in self._select_tail(read):
                entries = _as_entries(replica, block)
                _assign_to_runs(entries, replica, earlier)
                yield from entries
                yield _BLOCK_DONE
        except (EngineAway, EngineRefused) as error:
            if not (isinstance(error, EngineRefused) and error.is_gone):
                self._page["omitted"].append(f"the log of {_name_of(replica)} cannot be read: {error}")
            if read_ns == since_ns:  # It may have been removed just now.
                for run in earlier:
                    yield from self._read_ended(run)
                return
        self._page["after"] += [[task, read_ns] for task in tasks]

    def _read_period(self, replica: ObservedReplica, since_ns: int, tail: int | None) -> Iterator[Block]:
        """Read a log at least until the period ends, and report if rotation has deleted the period's beginning."""
        until_ns = self._asked.until_ns
        # Nobody expects a tail, or a log that is being followed, to be complete.
        rotation = self._find_rotation(replica.id) if tail is None and self._asked.with_ended else None
        size = 0
        for block in self._read_log(replica, since_ns, tail):
            if rotation is not None and block:
                size += rotation.measure_lines(block)
                if size >= rotation.min_bytes:
                    self._report_rotation(replica, rotation, since_ns)
                    rotation = None
            yield block
            if rotation is None and until_ns is not None and block and block[-1].time_ns > until_ns:
                return

    def _read_log(self, replica: ObservedReplica, since_ns: int, tail: int | None) -> Iterator[Block]:
        """Read the lines that the engine can send, and report a gap between them."""
        try:
            yield from self._read_blocks(replica.id, since_ns, tail)
        except LogDamaged as damage:
            self._page["omitted"].append(_describe_damage(replica, damage.later_lines))
            yield damage.later_lines

    def _report_rotation(self, replica: ObservedReplica, rotation: Rotation, since_ns: int) -> None:
        until_ns = self._asked.until_ns
        if until_ns is not None and until_ns < rotation.begun_ns:
            return
        first_ns = self._find_first_ns(replica)
        if first_ns is not None and first_ns > max(since_ns, rotation.begun_ns):
            self._page["omitted"].append(rotation.describe_loss(_name_of(replica), first_ns))

    def _find_first_ns(self, replica: ObservedReplica) -> int | None:
        """Return the time of the oldest line that the engine has of a replica."""
        first_block = next(filter(None, self._read_log(replica, 0, None)), None)
        return first_block[0].time_ns if first_block else None

    def _read_rotated(self, replica: ObservedReplica, earlier: Sequence[EndedRun]) -> Iterator[_Entry]:
        """Read the stored lines of earlier runs that the engine has dropped from the container's log."""
        first_ns = self._find_first_ns(replica) or replica.resumed_ns + 1
        for run in earlier:
            yield from self._read_ended(run, before_ns=first_ns)
            if run.last_ns >= first_ns:
                return

    def _read_ended(self, run: EndedRun, before_ns: int | None = None) -> Iterator[_Entry]:
        since_ns = self._after.get(run.task, self._asked.since_ns)
        self._page["after"].append([run.task, max(since_ns, run.last_ns)])
        if run.last_ns <= since_ns:
            return
        # There can be thousands of runs. Each is read once to find its turn, and again when that has come.
        yield _BLOCK_DONE
        for first in self._select_stored(run, since_ns, before_ns)[:1]:
            yield {"time_ns": first.time_ns}
            for line in self._select_stored(run, since_ns, before_ns):
                yield from _as_entries(run.replica, (line,))

    def _select_stored(self, run: EndedRun, since_ns: int, before_ns: int | None) -> Block:
        stored = run.lines if run.lines or self._store is None else self._store.read_lines(run)
        if stored is None:
            self._page["omitted"].append(f"the stored log of an ended {_name_of(run.replica)} cannot be read")
            return ()
        lines = [line for line in stored if line.time_ns > since_ns and (before_ns is None or line.time_ns < before_ns)]
        matches = self._match(lines)
        is_from_start = lines[:1] == list(stored[:1])
        if run.is_cut and is_from_start and len(matches) <= self._tail:
            self._page["omitted"].append(f"only the last lines of ended replicas of {run.replica.service} are stored")
        return self._cut(matches)

    def _select_tail(self, read: Callable[[int | None], Iterator[Block]]) -> Iterator[Block]:
        """Yield the last matching lines. An empty block is yielded for each block that was only scanned."""
        if self._tail >= ALL_LINES:
            yield from map(self._match, read(None))
        elif self._tail <= MAX_SHORT_TAIL:
            last: deque[OutputLine] = deque(maxlen=self._tail + 1)  # One more shows whether there are earlier ones.
            for block in read(None if self._is_filtered else last.maxlen):
                last.extend(self._match(block))
                yield ()
            yield self._cut(list(last))
        else:
            # That many lines may not fit into memory, so they are counted first.
            surplus = -self._tail
            for block in map(self._match, read(None)):
                surplus += len(block)
                yield ()
            self._page["has_earlier"] |= surplus > 0
            for block in map(self._match, read(None)):
                yield block[max(surplus, 0) :]
                surplus -= len(block)

    def _match(self, lines: Block) -> Block:
        if (until_ns := self._asked.until_ns) is not None:
            lines = [line for line in lines if line.time_ns <= until_ns]
        if self._search:
            lines = [line for line in lines if self._search in without_colours(line.text).lower()]
        return lines

    def _cut(self, lines: Block) -> Block:
        surplus = max(len(lines) - self._tail, 0)
        self._page["has_earlier"] |= surplus > 0
        return lines[surplus:]


def _describe_damage(replica: ObservedReplica, later_lines: Block) -> str:
    missing = "its last lines"
    if later_lines:
        time = datetime.fromtimestamp(later_lines[0].time_ns // NS_PER_S, UTC)
        missing = f"some lines before {time:%Y-%m-%dT%H:%M:%SZ}"
    return f"the log file of {_name_of(replica)} is damaged, as after a power cut; {missing} are missing"


def _ran_in(run: EndedRun, container: ObservedReplica) -> bool:
    first_task = container.first_task or container.key.task
    return run.replica.slot == container.slot and first_task <= run.task <= container.key.task


def _assign_to_runs(entries: Iterable[_Entry], container: ObservedReplica, earlier: Sequence[EndedRun]) -> None:
    """Give the lines from before a container's last start the tasks that wrote them, as far as these are known."""
    for entry in entries:
        if not container.first_task or entry["time_ns"] > container.resumed_ns:
            return
        position = bisect_left(earlier, entry["time_ns"], key=lambda run: run.last_ns)
        entry["task"] = earlier[position].task if position < len(earlier) else container.first_task


def _name_of(replica: ObservedReplica) -> str:
    return f"{replica.service}.{replica.number or replica.slot}"


def _as_entries(replica: ObservedReplica, lines: Block) -> list[_Entry]:
    service = replica.service
    slot = replica.slot
    task = replica.key.task
    node = replica.node
    name = _name_of(replica)
    return [
        {
            "time_ns": line.time_ns,
            "name": name,
            "service": service,
            "slot": slot,
            "task": task,
            "node": node,
            "version": replica.version,
            "text": line.text,
            "is_error": line.is_error,
        }
        for line in lines
    ]
