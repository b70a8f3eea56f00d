"""The room that replicas keep on their nodes while they wait for their restart.

Otherwise a replica that fails once in a full cluster would lose its place to a replica that has never run. Services
with a higher priority may use the room. Devices are not kept, and neither is room to which the replica cannot return.
"""

from collections.abc import Callable

import numpy as np

from ..values.needs import Needs
from ..values.number_runs import Ints
from . import exit_history, restarts
from .nodes import NodeTable, Room
from .services import Service, ServiceTable
from .tasks import A_SERVICE


class Returning:
    """The room that all services currently reserve for their restarting replicas."""

    def __init__(self, services: ServiceTable, table: NodeTable, held: Callable[[Service], Ints]) -> None:
        """`held` counts a service's replicas, as int64[nodes]."""
        waiting, nodes = services.restarting(), table.size
        self.placement_version = table.placement_version
        self._places = {service.name: place for place, service in enumerate(waiting)}
        self._of, self._where = _last_nodes(waiting)
        may = np.zeros(self._of.size, dtype=bool)
        first = np.searchsorted(self._of, np.arange(len(waiting) + 1)).tolist()
        for place, service in enumerate(waiting):
            mine, most = slice(first[place], first[place + 1]), table.suitable(service.spec)
            if service.spec.placement.max_replicas_per_node:
                most = most & (held(service) < service.spec.placement.max_replicas_per_node)
            may[mine] = most[self._where[mine]]
        self._of, self._where = self._of[may], self._where[may]
        """int64[replicas] each: the place of the service in the list, and the node."""
        self._kinds: dict[tuple[int, Needs], int] = {}
        numbers = [
            self._kinds.setdefault((service.spec.priority, _without_devices(service.needs)), len(self._kinds))
            for service in waiting
        ]
        cells = np.array(numbers, dtype=np.int64)[self._of] * nodes + self._where
        self._kept = np.bincount(cells, minlength=len(self._kinds) * nodes).reshape(len(self._kinds), nodes)
        """int64[kinds, nodes]: the number of waiting replicas of each kind on each node."""

    def take(self, room: Room, service: str, priority: int, needs: Needs) -> list[tuple[Needs, Ints]]:
        """Subtract from `room` what is reserved for other replicas and unavailable to this service. Return what was
        subtracted."""
        taken = []
        own = self._kinds.get((priority, _without_devices(needs))) if service in self._places else None
        for (other, kind), number in self._kinds.items():
            if other < priority:
                continue
            counts = self._kept[number]
            if number == own:
                mine = self._where[self._of == self._places[service]]
                counts = counts - np.bincount(mine, minlength=counts.size)
            counts = np.minimum(counts, room.fits(kind))
            if counts.any():
                room.take(kind, counts)
                taken.append((kind, counts))
        return taken


def _last_nodes(services: list[Service]) -> tuple[Ints, Ints]:
    """int64[replicas] each: the place of the service in the list, and the node on which the waiting replica was."""
    rows = restarts.rows_of(b"".join([service.restarts for service in services]))
    past = exit_history.rows_of(b"".join([service.history for service in services]))
    of_row = np.repeat(np.arange(len(services)), [len(restarts.rows_of(service.restarts)) for service in services])
    of_past = np.repeat(np.arange(len(services)), [len(exit_history.rows_of(service.history)) for service in services])
    waits = rows[:, restarts.KIND] == restarts.WAITS
    waiting = of_row[waits] * A_SERVICE + rows[waits, restarts.SLOT]
    slots, last = np.unique((of_past * A_SERVICE + past[:, exit_history.SLOT])[::-1], return_index=True)
    found = np.isin(slots, waiting)
    return slots[found] // A_SERVICE, past[::-1][last[found], exit_history.NODE]


def _without_devices(needs: Needs) -> Needs:
    return Needs(needs.slots, needs.more)
