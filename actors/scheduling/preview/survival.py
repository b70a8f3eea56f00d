"""Determines which single nodes could be lost without increasing the number of waiting replicas.

Most nodes of a large cluster need no plan for this: if the other nodes have room for all replicas of a node, no matter
how these are distributed, none would wait. For each remaining node, the loss is planned separately on a copy of the
state.
"""

from collections.abc import Generator
from functools import partial

import msgspec

from ...state.forks import fork_slices
from ...state.machine import ClusterState
from ...state.specs.service import Placement
from ...state.tables.node_filters import places_left
from ...state.values.needs import Needs, needs_of
from ...state.values.number_runs import Ints
from ...state.values.records import NodeRecord, ServiceRecord
from ..placement.measured_usage import Measured
from .copies import Heirs
from .effects import plan_slices
from .forecast import Forecast
from .local_images import LocalImages
from .plan_requests import LossPlanRequest

MOST_PLANNED = 200
"""The maximum number of nodes whose loss is planned. Others that need a plan are only counted."""


class Loss(msgspec.Struct, frozen=True, kw_only=True):
    """How many more replicas would wait without this node: in total, and by service."""

    node: str
    waits: int
    services: tuple[tuple[str, int], ...]


class Survival(msgspec.Struct, frozen=True, kw_only=True):
    """Which nodes the cluster can lose.

    `survivable` counts the `nodes` whose loss would not increase the number of waiting replicas. `losses` are the
    others, in the order in which they joined. unknown: nodes beyond the maximum number of plans.
    """

    made_at: int
    nodes: int
    survivable: int
    losses: tuple[Loss, ...]
    unknown: tuple[str, ...] = ()


def survival_slices(
    copy: ClusterState,
    term: int,
    now_ms: int,
    measured: Measured | None = None,
    images: LocalImages | None = None,
    heirs: Heirs | None = None,
) -> Generator[None, None, Survival]:
    """Compute the report in steps. Yields after a few milliseconds of work. copy: a fork of the state for this purpose.
    measured: the leader's measurements, for services that are placed by them. images: the images that no registry has.

    The report describes the cluster after all current changes have finished.
    """
    made_at, images = copy.applied_index, images or LocalImages()
    forecast = Forecast(copy, term, now_ms, measured)
    yield from forecast.settle()
    now_ms = forecast.now_ms
    nodes = [record for record in copy.nodes() if record.status == "ready"]
    proof = _Proof(copy)
    losses: list[Loss] = []
    unknown: list[str] = []
    survivable = planned = 0
    for record in nodes:
        yield
        if proof.holds_without(record) and not images.depend_on(record.name):
            survivable += 1
        elif planned == MOST_PLANNED:
            unknown.append(record.name)
        else:
            planned += 1
            loss = yield from _loss(copy, record.name, term, now_ms, measured, images, heirs or {})
            losses += [loss] if loss.waits else []
            survivable += not loss.waits
    return Survival(
        made_at=made_at,
        nodes=len(nodes),
        survivable=survivable,
        losses=tuple(losses),
        unknown=tuple(unknown),
    )


def _loss(
    state: ClusterState, node: str, term: int, now_ms: int, measured: Measured | None, images: LocalImages, heirs: Heirs
) -> Generator[None, None, Loss]:
    copy = yield from fork_slices(state)
    plan = yield from plan_slices(copy, LossPlanRequest(nodes=(node,)), term, now_ms, measured, heirs)
    plan = images.correct_plan(plan, (node,))
    more = [(service.name, service.waits - service.waited) for service in plan.services]
    more = [(name, waits) for name, waits in more if waits > 0]
    return Loss(node=node, waits=sum(waits for _, waits in more), services=tuple(more))


class _EqualServices(msgspec.Struct, frozen=True):
    """Services with the same room on every node. `most` are int64[nodes]: how many more replicas each node could
    take."""

    needs: Needs
    most: Ints
    total: int


