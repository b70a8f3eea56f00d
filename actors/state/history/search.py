"""Finds events in the history: since a time, and about a service, stack or host."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

import msgspec

from ..values.history import HistoryEntry

_UNDATED_MS = 1 << 62


class EventSelection(msgspec.Struct, frozen=True, kw_only=True):
    """Which events are wanted. Empty fields select all. `machines` are the names of one host: its nodes, ID and
    address."""

    since_ms: int = 0
    kinds: tuple[str, ...] = ()
    service: str = ""
    stack: str = ""
    machines: tuple[str, ...] = ()

    def is_about(self, kind: str, data: Mapping[str, Any]) -> bool:
        """Check whether an event concerns the selected service, stack and host."""
        if self.service and self.service != data.get("service") and self.service not in data.get("services", ()):
            return False
        member = data.get("service") or data.get("volume") or ""
        if self.stack and self.stack != data.get("stack") and not member.startswith(f"{self.stack}_"):
            return False
        return not self.machines or any(name in self.machines for name in _machines_in(kind, data))


def _machines_in(kind: str, data: Mapping[str, Any]) -> list[Any]:
    names = [data.get(field) for field in ("name", "source", "target")]
    names += [run[0] for run in data.get("runs", ())]
    if kind.startswith(("tasks-", "problem-")):
        # The problems of engines name their host only in the sentence.
        names += [*data.get("nodes", ()), *[word.strip("().,[]") for word in data.get("sentence", "").split()]]
    if kind.startswith(("host-", "leader-", "storage-")):
        names.append(data.get("id") or data.get("node"))
    return names


def find_entries(entries: Iterable[HistoryEntry], selection: EventSelection) -> list[HistoryEntry]:
    """Select entries, newest first."""
    matches = [entry for entry in entries if not 0 < entry.at_ms < selection.since_ms]
    if selection.kinds:
        matches = [entry for entry in matches if entry.kind in selection.kinds]
    if selection.service or selection.stack or selection.machines:
        name = selection.service or selection.stack
        texts = [text.encode() for text in ((name,) if name else selection.machines)]
        # Searching the encoded data is much faster than decoding it.
        candidates = {place: entry for text in texts for place, entry in enumerate(matches) if text in entry.data}
        matches = [
            entry for entry in candidates.values() if selection.is_about(entry.kind, msgspec.json.decode(entry.data))
        ]
    return sorted(matches, key=lambda entry: (entry.at_ms or _UNDATED_MS, entry.index, entry.position))[::-1]
