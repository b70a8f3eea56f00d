"""Asks the leader of a simulated cluster what it is still going to do about hosts that are away."""

from typing import Literal

from ..copies.decisions import list_successors
from ..node import Node
from ..scenarios.hosts.group import SimulatedHosts
from ..scenarios.inside import Inside

Pending = Literal["return", "grace period", "election", "restore", "copy"]
CERTAIN: tuple[Pending, ...] = ("return", "grace period")
"""The kinds of waiting that are certain to end, because they have a deadline. The other kinds can get stuck."""


def find_pending(inside: Inside, hosts: SimulatedHosts) -> Pending | None:
    """Return what the cluster is still waiting for, such as an election or a restore, or None. Such a wait can change
    which services answer, even if no replica is starting now."""
    if any(host.is_shutting_down or not (host.has_power or host.is_gone) for host in hosts.hosts):
        return "return"
    reachable = [name for host in hosts.list_reachable() for name in host.home.nodes]
    leader = inside.member(inside.leader) if inside.leader is not None and inside.leader in reachable else None
    if leader is None or leader.loop is None:
        return "election"
    table = leader.state.node_table()
    if any(node.name not in reachable and leader.state.tasks_on(node.name) for node in table.among(table.ready)):
        return "grace period" if 2 * len(reachable) > len(hosts.hosts) else "election"
    if leader.loop.controllers.nodes.awaited:
        return "grace period"
    if _awaits_restore(leader):
        return "restore"
    return "copy" if _awaits_copy(leader) else None


def _awaits_restore(leader: Node) -> bool:
    state = leader.state
    records, table = state.volumes.backups(), state.node_table()
    for backup in state.volumes.backed_up():
        record, engines = records.get(backup.volume), state.volume_table().engines_with(backup.volume)
        if record is None or record.job is not None or record.awaits_restore:
            return True
        is_away = bool(engines) and not any(map(table.is_reachable, engines))
        if is_away and backup.settings.restore_after_s is not None and state.volumes.target_after_loss(backup.volume):
            return True
    return False


def _awaits_copy(leader: Node) -> bool:
    """Check whether a stack is about to continue with a copy, or its first copy is not complete."""
    assert leader.loop is not None
    table = leader.state.node_table()
    for pool in leader.state.volume_table().pools.values():
        facts = leader.loop.controllers.copies.collect_facts(pool)
        is_leaving = pool.source is not None and not table.count(table.using(pool.source) & table.open)
        successors = list_successors(facts)
        is_first = not successors and pool.takeover is None and table.count(table.ready) == len(table.present()) > 2
        is_changing = pool.successor is not None or pool.handover is not None or bool(pool.converting)
        if is_changing or is_first or (is_leaving and successors):
            return True
    return False
