"""Places the replicas of a service by affinity, preferences and profile, and selects their GPUs.

Affinities come first: nodes with a higher sum of weights are filled before others. Among nodes with the same sum,
replicas are spread evenly over the groups of the preferences, and the profile selects a node within a group. `spread`
and `binpack` use closed formulas, with the same result as placing replicas one by one. `cosine` and `mixed` place them
one by one with cached scores, and `usage` by measurements (`measured_usage.py`).

The work of a plan is limited in counted steps instead of time, so that the result is the same on every machine.
"""

import heapq
from collections.abc import Callable, Iterable, Sequence

import msgspec
import numpy as np

from ...state.admission.waits import Met
from ...state.machine import ClusterState
from ...state.specs.service import Placement, ServiceSpec
from ...state.tables import gpus
from ...state.tables.nodes import Room
from ...state.values.needs import PORT, SLOTS, UNLIMITED, Needs, needs_of
from ...state.values.number_runs import Ints, Mask
from .affinity import tiers, weights
from .fleet import Fleet, Reservation
from .free_slots import from_groups, over_groups, spread_over, take_away_over
from .gpu_demand import KINDS
from .measured_usage import Loads, Measured
from .scored_placer import NO_ROOM, Placer

MAX_WORK = 1_200
"""The maximum work of a plan, in steps of about 5 µs. The next plan continues."""
CALL, DEVICES = 40, 1
"""The cost, in steps, of beginning to place a service, and of selecting a replica's devices."""
REPLICA = {"cosine": 8, "mixed": 20, "usage": 2}
"""The cost of placing one replica by its score."""
NODES_A_STEP = 5
"""The number of nodes whose measured usage is added up per step."""
LOOKS_A_STEP = 150
"""The number of nodes that are scored per step. With `mixed`, this applies to each known kind."""
FEWEST_KINDS = 8
LEARNT = 1_000
"""The number of services with GPUs, newest first, from which `mixed` learns which requests to expect."""
LOOKS = 40_000
"""The maximum number of combinations of nodes and kinds for `mixed`. In a large fleet, it only knows the most common
kinds."""
KEPT = 4
"""The number of fleets to cache, one for each selection of resources."""

Within = Callable[[int, Ints, Ints], Ints]
"""(count, most, held) -> int64[nodes]: how many replicas each node of a group gets."""


class PlacedReplicas(msgspec.Struct, frozen=True):
    """int64[replicas] each: the node, in ascending order, and the devices as a mask, or 0 without any."""

    nodes: Ints
    masks: Ints


class Scores:
    """Scores that a leader caches between plans, so that only changed nodes are scored again, and its measurements."""

    def __init__(self, measured: Measured | None = None) -> None:
        self.measured = Measured() if measured is None else measured
        self._devices: gpus.Devices | None = None
        self.fleets: dict[tuple[str, ...], Fleet] = {}
        self.placers: dict[tuple[tuple[str, ...], str], Placer] = {}

    def forget_others(self, devices: gpus.Devices) -> None:
        """Drop the cached fleets if the nodes' resources have changed, which the table shows by creating new
        `devices`."""
        if self._devices is not devices or len(self.fleets) > KEPT:
            self._devices = devices
            self.fleets.clear()
            self.placers.clear()


