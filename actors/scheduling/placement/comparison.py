"""Shows users how affinities and the profile rank the nodes for the next replica of a service."""

from functools import partial

import msgspec

from ...state.machine import ClusterState
from ...state.tables.node_filters import places_left
from ...state.values.needs import needs_of
from .measured_usage import Measured
from .service_placer import Scores, ServicePlacer, is_plain

COMPARED, COMPARED_AMONG = 50, 1_000
"""How many nodes are listed with their scores, and the largest cluster for which this is done. Scoring more nodes would
take too long."""


class Compared(msgspec.Struct, frozen=True, kw_only=True):
    """A node's rank for the next replica. Nodes are ordered by the weights of affinities, then by the score of the
    profile; the profile `spread` has no score. Higher is better."""

    node: str
    affinity: int
    score: int | None


def compare(
    state: ClusterState, service: str, limit: int = COMPARED, measured: Measured | None = None
) -> tuple[Compared, ...]:
    """The nodes with room for another replica, best first, if affinities or a profile rank them.

    measured: the leader's measurements, for the profile `usage`.
    """
    record = state.service(service)
    if record is None or record.spec.is_global or is_plain(record.spec) or len(state.nodes()) > COMPARED_AMONG:
        return ()
    room, held = state.room(), partial(state.held_by_node, service)
    most = places_left(state.volume_table(), record.located, room.fits(needs_of(record.spec)), held)
    found = ServicePlacer(state, room, Scores(measured)).scores(record.spec, most)
    order = sorted(found, key=lambda node: (-found[node][1], -(found[node][0] or 0), node))
    names = state.node_table().names(order[:limit])
    return tuple(
        [
            Compared(node=name, affinity=found[node][1], score=found[node][0])
            for name, node in zip(names, order, strict=False)
        ]
    )
