"""After the faults have ended, the cluster repairs itself: one leader, equal states, and running replicas."""

from collections.abc import Callable, Mapping
from typing import Any

import numpy as np

from ...node import Node
from ...state.machine import ClusterState
from ...state.queries.waiting_reasons import explain, is_held_up, why_update_waits
from ...state.values.records import ACTIVE_UPDATE_STATES
from ...state.values.task_states import TaskState
from ..inside import Inside
from ..views import ServiceView, View
from .base import Checker


class Converges(Checker):
    """At the end, all faults are removed, and the cluster has a minute to reach its desired state. Time has to pass
    for that, so `Simulation.settle` does the work."""

    name = "converges"
    promise = "once all faults have ended, the cluster reaches its desired state"
    for_live_too = True
    from_outside_too = True


def why_not_converged(view: View, describe: Callable[[str], Mapping[str, Any] | None]) -> str | None:
    """Say why a cluster is not in its desired state, on any clock. Replicas may wait for a node that can take them, but
    for nothing else. `describe` asks the front door about a service."""
    if view.leader is None:
        return "there is no leader"
    # A candidate still names the leader that it no longer hears from.
    lost = ("down", "candidate")
    astray = [node.name for node in view.nodes if node.role in lost or node.leader != view.leader]
    if astray:
        return f"{astray} do not follow {view.leader}"
    for service in view.services:
        if why := _why_service(service) or (service.pending and _why_pending(service.name, describe(service.name))):
            return why
    return None


def _why_service(service: ServiceView) -> str | None:
    if service.running < service.placed:
        return f"{service.name} does not run: {service.running} of {service.placed} placed replicas have started"
    if service.given_up and service.mode in ("replicated", "global"):
        return f"{service.name} does not run: {service.given_up} of {service.replicas} replicas were given up"
    if service.update in ACTIVE_UPDATE_STATES and not service.pending:
        return f"the update of {service.name} is in progress"
    # Replicas that have ended permanently do not run, and a job's replicas beyond `max_concurrent` wait for a turn.
    # A global service keeps its replicas on nodes that are no longer suitable if there is no other.
    if service.mode != "global" and service.placed > max(0, service.replicas - service.completed - service.given_up):
        return f"too many replicas of {service.name}"
    return None


def _why_pending(name: str, detail: Mapping[str, Any] | None) -> str | None:
    if detail is None:
        return f"replicas of {name} are missing"
    is_held_back = "next_attempt_s" in detail or detail.get("depends_on_unmet")
    return f"{name} does not run: {detail.get('reason')}" if is_held_back else None


def why_unsettled(inside: Inside) -> str | None:
    """Say what the actors of a cluster still have to do, or disagree about. This only works on the virtual clock."""
    front = inside.front
    reading = [name for name in inside.names() if inside.member(name) is None]
    if reading:
        return f"{reading} do not take part"
    leading = inside.leading()
    if front is None or len(leading) != 1 or front.leader != leading[0]:
        return f"{leading} lead, the front door follows {front and front.leader}"
    leader = inside.member(leading[0])
    assert leader is not None
    return _why_members(leader, inside) or _why_replicas(leader.state) or _why_tasks(leader.state, inside)


def _why_members(leader: Node, inside: Inside) -> str | None:
    front, state, membership = inside.front, leader.state, leader.raft.membership.names
    assert front is not None
    names = [record.name for record in state.nodes()]
    waiting = front.count_unanswered()
    if sorted(names) != sorted(front._nodes) or waiting or front._cuts:
        return f"nodes {names}, at the front door {list(front._nodes)}, {waiting} commands wait"
    silent = [record.name for record in state.nodes() if record.status != "ready"]
    if silent or membership.learners or len(membership.voters) != inside.count_wanted_voters():
        return f"down: {silent}, members {membership}"
    members = {name: inside.member(name) for name in membership.voters}
    if any(node is None or node.raft.term != leader.raft.term for node in members.values()):
        return f"terms {[(name, node and node.raft.term) for name, node in members.items()]}"
    if any(node is None or node.applied != leader.raft.last_index for node in members.values()):
        applied = [(name, node and node.applied) for name, node in members.items()]
        return f"applied {applied} of {leader.raft.last_index}"
    if len({node.state.digest() for node in members.values() if node is not None}) != 1:
        return "states differ"
    return None


def _why_tasks(state: ClusterState, inside: Inside) -> str | None:
    for record in state.nodes():
        agent = inside.agent(record.name)
        runs = [] if agent is None else sorted(agent._running.tolist())
        ids, is_now, should_be = state.task_states(record.name)
        wanted = ids[should_be == TaskState.RUNNING].tolist()
        if runs != wanted:
            return f"{record.name} runs {runs}, should run {wanted}"
        if np.any((is_now != TaskState.RUNNING) | (should_be != TaskState.RUNNING)):
            return f"tasks of {record.name}: {state.tasks_of(record.name)}"
    return None


def _why_replicas(state: ClusterState) -> str | None:
    """Say why the replicas have not settled. Replicas may only wait for a suitable node, and with a stated reason.
    Updates may only wait for room."""
    if state.pending_calls():
        return f"calls wait: {[call.id for call in state.pending_calls()]}"
    rebalance = state.rebalance()
    if rebalance is not None and rebalance.is_under_way:
        return f"a rebalance is in progress: {rebalance.count('moved')} of {len(rebalance.moves)} moved"
    for service in state.services():
        told = explain(state, service.name)
        if is_held_up(state, service.name):
            return f"{service} waits, although there is room: {told}"
        # A global service keeps its replicas on nodes that no longer satisfy its constraints if there is no other,
        # although none is desired there.
        lost = -service.misplaced if service.spec.is_global else service.lost
        # More replicas of a job may have finished than are desired now, because they ended before the surplus was
        # stopped.
        if service.placed + lost > max(0, service.replicas - service.done) and not service.has_active_update:
            return f"too many of {service}"
        if service.pending and told is None:
            return f"{service} waits without a reason"
        later_ms = state.clock_ms() + 60_000  # The cluster clock in the log does not advance while nothing happens.
        if service.has_active_update and told is None and not why_update_waits(state, service.name, later_ms):
            return f"the update of {service} is in progress"
    return None
