"""Events that may not have been reported yet. They are part of the replicated state, so that the next leader can
report them.

An event is created when its entry is applied, and reported by the leader. A leader may be lost in between, and the
next one may have received its state as a snapshot, which only contains the effect of the entry. The events therefore
remain in the state, and in every snapshot, until the log confirms that they were reported.
"""

from collections import deque
from collections.abc import Iterator, Sequence

import msgspec

from ..values.number_runs import PLAN, as_lists
from ..values.records import Happening, NodeRecord, StateEvent

LIMIT = 4096
"""The number of entries whose events are stored while they cannot be reported. Beyond it, the oldest are removed, and
the gap is reported."""


class UnreportedEvents:
    """The events of the newest entries. The events up to `floor` were reported or removed."""

    def __init__(self, happenings: tuple[Happening, ...] = (), floor: int = 0) -> None:
        self._kept = deque(happenings)
        self.floor = floor
        self.last = happenings[-1].index if happenings else floor
        """The last entry with an event."""

    def __len__(self) -> int:
        return len(self._kept)

    def add(self, index: int, events: tuple[StateEvent, ...]) -> None:
        self._kept.append(Happening(index=index, after=self.last, events=events))
        self.last = index
        if len(self._kept) > LIMIT:
            self.floor = self._kept.popleft().index

    def discard_reported(self, index: int) -> None:
        """Discard the events up to this log entry, which have been reported."""
        kept = self._kept
        while kept and kept[0].index <= index:
            self.floor = kept.popleft().index

    def since(self, index: int) -> Iterator[Happening]:
        """The events of entries after this one, in order."""
        kept = self._kept
        first = len(kept)
        while first and kept[first - 1].index > index:
            first -= 1
        for position in range(first, len(kept)):
            yield kept[position]

    def dump(self) -> tuple[Happening, ...]:
        """Export the events in the form that the constructor accepts."""
        return tuple(self._kept)


def runs_of(event: StateEvent) -> list[list[int]]:
    """[node number, first slot, last slot] for each run of an event that is still encoded."""
    return as_lists(event.runs, 3, PLAN)


def spelled_out(happening: Happening, nodes: Sequence[NodeRecord]) -> Happening:
    """A copy of the event with its runs as lists [node, first slot, last slot], ready for JSON. `nodes` are by
    number."""
    if not any(event.runs for event in happening.events):
        return happening
    events = [_spelled_out(event, nodes) if event.runs else event for event in happening.events]
    return msgspec.structs.replace(happening, events=tuple(events))


def _spelled_out(event: StateEvent, nodes: Sequence[NodeRecord]) -> StateEvent:
    told = [(nodes[node].name, first, last) for node, first, last in runs_of(event)]
    return StateEvent(kind=event.kind, data=event.data | {"runs": tuple(told)})
