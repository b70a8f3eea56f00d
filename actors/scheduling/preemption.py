"""Preemption: a service without room displaces others with a lower priority, if the cluster allows it.

As in Nomad, the priority of displaced replicas must be lower by ten or more. Each replica goes to the node where the
fewest others have to stop, then to the one where stopping the lowest priorities is sufficient, then to the one with the
fewest replicas of its own service. No more are stopped than necessary. Displaced replicas wait until there is room
again. A plan is a single log entry that stops these replicas and starts the others, so no other service can take the
room in between. Nodes of nested clusters are never displaced: each remains until its cluster releases it, which may
never happen. Nor is a service displaced while one of its replicas with data is starting.

A stop-first update that has no room for its new replicas displaces others as well, one for each old replica that it
replaces.
"""

from collections.abc import Sequence

import msgspec
import numpy as np

from ..state.machine import ClusterState
from ..state.specs.volumes import volumes_in
from ..state.tables import restarts
from ..state.tables.node_filters import within_limit
from ..state.tables.nodes import Room
from ..state.tables.tasks import NO_TASKS, Tasks
from ..state.values.commands import Plan, ServicePlan
from ..state.values.needs import SLOTS, Needs
from ..state.values.number_runs import PLAN, REPORT, Ints, collect, pack
from ..state.values.records import ServiceRecord
from ..state.values.settings import PRIORITY_GAP
from .reasons import Displaced, Displacing, Reasons
from .reconcile import starts_in, target_of
from .rolling_update import next_step
from .unfinished_starts import has_unfinished_start

MOST_AT_ONCE = 12
"""The number of replicas for which one plan makes room. The next plan continues."""
MOST_NODES = 16
"""The number of nodes that are examined task by task. If there are more candidates, the nodes where the fewest tasks
are likely to stop are chosen."""


class _Choice(msgspec.Struct, frozen=True):
    """The tasks that must stop to make room for one replica on the node. The lowest `rank` is the best choice."""

    node: int
    victims: tuple[int, ...]
    rank: tuple[int, ...]


def plan_preemption(state: ClusterState, now_ms: int | None = None) -> Plan | None:
    """The plan that makes room for the first waiting service, by priority and age. None if no replica can be
    displaced."""
    if not state.settings().preemption:
        return None
    late_ms = state.clock_ms() if now_ms is None else now_ms
    waiting = [record for record in state.unsettled() if _waits(state, record)]
    for record in sorted(waiting, key=lambda record: (-record.spec.priority, record.number)):
        plan = _Preemption(state, record, late_ms).plan()
        if plan is not None:
            return plan
    return None


def explain_preemption(plan: Plan) -> Reasons:
    """Give the reasons of a plan from `plan_preemption`."""
    own, *displaced = plan.services
    reasons: Reasons = {part.service: [Displaced(by=own.service)] for part in displaced}
    return reasons | {own.service: [Displacing(services=tuple(reasons))]}


def _waits(state: ClusterState, record: ServiceRecord) -> bool:
    if not record.pending:
        return record.has_active_update and not state.has_waiting_version(record.name)
    return not state.waits_to_start(record.name)


class _Victim(msgspec.Struct, frozen=True):
    """A task that can be displaced."""

    service: int
    node: int
    priority: int
    needs: Needs