class ServicePlacer:
    """Places replicas for one plan. `room` is what the plan has left, from which the selected replicas are
    subtracted."""

    def __init__(
        self, state: ClusterState, room: Room, scores: Scores | None = None, specs: Iterable[ServiceSpec] = ()
    ) -> None:
        """`specs` are the specs of the services in the plan, to which affinities may refer."""
        self._watched = dict.fromkeys(near.service for spec in specs for near in spec.placement.affinities)
        self._unplaceable: dict[tuple[Needs, Placement], None] = {}
        self._state = state
        self._room = room
        self._scores = scores or Scores()
        self._scores.forget_others(room.devices)
        self._work_left = MAX_WORK
        self._declared: tuple[str, ...] | None = None
        # The columns of fleets from which the room was already subtracted, and of fleets that know the expected
        # requests.
        self._in_step: tuple[str, ...] | None = None
        self._knowing: tuple[tuple[str, ...], ...] = ()
        self._started: dict[str, Ints] = {}
        self._loads: Loads | None = None
        self.met: Met = {}
        """The dependencies that were examined for this plan, see `ClusterState.can_start`."""

    def never_fits(self, spec: ServiceSpec, needs: Needs) -> bool:
        """Whether this plan has already failed to place a replica with the same requirements and rules. Starting
        replicas only reduces the room."""
        return bool(self._unplaceable) and (needs, spec.placement) in self._unplaceable

    def has_no_room(self, spec: ServiceSpec, needs: Needs) -> None:
        """Remember that no node can take such a replica."""
        self._unplaceable[needs, spec.placement] = None

    def room_is_back(self) -> None:
        """Note that resources have been returned to the room, so that replicas that did not fit are tried again."""
        self._unplaceable.clear()
        self._in_step = None

    @property
    def is_spent(self) -> bool:
        """Whether the plan has used up its work budget, so that the remaining replicas must wait for the next plan."""
        return self._work_left <= 0

    def choose(
        self,
        name: str,
        spec: ServiceSpec,
        count: int,
        most: Ints,
        held: Ints,
        levels: Sequence[Ints],
        faulty: Mask,
        slots_free: Ints,
    ) -> PlacedReplicas:
        """Choose the nodes for `count` replicas. Returns fewer if some do not fit, or if the plan's work budget runs
        out.

        most: int64[nodes], the maximum for each node. held: the existing replicas of the service. faulty: nodes that
        come last in any case. slots_free: int64[nodes], by which `spread` ranks nodes.
        """
        needs = needs_of(spec)
        if count <= 0 or not most.any():
            return PlacedReplicas(np.zeros(0, dtype=np.int64), np.zeros(0, dtype=np.int64))
        if not is_plain(spec):
            self._work_left -= CALL + most.size // LOOKS_A_STEP
        placer, wanted = self._placer(spec, needs)
        each = (DEVICES if needs.gpus else 0) + REPLICA.get(spec.placement.profile, 0)
        if placer is not None:
            looks = 1 + (self._most_kinds() if spec.placement.profile == "mixed" else 0)
            self._work_left -= placer.outdated(wanted) * looks // LOOKS_A_STEP
        if each:
            # At least one, otherwise a plan that uses all of its work for the first scores would never progress.
            count = min(count, max(1, self._work_left // each))
        one_by_one: list[tuple[int, int]] = []  # (node, devices) of each replica, if they are placed one by one
        within = self._within(name, spec, needs, levels, one_by_one, slots_free)
        placed = _fill_tiers(self._tiers(spec, most > 0, faulty), count, most, held, within)
        chosen = self._with_devices(needs, placed, one_by_one)
        self._work_left -= each * chosen.nodes.size
        self._take(name, needs, chosen)
        if one_by_one:
            self._in_step = None if placer is None else placer.fleet.columns
        return chosen

    def has_started(self, name: str, needs: Needs, counts: Ints) -> None:
        """Count replicas that were placed in another way, so that affinities and measured usage take them into
        account."""
        if self._loads is not None:
            self._loads.add(name, needs, counts)
        if self._scores.measured:
            nodes = np.flatnonzero(counts)
            started = dict(zip(nodes.tolist(), counts[nodes].tolist(), strict=True))
            self._scores.measured.placed(self._state, started, name, needs)
        if name in self._watched:
            self._started[name] = self._started.get(name, 0) + counts
        self._in_step = None

    def everywhere(self, name: str, needs: Needs, nodes: Ints) -> PlacedReplicas:
        """Place one replica on each of these nodes, with its devices. Nodes without suitable devices are omitted."""
        if needs.gpus:
            nodes = nodes[: max(0, self._work_left) // DEVICES]
            self._work_left -= DEVICES * nodes.size
        chosen = self._with_devices(needs, np.bincount(nodes, minlength=self._room.open.size), [])
        self._take(name, needs, chosen)
        return chosen

    def leave(self, name: str, spec: ServiceSpec, count: int, held: Ints, levels: Sequence[Ints]) -> Ints:
        """int64[nodes]: how many of these replicas leave each node. held: the existing ones."""
        needs = needs_of(spec)
        left = held.copy()
        for among in reversed(list(self._tiers(spec, held > 0, np.zeros(held.size, dtype=bool)))):
            here = np.where(among, held, 0)
            left -= self._leaving(name, spec, needs, count - int((held - left).sum()), here, levels)
        return held - left

    def scores(self, spec: ServiceSpec, most: Ints) -> dict[int, tuple[int | None, int]]:
        """(score, sum of affinity weights) of the nodes that can take a replica, by number.

        The profile determines the score, and higher is better. It is None for `spread`, which uses free slots. For
        `usage`, it is the free percentage.
        """
        weight = weights(self._state, spec.placement, self._started)
        if spec.placement.profile == "usage":
            unused = 100 - self._measured_loads().percent()
            return {node: (int(unused[node]), int(weight[node])) for node in np.flatnonzero(most).tolist()}
        placer, wanted = self._placer(spec, needs_of(spec))
        score = None if placer is None else placer.scores(wanted)
        return {
            node: (None if score is None else int(score[node]), int(weight[node]))
            for node in np.flatnonzero(most).tolist()
            if score is None or score[node] != NO_ROOM
        }

    # groups of nodes, best first

    def _tiers(self, spec: ServiceSpec, among: Mask, faulty: Mask) -> list[Mask]:
        if not spec.placement.affinities:
            found = [among & ~faulty, among & faulty]
        else:
            weight = weights(self._state, spec.placement, self._started)
            found = [*tiers(weight, among & ~faulty), *tiers(weight, among & faulty)]
        return [tier for tier in found if tier.any()]

    # selection within a group

    def _within(
        self,
        name: str,
        spec: ServiceSpec,
        needs: Needs,
        levels: Sequence[Ints],
        one_by_one: list[tuple[int, int]],
        slots_free: Ints,
    ) -> Within:
        if spec.placement.profile == "usage":
            return lambda count, most, held: over_groups(
                levels, count, most, held, lambda share, most: self._by_usage(name, needs, share, most)
            )
        placer, wanted = self._placer(spec, needs)
        if placer is None:
            return lambda count, most, held: spread_over(levels, slots_free, count, needs.slots, most, held)
        if spec.placement.profile == "binpack":
            best_first = np.argsort(-placer.scores(wanted), kind="stable")
            return lambda count, most, held: over_groups(
                levels, count, most, held, lambda share, most: _fill_up(best_first, share, most)
            )

        def place(count: int, most: Ints) -> Ints:
            placed = placer.place_same(wanted, count, most)
            one_by_one.extend(
                (placement.node, sum(1 << device for device in placement.devices)) for placement in placed
            )
            return np.bincount(np.array([placement.node for placement in placed], dtype=np.int64), minlength=most.size)

        return lambda count, most, held: over_groups(levels, count, most, held, place)

    def _leaving(
        self, name: str, spec: ServiceSpec, needs: Needs, count: int, held: Ints, levels: Sequence[Ints]
    ) -> Ints:
        if spec.placement.profile == "usage" and count > 0:
            return from_groups(
                levels, count, held, lambda share, held: self._by_usage(name, needs, share, held, sign=-1)
            )
        if spec.placement.profile != "binpack" or count <= 0:
            return take_away_over(levels, self._room.free(SLOTS), held, count, needs.slots)
        fullness = self._fullness(spec, needs)
        emptiest_first = np.lexsort((-np.arange(fullness.size), fullness))
        return from_groups(levels, count, held, lambda share, held: _fill_up(emptiest_first, share, held))

    def _fullness(self, spec: ServiceSpec, needs: Needs) -> Ints:
        """int64[nodes]: how full each node is, whether or not it has room for another replica."""
        placer, wanted = self._placer(spec, needs)
        assert placer is not None
        nothing = Reservation(amounts=(0,) * len(wanted.amounts))
        return placer.profile.scores(nothing, np.arange(len(placer.fleet)))[0]

    # by measured usage

    def _measured_loads(self) -> Loads:
        if self._loads is None:
            self._loads = Loads(self._state, self._scores.measured)
            self._work_left -= self._room.open.size // NODES_A_STEP
        return self._loads

    def _by_usage(self, name: str, needs: Needs, count: int, most: Ints, *, sign: int = 1) -> Ints:
        """int64[nodes]: how many replicas each node gets. Each replica goes to the node with the lowest usage in
        percent, and ties go to the node with the most free slots. With `sign` -1, replicas leave in the reverse order.

        The other replicas of this service in the same plan count, so they are spread even without measurements.
        """
        loads = self._measured_loads()
        free = self._room.slots if sign > 0 else self._room.free(SLOTS)
        percent = loads.percent()
        chosen = np.zeros(most.size, dtype=np.int64)
        queue = [
            (sign * int(percent[node]), -sign * int(free[node]), sign * node) for node in np.flatnonzero(most).tolist()
        ]
        heapq.heapify(queue)
        for _ in range(min(count, int(most.sum()))):
            node = sign * queue[0][2]
            chosen[node] += 1
            if chosen[node] == most[node]:
                heapq.heappop(queue)
                continue
            here = int(chosen[node])
            used = loads.after(name, needs, node, sign * here)
            heapq.heapreplace(queue, (sign * used, here * needs.slots - sign * int(free[node]), sign * node))
        return chosen

    # by free resources

    def _placer(self, spec: ServiceSpec, needs: Needs) -> tuple[Placer | None, Reservation]:
        """The profile that scores nodes for a service, and the request to score. None for `spread` and `usage`."""
        profile = spec.placement.profile or "spread"
        if profile in ("spread", "usage"):
            return None, Reservation(amounts=())
        columns = self._columns(needs)
        fleet = self._fleet(columns)
        placer = self._scores.placers.get((columns, profile))
        if placer is None:
            placer = self._scores.placers[columns, profile] = Placer(fleet, profile)
        if profile == "mixed" and columns not in self._knowing:
            self._knowing += (columns,)
            version = placer.profile.version
            placer.know(self._asked_for(columns))
            if placer.profile.version != version:
                # All nodes have to be scored again, in several steps each.
                self._work_left -= 4 * self._room.open.size * self._most_kinds() // LOOKS_A_STEP
        return placer, _reservation(needs, columns)

    def _columns(self, needs: Needs) -> tuple[str, ...]:
        """Choose the resources to compare: all that every node declares. Slots only count if the replica reserves
        nothing else."""
        if not needs.gpus and not any(not name.startswith(PORT) for name, _ in needs.more):
            return (SLOTS,)
        if self._declared is None:
            table = self._state.node_table()
            found = [
                name
                for name in table.declared_resources()
                if name not in (SLOTS, gpus.GPUS)
                and not name.startswith(PORT)
                and int(table.capacity_of(name).max(initial=0)) < UNLIMITED
            ]
            self._declared = tuple(found) or (SLOTS,)
        return self._declared

    def _fleet(self, columns: tuple[str, ...]) -> Fleet:
        """The free resources in these columns. Nodes that accept no replicas have none."""
        room, table = self._room, self._state.node_table()
        is_open, devices = room.open, room.devices
        fleet = self._scores.fleets.get(columns)
        if fleet is None:
            models = [devices.models[model].casefold() for model in devices.model.tolist()]
            capacity = np.array([table.capacity_of(name) for name in columns], dtype=np.int64)
            fleet = self._scores.fleets[columns] = Fleet(columns, capacity.T, devices.count, models)
        if self._in_step != columns:
            free = np.array([np.where(is_open, room.free(name), 0) for name in columns], dtype=np.int64)
            fleet.become(free.T, np.where(is_open, room.gpu_free(), 0).T)
            self._in_step = columns
        return fleet

    def _most_kinds(self) -> int:
        """The number of kinds of replicas that `mixed` considers with this many nodes."""
        return min(KINDS, max(FEWEST_KINDS, LOOKS // max(1, self._room.open.size)))

    def _asked_for(self, columns: tuple[str, ...]) -> dict[Reservation, int]:
        """The most common kinds of replicas with GPUs, with their frequencies."""
        counts: dict[Reservation, int] = {}
        for needs, replicas in self._state.asked_for_gpus(LEARNT):
            kind = _reservation(needs, columns)
            counts[kind] = counts.get(kind, 0) + replicas
        return dict(sorted(counts.items(), key=lambda item: -item[1])[: self._most_kinds()])

    def _with_devices(self, needs: Needs, placed: Ints, one_by_one: list[tuple[int, int]]) -> PlacedReplicas:
        if one_by_one:
            pairs = np.array(sorted(one_by_one, key=lambda pair: pair[0]), dtype=np.int64)
            return PlacedReplicas(pairs[:, 0], pairs[:, 1])
        nodes = np.repeat(np.arange(placed.size), placed)
        if not needs.gpus:
            return PlacedReplicas(nodes, np.zeros(nodes.size, dtype=np.int64))
        masks = gpus.choose(self._room.gpu_free(), needs, nodes)
        return PlacedReplicas(nodes[masks > 0], masks[masks > 0])

    def _take(self, name: str, needs: Needs, chosen: PlacedReplicas) -> None:
        counts = np.bincount(chosen.nodes, minlength=self._room.open.size)
        self._room.take(needs, counts)
        if needs.gpus:
            self._room.take_devices(needs, chosen.nodes, chosen.masks)
        self.has_started(name, needs, counts)


def is_plain(spec: ServiceSpec) -> bool:
    """Whether replicas have no devices and are placed only by free slots."""
    place = spec.placement
    return place.profile in ("", "spread") and not place.affinities and not spec.reservations.gpus


def _fill_tiers(best_first: list[Mask], count: int, most: Ints, held: Ints, within: Within) -> Ints:
    """int64[nodes]: the number of replicas for each node. A tier only gets the replicas that do not fit into better
    tiers."""
    placed = np.zeros(most.size, dtype=np.int64)
    for among in best_first:
        left = count - int(placed.sum())
        if left <= 0:
            break
        placed += within(left, np.where(among, most, 0), held + placed)
    return placed


def _fill_up(order: Ints, count: int, most: Ints) -> Ints:
    """int64[nodes]: fill the nodes in this order, each up to its maximum.

    The result is the same as one by one if a node's score only increases when it takes replicas.
    """
    before = np.cumsum(most[order]) - most[order]
    placed = np.zeros(most.size, dtype=np.int64)
    placed[order] = np.clip(count - before, 0, most[order])
    return placed


def _reservation(needs: Needs, columns: tuple[str, ...]) -> Reservation:
    amounts = {SLOTS: needs.slots, **dict(needs.more)}
    return Reservation(
        amounts=tuple([amounts.get(name, 0) for name in columns]),
        gpus=needs.gpus,
        gpu_milli=needs.gpu_milli or gpus.WHOLE,
        models=tuple([model.casefold() for model in needs.gpu_models]) if needs.gpus else (),
    )
