"""Merges the events of simulated hosts into one log, in which each happens once."""

import msgspec

from ...system import Event
from ...system.events import EventLog
from .machine import SimulatedHost

_OF_LEADERS = frozenset({"leader-elected", "leader-stepped-down"})
"""Events that every host reports, and repeats when it hears from the leader again."""
_OF_ONE_NODE = frozenset({"election-started", "vote-granted", "log-truncated", "committed"})


class MergedEvents:
    """Merges the hosts' events. An event without a term only concerns its own host, and is labelled with that host's
    name. Other events may be reported by all hosts."""

    def __init__(self, log: EventLog) -> None:
        self._log = log
        self._reported: dict[tuple[object, ...], tuple[str, int]] = {}
        """The host that was the first to report an event, and its number in the merged log."""

    def follow_host(self, host: SimulatedHost, events: EventLog) -> None:
        """Add the events of one run of a server, from its start to its end."""
        numbers: dict[int | None, int] = {}

        def add(event: Event) -> None:
            numbers[event.seq] = self._add_event(host, event, numbers.get(event.cause))

        events.observe(add)

    def _add_event(self, host: SimulatedHost, event: Event, cause: int | None) -> int:
        if event.term is None:
            return self._emit(event, cause, {"host": host.name} | event.data)
        if event.kind in _OF_ONE_NODE:
            return self._emit(event, cause, event.data)
        is_of_leader, content = event.kind in _OF_LEADERS, msgspec.json.encode(event.data)
        identity = (event.node, event.term) if is_of_leader else (host.home.told_index, content)
        key = event.kind, event.cluster, *identity
        first = self._reported.get(key)
        if first is None or (first[0] == host.id and not is_of_leader):
            first = self._reported[key] = host.id, self._emit(event, cause, event.data)
        return first[1]

    def _emit(self, event: Event, cause: int | None, data: dict[str, object]) -> int:
        return self._log.emit(event.kind, cluster=event.cluster, node=event.node, term=event.term, cause=cause, **data)
