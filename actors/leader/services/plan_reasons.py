"""Describes what a plan does to a service, and why. Pure."""

from collections.abc import Iterable

from ...problems.words import counted, some
from ...scheduling import reasons
from ...state.machine import ClusterState
from ...state.values.commands import ServicePlan
from ...state.values.number_runs import PLAN, REPORT, as_lists

MAX_NAMED_NODES = 3
MAX_CONSTRAINT_LENGTH = 200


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


def describe_reasons(of_plan: Iterable[reasons.Reason]) -> str:
    """Say why the scheduler changes a service. The text refers to the service as "it"."""
    return "; ".join(map(_describe_reason, of_plan))


def _describe_reason(reason: reasons.Reason) -> str:
    match reason:
        case reasons.WrongCount(wanted, present):
            return f"it should have {counted(wanted, 'replica')}, and has {present:,}"
        case reasons.Updating(is_rollback):
            return "it is being rolled back" if is_rollback else "it is being updated"
        case reasons.ReplicasEnded(count):
            return f"{counted(count, 'replica')} ended"
        case reasons.Displaced(by):
            return f"{by} has a higher priority and needs the room"
        case reasons.Displacing(services):
            return f"it takes the room of {some(services, 'service') or 'others'} because of its higher priority"
        case _:
            assert isinstance(reason, reasons.OfNodes), "every reason has a sentence"
            return _describe_nodes(reason)


def _describe_nodes(reason: reasons.OfNodes) -> str:
    nodes = some(reason.nodes)
    are, do = ("is", "does") if len(reason.nodes) == 1 else ("are", "do")
    match reason:
        case reasons.NodesDown():
            return f"{nodes} {are} down"
        case reasons.NodesDrained():
            return f"{nodes} {are} being drained"
        case reasons.ConstraintNotMet(constraint=constraint):
            return f"{nodes} {do} not satisfy the constraint {constraint[:MAX_CONSTRAINT_LENGTH]}"
        case reasons.TiedElsewhere(tied_to=tied_to):
            return f"it is tied to {some(tied_to)}, not to {nodes}"
        case reasons.WrongPlatform():
            return f"{nodes} {do} not have its platform"
        case reasons.WrongRuntime():
            return f"{nodes} {do} not offer its runtime"
        case reasons.WrongGpuModel():
            return f"{nodes} {do} not have its GPU model"
        case _:
            assert isinstance(reason, reasons.MissedUpdate), "every reason has a sentence"
            return f"{nodes} missed its last update"
