"""Stores the history in sections with separate limits, so that a crashing replica cannot displace who changed what."""

from bisect import bisect_left
from collections.abc import Sequence

from msgspec.structs import replace

from ..values.history import HistoryEntry, ProblemChange, SavedHistory

MAX_ENTRIES = {"changes": 5_000, "problems": 2_000, "decisions": 1_000, "activity": 1_000}


class HistoryTable:
    """The newest entries of each section in the order of the log, and the problems that have not ended."""

    def __init__(self, saved: SavedHistory | None = None) -> None:
        self.sections: dict[str, list[HistoryEntry]] = saved.sections if saved else {name: [] for name in MAX_ENTRIES}
        self.problems: dict[str, ProblemChange] = {problem.key: problem for problem in saved.problems} if saved else {}
        self._dated_index = 0
        """Entries up to this log index are known to have a time. This only shortens the search for undated entries."""

    def add_entry(self, section: str, entry: HistoryEntry) -> None:
        entries = self.sections[section]
        entries.append(entry)
        del entries[: -MAX_ENTRIES[section]]

    def date_entries(self, times: Sequence[tuple[int, int]]) -> None:
        """Give each undated entry the first time at which it was known. `times` are ascending (log index, ms)."""
        if not times:
            return
        for entries in self.sections.values():
            first = bisect_left(entries, self._dated_index + 1, key=lambda entry: entry.index)
            for place, entry in enumerate(entries[first:], first):
                if not entry.at_ms and entry.index <= times[-1][0]:
                    entries[place] = replace(entry, at_ms=times[bisect_left(times, (entry.index, 0))][1])
        self._dated_index = max(self._dated_index, times[-1][0])

    def dump(self) -> SavedHistory:
        return SavedHistory(sections=self.sections, problems=tuple(self.problems.values()))