class _Preemption:
    """Makes room for one service."""

    def __init__(self, state: ClusterState, record: ServiceRecord, now_ms: int) -> None:
        self.state, self.record, self.now_ms = state, record, now_ms
        self.target = target_of(record)
        highest = record.spec.priority - PRIORITY_GAP
        self.lower = {
            service.number: service
            for service in state.services()
            if service.spec.priority <= highest and service.placed and service.spec.cluster is None
            if not has_unfinished_start(state, service)
        }
        self._replaced = NO_TASKS
        """The old replica that an update replaces, if there is one."""

    def plan(self) -> Plan | None:
        """Make room for as many replicas as fit into one plan or, if that fails, for a single one."""
        if not self.lower:
            return None
        if not self.record.pending:
            self._replaced = self._next_to_replace()
            return self._plan_for(1) if self._replaced else None
        closed = restarts.waiting(self.state.restarts(self.record.name), self.now_ms)
        missing = min(self.record.pending - len(closed), MOST_AT_ONCE)
        if missing <= 0:
            return None
        return self._plan_for(missing) or (self._plan_for(1) if missing > 1 else None)

    def _next_to_replace(self) -> Tasks:
        tasks = self.state.desired_tasks(self.record.name)
        alive = tasks.on(self.state.node_table().ready)
        step = next_step(self.state, self.record, self.record.replicas, tasks, alive, self.now_ms)
        return step.in_turn.first(min(1, step.at_most))

    def _open_room(self) -> Room:
        """Return the free resources as they would be once the replaced replica has stopped."""
        room = self.state.room_for(self.record)
        for kind, counts in self._replaced.per_needs_and_node(room.open.size):
            room.take(self.state.needs(kind), -counts)
        return room

    def _held(self) -> Ints:
        """The number of other replicas of the service on each node."""
        held = self.state.held_by_node(self.record.name)
        return held - self._replaced.per_node(held.size)

    def _plan_for(self, replicas: int) -> Plan | None:
        chosen = self._choose(replicas)
        if not chosen:
            return None
        nodes = np.array([choice.node for choice in chosen])
        wanted = np.bincount(nodes, minlength=self.state.node_table().size)
        victims = self._needed([task for choice in chosen for task in choice.victims], wanted)
        room = self._slots_for(wanted, victims)
        starts = starts_in(self.state, self.target, room, self._replaced, self.now_ms)
        started = np.bincount(starts[:, 2], weights=starts[:, 1], minlength=wanted.size).astype(np.int64)
        if not np.array_equal(started, wanted):
            return None
        runs, devices = pack(starts[:, :3], PLAN), pack(starts[:, 3:], REPORT)
        retires = pack(collect(self._replaced.ids), REPORT)
        own = ServicePlan(service=self.record.name, starts=runs, devices=devices, retires=retires)
        # The service is first, because only services with too few replicas may displace others.
        return Plan(services=(own, *self._parts(victims)))

    def _needed(self, victims: Sequence[int], wanted: Ints) -> list[int]:
        """Select the tasks that really must be displaced. Some become unnecessary when several replicas use the same
        node."""
        self._look_at(np.flatnonzero(wanted))
        room, kept = self._room, list(victims)
        for task in victims:
            self._give_back(room, task)
        for task in sorted(victims, key=lambda task: (-self._tasks[task].priority, task)):
            victim = self._tasks[task]
            self._take(room, victim.needs, victim.node)
            if self._fits(room, victim.node) >= wanted[victim.node]:
                kept.remove(task)
            else:
                self._give_back(room, task)
        return kept

    def _parts(self, victims: Sequence[int]) -> list[ServicePlan]:
        """The displaced tasks by service."""
        parts = []
        for number in sorted({self._tasks[task].service: None for task in victims}):
            ids = np.array(sorted(task for task in victims if self._tasks[task].service == number))
            retires = pack(collect(ids), REPORT)
            parts.append(ServicePlan(service=self.lower[number].name, retires=retires, preempted_by=self.record.name))
        return parts

    def _slots_for(self, wanted: Ints, victims: Sequence[int]) -> Room:
        """Return the room without the displaced tasks, with each node's free slots limited to what its `wanted`
        replicas need."""
        room = self._open_room()
        for task in victims:
            taken = np.zeros(room.open.size, dtype=np.int64)
            taken[self._tasks[task].node] = -1
            room.take(self._tasks[task].needs, taken)
        room.take(Needs(slots=1), room.free(SLOTS) - wanted * self.target.needs.slots)
        return room

    # selecting nodes and tasks

    def _choose(self, replicas: int) -> list[_Choice]:
        may = self._may_go()
        nodes = self._likely(self._open_room(), may)
        self._look_at(nodes)
        self._own = self._held().tolist()
        best: dict[int, _Choice | None] = {node: self._best_on(node) for node in nodes.tolist()}
        chosen: list[_Choice] = []
        while len(chosen) < replicas:
            choice = min(
                (choice for choice in best.values() if choice is not None), key=lambda choice: choice.rank, default=None
            )
            if choice is None:
                break
            chosen.append(choice)
            may[choice.node] -= 1
            self._own[choice.node] += 1
            for task in choice.victims:
                self._give_back(self._room, task)
                self._gone[task] = None
            self._take(self._room, self.target.needs, choice.node)
            left = may[choice.node] > 0 and not self.target.needs.gpus
            best[choice.node] = self._best_on(choice.node) if left else None
        return chosen

    def _look_at(self, nodes: Ints) -> None:
        """Restrict the search to these nodes, because a plan for a large cluster would otherwise take too long. GPUs
        are selected among all nodes."""
        room = self._open_room()
        self._place = {node: node if self.target.needs.gpus else at for at, node in enumerate(nodes.tolist())}
        self._room = room if self.target.needs.gpus else room.at(nodes)
        self._gone: dict[int, None] = {}
        there = self.state.desired_tasks_on(nodes)
        columns = (there.ids, there.services, there.nodes, there.needs)
        self._tasks = {
            task: _Victim(service, node, self.lower[service].spec.priority, self.state.needs(kind))
            for task, service, node, kind in zip(*(column.tolist() for column in columns), strict=True)
            if service in self.lower
        }
        self._here: dict[int, list[int]] = {node: [] for node in nodes.tolist()}
        for task, candidate in self._tasks.items():
            self._here[candidate.node].append(task)

    def _may_go(self) -> Ints:
        """int64[nodes]: how many more replicas each node could take, regardless of room."""
        table, volume_table, spec = self.state.node_table(), self.state.volume_table(), self.target.spec
        volumes = volumes_in(spec.placement)
        accepts = table.open | volume_table.staying(volumes) | table.keeping(spec.placement)
        may = accepts & table.suitable(spec) & volume_table.with_all(volumes)
        most = np.where(may, MOST_AT_ONCE, 0)
        return within_limit(spec.where, most, self._held)

    def _likely(self, room: Room, may: Ints) -> Ints:
        """The numbers of the nodes to examine: those where the fewest tasks are likely to stop, lowest first."""
        needs = self.target.needs
        resources = [(SLOTS, needs.slots), *needs.more]
        lacks = np.stack([units - room.free(name) for name, units in resources])
        count, lowest = np.zeros(may.size, dtype=np.int64), np.zeros(may.size, dtype=np.int64)
        for service in sorted(self.lower.values(), key=lambda lower: (lower.spec.priority, lower.number)):
            for kind, there in self.state.desired_tasks(service.name).per_needs_and_node(may.size):
                takes = dict(self.state.needs(kind).more) | {SLOTS: self.state.needs(kind).slots}
                units = np.array([takes.get(name, 0) for name, _ in resources])[:, None]
                helps = np.where((lacks > 0) & (units > 0), -(-lacks // np.maximum(units, 1)), 0).max(axis=0)
                go = np.minimum(there, np.maximum(helps, 0))
                lacks = lacks - go * units
                count += go
                lowest = np.where(go > 0, service.spec.priority, lowest)
            # Devices have to be examined task by task.
            found = np.flatnonzero((may > 0) & (lacks <= 0).all(axis=0) & ((count > 0) | bool(needs.gpus)))
            if found.size > 4 * MOST_NODES:
                break
        likely: Ints = found[np.lexsort((found, lowest[found], count[found]))][:MOST_NODES]
        return likely

    def _best_on(self, node: int) -> _Choice | None:
        """Choose the tasks to stop on a node: as few as possible, and then with the lowest priority. None if stopping
        all of them is not sufficient."""
        here = [(task, self._tasks[task].priority) for task in self._here[node] if task not in self._gone]
        lacks = self._lacks(node)
        lowest_first = sorted(here, key=lambda task: (task[1], -task[0]))
        largest_first = sorted(here, key=lambda task: (-self._helps(task[0], lacks), task[1], -task[0]))
        found = [self._enough(order, node) for order in (lowest_first, largest_first)]
        choices = [
            _Choice(
                node,
                tuple([task for task, _ in some]),
                (len(some), *sorted([priority for _, priority in some], reverse=True), self._own[node], node),
            )
            for some in found
            if some
        ]
        return min(choices, key=lambda choice: choice.rank, default=None)

    def _enough(self, order: Sequence[tuple[int, int]], node: int) -> list[tuple[int, int]]:
        """Take tasks in this order until stopping them makes enough room, then drop any that turn out to be
        unnecessary. Empty if there is still no room."""
        trial, chosen = self._room.copy(), []
        for task in order:
            if self._fits(trial, node) > 0:
                break
            self._give_back(trial, task[0])
            chosen.append(task)
        if not self._fits(trial, node):
            return []
        for task in sorted(chosen, key=lambda task: (-task[1], task[0])):
            self._take(trial, self._tasks[task[0]].needs, node)
            if self._fits(trial, node) > 0:
                chosen.remove(task)
            else:
                self._give_back(trial, task[0])
        return chosen

    def _fits(self, room: Room, node: int) -> int:
        """The number of additional replicas for which there is room."""
        return int(room.fits(self.target.needs)[self._place[node]])

    def _lacks(self, node: int) -> dict[str, int]:
        needs, at = self.target.needs, self._place[node]
        wanted = ((SLOTS, needs.slots), *needs.more)
        short = {name: units - int(self._room.free(name)[at]) for name, units in wanted}
        return {name: units for name, units in short.items() if units > 0}

    def _helps(self, task: int, lacks: dict[str, int]) -> float:
        """The fraction of the missing resources that a task releases, for all resources together."""
        needs = self._tasks[task].needs
        gives = dict(needs.more) | {SLOTS: needs.slots}
        return sum(min(gives.get(name, 0) / units, 1.0) for name, units in lacks.items())

    def _give_back(self, room: Room, task: int) -> None:
        self._take(room, self._tasks[task].needs, self._tasks[task].node, -1)

    def _take(self, room: Room, needs: Needs, node: int, replicas: int = 1) -> None:
        """Subtract `needs` from the room on a node. The needs of an existing task include its devices. For a new
        replica, devices are handled separately."""
        taken = np.zeros(room.open.size, dtype=np.int64)
        taken[self._place[node]] = replicas
        room.take(needs, taken)
