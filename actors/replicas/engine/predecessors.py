"""Ensures that a replica with data of its own only starts after the previous replica in its slot has ended.

The leader waits for this, too, but not for replicas of nodes that do not respond. If such a node shares the engine with
others, its replicas are still running, and two databases would write to the same files.
"""

from collections.abc import Mapping

from ...runtimes.interface import DesiredReplica, ObservedReplica, ReplicaKey
from ...state.specs.volumes import is_written_alone
from ..listing import Listing

Slot = tuple[str, str, int]
"""The cluster, the service, and the number."""


def without_superseded(wanted: Mapping[ReplicaKey, DesiredReplica]) -> dict[ReplicaKey, DesiredReplica]:
    """Leave out the replicas that already have a successor, although their own nodes still list them."""
    last: dict[Slot, int] = {}
    for key, replica in wanted.items():
        if _writes_alone(replica):
            last[_slot_of(replica)] = max(key.task, last.get(_slot_of(replica), 0))
    if not last:
        return dict(wanted)
    return {key: replica for key, replica in wanted.items() if key.task >= last.get(_slot_of(replica), 0)}


class Predecessors:
    """The running replicas of an engine by slot."""

    def __init__(self) -> None:
        self._running: dict[Slot, list[ReplicaKey]] = {}
        self._members: list[Slot] = []
        self.with_bindings: list[ObservedReplica] = []
        """The running replicas for which the engine has bound ports."""

    def listed(self, listing: Listing) -> None:
        """Note which slots have running replicas, even on nodes whose assignments are not known."""
        self._running, self._members = {}, []
        self.with_bindings = []
        for replica in listing.reassigned:
            if replica.state == "running":
                slot = replica.key.cluster, replica.service, replica.slot
                self._running.setdefault(slot, []).append(replica.key)
                if replica.bindings:
                    self.with_bindings.append(replica)
                if replica.is_member:
                    self._members.append(slot)

    def are_writing(self, wanted: DesiredReplica) -> bool:
        """Check whether another replica in the slot of this one still writes to its data. For the members of a database
        with standbys, this includes all slots, because their volumes have the same name."""
        own = _slot_of(wanted)
        others = self._running if wanted.spec.standbys else self._members
        slots = [own, *[slot for slot in others if slot[:2] == own[:2]]]
        return _writes_alone(wanted) and any(key != wanted.key for slot in slots for key in self._running.get(slot, ()))


def _slot_of(wanted: DesiredReplica) -> Slot:
    return wanted.key.cluster, wanted.service, wanted.slot


def _writes_alone(wanted: DesiredReplica) -> bool:
    """Check whether a replica needs exclusive access to its data. Cron services are exempt, because their runs may
    overlap and use the same slots."""
    return not wanted.spec.is_cron and any(map(is_written_alone, wanted.spec.volumes))
