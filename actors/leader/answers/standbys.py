"""What the leader adds to its answers about databases with standbys."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from ...problems.standbys import standby_problems
from ...responses import MemberView, ProblemView, StandbysView
from ...standbys.view import Condition, Member, condition_of
from ...state.machine import ClusterState
from ...state.queries.standbys import placed_database
from ..loop import ControlLoop


def condition(state: ClusterState, loop: ControlLoop | None, service: str) -> Condition | None:
    """None if the service has no standbys, or the leader has yet to look at it."""
    watch = None if loop is None else loop.standbys.watches.get(service)
    if loop is None or watch is None or service not in state.node_table().databases:
        return None
    return condition_of(state, watch, loop.standbys.now_ms(), loop.grace.silent)


def standbys_view(state: ClusterState, loop: ControlLoop | None, service: str) -> StandbysView | None:
    found = condition(state, loop, service)
    if found is None:
        return None
    return {
        "primary": None if found.primary is None else found.primary.node,
        "members": [_member_view(one) for one in found.members],
        "survives_failure": found.is_complete,
    }


def show_standbys(services: list[dict[str, Any]], state: ClusterState, loop: ControlLoop) -> None:
    """Add them to the services in the stats of a cluster."""
    for view in services if loop.standbys.watches else ():
        if (standbys := standbys_view(state, loop, view["name"])) is not None:
            view["standbys"] = standbys


def _member_view(member: Member) -> MemberView:
    return {
        "slot": member.slot,
        "node": member.node,
        "task": member.task,
        "role": "primary" if member.is_primary else "standby",
        "state": member.activity,
        "lag_bytes": member.lag_bytes,
    }


def database_problems(state: ClusterState, loop: ControlLoop | None) -> Iterator[ProblemView]:
    table = state.node_table()
    for name in table.databases:
        record, found = state.service(name), condition(state, loop, name)
        if record is not None and found is not None and placed_database(table, name) is not None:
            yield from standby_problems(found, has_clients=bool(record.spec.ports))
