"""What the leader adds to its answers about databases with standbys."""

from collections.abc import Iterator
from typing import Any

from ...problems.standbys import standby_problems, upgrade_problem
from ...responses import DrainedMember, MemberView, ProblemView, StandbysView, UpgradeView
from ...standbys.leaving import next_to_move
from ...standbys.sentences import why_drain_waits
from ...standbys.view import Condition, Member, condition_of
from ...state.machine import ClusterState
from ...state.queries.standbys import placed_database
from ...state.values.major_upgrades import Upgrade
from ..loop import ControlLoop


def database_condition(state: ClusterState, loop: ControlLoop | None, service: str) -> Condition | None:
    """Return the condition of a database, or None if it has no standbys or the leader has not examined it yet."""
    watch = None if loop is None else loop.controllers.standbys.watches.get(service)
    if loop is None or watch is None or service not in state.database_table():
        return None
    now_ms = loop.term.now_ms()
    return condition_of(state, watch, now_ms, loop.term.shown_ms(), loop.controllers.nodes.silent)


def database_conditions(state: ClusterState, loop: ControlLoop | None) -> dict[str, Condition]:
    """Return the conditions of all databases that should run, by service."""
    found = filter(None, [database_condition(state, loop, name) for name in state.database_table()])
    return {database.service: database for database in found if database.members[0].activity != "stopped"}


def standbys_view(state: ClusterState, loop: ControlLoop | None, service: str) -> StandbysView | None:
    found = database_condition(state, loop, service)
    return None if found is None else _database_view(found)


def standbys_views(state: ClusterState, loop: ControlLoop | None) -> dict[str, StandbysView]:
    """Describe the databases that should run, for monitoring. Databases that a new leader has not heard from yet are
    left out."""
    databases = database_conditions(state, loop)
    return {name: _database_view(database) for name, database in databases.items() if database.is_known}


def _database_view(database: Condition) -> StandbysView:
    return {
        "primary": None if database.primary is None else database.primary.node,
        "members": [_member_view(member) for member in database.members],
        "survives_failure": database.is_complete,
    }


def show_standbys(services: list[dict[str, Any]], state: ClusterState, loop: ControlLoop) -> None:
    """Add standbys to the services in the stats of a cluster."""
    if not loop.controllers.standbys.watches:
        return
    for view in services:
        if (standbys := standbys_view(state, loop, view["name"])) is not None:
            view["standbys"] = standbys


def upgrade_view(upgrade: Upgrade) -> UpgradeView:
    switch = upgrade.switch
    return {
        "phase": upgrade.phase,
        "image": upgrade.target.image,
        "volume": upgrade.target.volume,
        "reason": upgrade.reason or None,
        "former_volume": None if switch is None else switch.former.volume,
        "switched_ms": None if switch is None else switch.at_ms,
        "edits": None if switch is None else switch.describe_edits(),
    }


def _member_view(member: Member) -> MemberView:
    return {
        "slot": member.slot,
        "node": member.node,
        "task": member.task,
        "role": "primary" if member.is_primary else "standby",
        "state": member.activity,
        "lag_bytes": member.lag_bytes,
        "error": member.error or None,
    }


def database_problems(state: ClusterState, loop: ControlLoop | None) -> Iterator[ProblemView]:
    upgrades = state.upgrade_table().active()
    yield from map(upgrade_problem, upgrades)
    explained = [upgrade.successor for upgrade in upgrades]
    for name, found in database_conditions(state, loop).items():
        if name not in explained and placed_database(state.volume_table(), name) is not None:
            yield from standby_problems(found, has_clients=bool(state.service_table().known(name).spec.ports))


def drained_members(state: ClusterState, loop: ControlLoop | None, node: str) -> list[DrainedMember]:
    """List the members on a draining node that do not simply continue on another node of its host."""
    table, staying = state.node_table(), state.volumes.staying_on(node)
    drained = [record.name for record in table.among(table.draining)]
    found: list[DrainedMember] = []
    for name, database in database_conditions(state, loop).items():
        if name not in staying:
            continue
        for member in database.on([node]):
            waiting = why_drain_waits(database, node, drained)
            if not waiting and next_to_move(state, state.database_table()[name]) == member.slot - 1:
                waiting = f"the standby of {name} is moving to another host"
            found.append({"service": name, "role": _member_view(member)["role"], "waiting": waiting})
    return found