class _Proof:
    """Proves that the other nodes have room for everything on a node, in whatever order and wherever its replicas are
    placed.

    Placing a replica of one kind can only reduce the room for another kind by a bounded amount. The current room on the
    other nodes minus the maximum reduction is therefore guaranteed.
    """

    def __init__(self, state: ClusterState) -> None:
        self._state = state
        self._room = state.room()
        self._kinds: dict[tuple[Needs, Placement, str], _EqualServices | None] = {}
        self._services = {record.name: record for record in state.services()}
        self._waiting: list[tuple[_EqualServices, int]] | None = self._demands()

    def holds_without(self, node: NodeRecord) -> bool:
        """Whether the other nodes certainly have room for all replicas of this node. False only means that this could
        not be proved."""
        if self._waiting is None:
            return False
        demands: dict[tuple[Needs, Placement, str], int] = {}
        for name, count in self._state.replicas_on(node.name).items():
            record = self._services.get(name)
            if record is None or record.spec.is_global:
                continue  # The replica stops, or is not needed without the node.
            key = self._key(record)
            if self._kind(key, record) is None:
                return False
            demands[key] = demands.get(key, 0) + count
        kinds = [(self._kinds[key], count) for key, count in demands.items()]
        return all(
            kind is not None and count <= kind.total - int(kind.most[node.number]) - self._taken(kind, kinds)
            for kind, count in kinds
        )

    def _taken(self, kind: _EqualServices, demands: list[tuple[_EqualServices | None, int]]) -> int:
        """Return the most room for this kind that replicas of other kinds could use up."""
        others = [(other, count) for other, count in demands if other is not None and other is not kind]
        return sum(_worth(other.needs, kind.needs) * count for other, count in (*others, *(self._waiting or ())))

    def _demands(self) -> list[tuple[_EqualServices, int]] | None:
        """List the replicas that are waiting or moving anyway, and could be placed first. None if there is no upper
        bound for their number."""
        known = self._state.rebalance()
        if self._state.head() is not None or (known is not None and known.is_under_way):
            return None
        found = []
        for record in self._state.unsettled():
            kind = self._kind(self._key(record), record)
            if kind is None:
                return None
            updated = record.replicas if record.has_active_update else 0
            found.append((kind, record.pending + record.misplaced + record.lost + updated))
        return found

    def _key(self, record: ServiceRecord) -> tuple[Needs, Placement, str]:
        # A limit of replicas per node counts each service by itself, so such services are not combined.
        place = record.located.where
        return needs_of(record.spec), place, record.name if place.max_replicas_per_node else ""

    def _kind(self, key: tuple[Needs, Placement, str], record: ServiceRecord) -> _EqualServices | None:
        """Find the group of equal services for this one. None if the calculation does not cover all its rules."""
        if key not in self._kinds:
            self._kinds[key] = self._made(key[0], key[1], record)
        return self._kinds[key]

    def _made(self, needs: Needs, place: Placement, record: ServiceRecord) -> _EqualServices | None:
        known = Placement(
            constraints=place.constraints,
            preferences=place.preferences,
            max_replicas_per_node=place.max_replicas_per_node,
            platforms=place.platforms,
            tied_to=place.tied_to,
            taken_over=place.taken_over,
            guarded=place.guarded,
        )
        if needs != Needs(needs.slots, needs.more) or place != known or record.spec.is_job:
            return None
        state = self._state
        held = partial(state.held_by_node, record.name)
        most = places_left(state.volume_table(), record.spec, self._room.fits(needs), held)
        return _EqualServices(needs, most, int(most.sum()))


def _worth(taken: Needs, needed: Needs) -> int:
    """Return the most replicas with the needs `needed` that can lose their room when one replica with the needs `taken`
    is placed."""
    takes = dict(taken.more)
    parts = [(taken.slots, needed.slots), *((takes.get(name, 0), units) for name, units in needed.more)]
    return max(-(-units // each) for units, each in parts)
