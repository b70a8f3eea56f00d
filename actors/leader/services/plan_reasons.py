"""Says in words what a plan does to a service, and why. Pure."""

from __future__ import annotations

from ...problems.words import counted
from ...state.machine import ClusterState
from ...state.values.commands import ServicePlan
from ...state.values.number_runs import PLAN, REPORT, as_lists

MAX_NAMED_NODES = 3


def describe_plan(state: ClusterState, plan: ServicePlan) -> str:
    """Describe a plan as a verb phrase: `start 2 replicas of web on node_1, node_2, and stop 1`."""
    starts = as_lists(plan.starts, 3, PLAN)
    stopped = sum(count for _, count in (*as_lists(plan.stops, 2, PLAN), *as_lists(plan.retires, 2, REPORT)))
    if not starts:
        return f"stop {counted(stopped, 'replica')} of {plan.service}"
    nodes = sorted({node for _, _, node in starts})
    where = counted(len(nodes), "node") if len(nodes) > MAX_NAMED_NODES else ", ".join(state.node_table().names(nodes))
    action = f"start {counted(sum(count for _, count, _ in starts), 'replica')} of {plan.service} on {where}"
    return f"{action}, and stop {stopped:,}" if stopped else action


def explain_plan(state: ClusterState, plan: ServicePlan) -> str:
    """List how the service differs from its desired state, before the plan is applied."""
    service = state.service_table().find(plan.service)
    assert service is not None, "plans are made from this state"
    if plan.preempted_by:
        return f"{plan.preempted_by} has a higher priority and needs the room"
    reasons = []
    if service.lost:
        reasons.append(f"it has {counted(service.lost, 'replica')} on nodes that are down")
    if service.misplaced:
        reasons.append(f"{counted(service.misplaced, 'replica')} must move to other nodes")
    if service.update is not None and service.update.is_active:
        reasons.append("it is being updated" if service.update.state == "updating" else "it is being rolled back")
    if service.held > service.done and plan.starts:
        reasons.append(f"{counted(service.held - service.done, 'replica')} ended")
    if not reasons and service.placed != service.replicas:
        reasons.append(f"it should have {counted(service.replicas, 'replica')}, and has {service.placed:,}")
    return "; ".join(reasons) or "some of its replicas are being replaced"
