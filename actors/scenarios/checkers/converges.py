"""After the faults have ended, the cluster repairs itself: one leader, equal states, and running replicas."""

from __future__ import annotations

import numpy as np

from ...causes.delays import Restarting, WaitsForServices
from ...node import Node
from ...state.machine import ClusterState
from ...state.queries.waiting_reasons import explain, is_held_up, why_update_waits
from ...state.values.records import ServiceRecord
from ...state.values.task_states import TaskState
from ..inside import Inside
from ..views import View
from .base import Checker


class Converges(Checker):
    """At the end, all faults are removed, and the cluster has a minute to reach its desired state."""

    name = "converges"
    promise = "once all faults have ended, the cluster reaches its desired state"

    def ended(self) -> None:
        why = why_unsettled(self.inside)
        self.demand(why is None, f"the cluster has not converged a minute after all faults ended: {why}")

    def gone(self) -> None:
        """No more changes will follow."""


def why_unsettled_from_outside(view: View) -> str | None:
    """Like `why_unsettled`, as far as the answers of the front door show it."""
    if view.leader is None:
        return "there is no leader"
    # A candidate still names the leader that it no longer hears from.
    lost = ("down", "candidate")
    astray = [node.name for node in view.nodes if node.role in lost or node.leader != view.leader]
    if astray:
        return f"{astray} do not follow {view.leader}"
    short = [service.name for service in view.services if service.pending]
    if short:
        return f"replicas are missing: {short}"
    idle = [one.name for one in view.services if one.running < one.placed or (one.given_up and _is_lasting(one.mode))]
    if idle:
        return f"replicas do not run: {idle}"
    # Replicas that have ended permanently do not run, and those of a job beyond `max_concurrent` wait for their turn.
    many = [one.name for one in view.services if one.placed > max(0, one.replicas - one.completed - one.given_up)]
    return f"too many replicas of {many}" if many else None


def _is_lasting(mode: str) -> bool:
    """Check whether replicas are meant to keep running."""
    return mode in ("replicated", "global")


def why_unsettled(inside: Inside, *, allows_failures: bool = False) -> str | None:
    """Why a cluster has not reached its desired state yet. None if it has. `allows_failures`: it is enough that the
    cluster has nothing left to do for services that cannot run."""
    front = inside.front
    reading = [name for name in inside.names() if inside.member(name) is None]
    if reading:
        return f"{reading} do not take part"
    leading = inside.leading()
    if front is None or len(leading) != 1 or front.leader != leading[0]:
        return f"{leading} lead, the front door follows {front and front.leader}"
    leader = inside.member(leading[0])
    assert leader is not None
    why = _why_members(leader, inside) or _why_replicas(leader.state) or _why_tasks(leader.state, inside)
    if why or allows_failures:
        return why
    failures = ((service.name, _find_failure(leader.state, service)) for service in leader.state.services())
    return next((f"{name} does not run: {failure}" for name, failure in failures if failure), None)


def _why_members(leader: Node, inside: Inside) -> str | None:
    front, state, membership = inside.front, leader.state, leader.raft.membership.names
    assert front is not None
    names = [record.name for record in state.nodes()]
    if sorted(names) != sorted(front._nodes) or front._sender.waiting or front._cuts:
        return f"nodes {names}, at the front door {list(front._nodes)}, {len(front._sender.waiting)} commands wait"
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
    """Replicas only wait for a suitable node, with a reason, and updates only for room."""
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
        is_updating = service.update is not None and service.update.is_active
        # More replicas of a job may have finished than are desired now, because they ended before the surplus was
        # stopped.
        if service.placed + lost > max(0, service.replicas - service.done) and not is_updating:
            return f"too many of {service}"
        if service.pending and told is None:
            return f"{service} waits without a reason"
        later_ms = state.clock_ms() + 60_000  # The cluster clock in the log does not advance while nothing happens.
        if is_updating and told is None and not why_update_waits(state, service.name, later_ms):
            return f"the update of {service} is in progress"
    return None


def _find_failure(state: ClusterState, service: ServiceRecord) -> str:
    """Say why replicas that should keep running do not, unless they only lack a suitable node."""
    if not _is_lasting(service.spec.mode):
        return ""
    if service.done > service.completed:
        return f"{service.done - service.completed} of {service.replicas} replicas were given up"
    held_back = state.why_held_back(service.name) if service.pending else None
    return str(held_back) if isinstance(held_back, Restarting | WaitsForServices) else ""
