"""Finds events in the history: since a time, and about a service, stack or host."""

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
        return not self.machines or _names_machine(kind, data, self.machines)


def _names_machine(kind: str, data: Mapping[str, Any], names: tuple[str, ...]) -> bool:
    """Check whether an event has one of these names in the place of a node or host."""
    if data.get("name") in names or data.get("source") in names or data.get("target") in names:
        return True
    if "runs" in data and any(run[0] in names for run in data["runs"]):
        return True
    if kind.startswith(("tasks-", "problem-")):
        for node in data.get("nodes", ()):
            if node in names:
                return True
        # The problems of engines name their host only in the sentence.
        return any(word.strip("().,[]") in names for word in data.get("sentence", "").split())
    return kind.startswith(("host-", "leader-", "storage-")) and (data.get("id") or data.get("node")) in names


def find_entries(entries: Iterable[HistoryEntry], selection: EventSelection) -> list[HistoryEntry]:
    """Select entries, newest first."""
    since_ms, kinds = selection.since_ms, selection.kinds
    matches = [entry for entry in entries if not 0 < entry.at_ms < since_ms and (not kinds or entry.kind in kinds)]
    if selection.service or selection.stack or selection.machines:
        matches = _select_by_subject(matches, selection)
    return sorted(matches, key=lambda entry: (entry.at_ms or _UNDATED_MS, entry.index, entry.position))[::-1]


def _select_by_subject(entries: list[HistoryEntry], selection: EventSelection) -> list[HistoryEntry]:
    """Select the entries about a service, stack or host. Searching their JSON is much faster than decoding it, so an
    entry is only decoded if it contains one of the names, but not the result of `_encode_proof`."""
    name, proof = selection.service or selection.stack, _encode_proof(selection)
    texts = [text.encode() for text in ((name,) if name else selection.machines)]
    selected = []
    for entry in entries:
        data = entry.data
        # A second brace may begin an object of the user, such as labels.
        if proof and (place := data.find(proof)) > 0 and data.find(b"{", 1, place) < 0:
            selected.append(entry)
            continue
        for text in texts:
            if data.find(text) >= 0:
                if selection.is_about(entry.kind, msgspec.json.decode(data)):
                    selected.append(entry)
                break
    return selected


def _encode_proof(selection: EventSelection) -> bytes:
    """Return a piece of JSON whose presence proves that an event matches this selection. Empty if no single field is
    sufficient."""
    if selection.machines or (selection.service and selection.stack):
        return b""
    if selection.service:
        return b'"service":' + msgspec.json.encode(selection.service)
    return b'"service":' + msgspec.json.encode(f"{selection.stack}_")[:-1]
