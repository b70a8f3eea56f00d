"""Requests to predict the effect of a change, and the commands that would make it."""

from collections.abc import Iterator

import msgspec

from ...state.specs.service import ServiceSpec
from ...state.values import commands as c

CALL_ID = "planned"
"""Replaces the ID that a service call would get. Real IDs never consist only of letters."""


class _PlanRequest(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The base class of all plan requests, which are immutable."""


class ServicePlanRequest(_PlanRequest, frozen=True, kw_only=True, gc=False, tag="service"):
    """Create a service or replace its spec. The other fields are as in the command PutService."""

    name: str
    spec: ServiceSpec
    version: int | None = None
    scales: bool = False
    keeps_replicas: bool = False


class StackPlanRequest(_PlanRequest, frozen=True, kw_only=True, gc=False, tag="stack"):
    """Deploy a stack, with the fields of the command PutStack. ignored: (path, reason) of the parts of its document
    that have no effect."""

    name: str
    services: tuple[tuple[str, ServiceSpec], ...]
    version: int | None = None
    ignored: tuple[tuple[str, str], ...] = ()
    keeps_replicas: tuple[str, ...] = ()
    stacks: tuple[str, ...] | None = None
    """The stacks that the caller may change, as in the command Authored."""
    keeps: tuple[str, ...] = ()
    like_compose: bool | None = None
    mounted_ranges: tuple[tuple[str, str, str], ...] = ()
    """The value of `Findings.ranges`, for finding the dangers of the deployment."""
    defaults: tuple[tuple[str, str], ...] = ()
    """The value of `Findings.defaults`, for finding the dangers of the deployment."""
    keeps_stops: bool = False
    outdated: tuple[str, ...] | None = None
    """The value of `Findings.outdated`, for deciding when omitted services stop."""


class CallPlanRequest(_PlanRequest, frozen=True, kw_only=True, gc=False, tag="call"):
    """Execute a service call."""

    services: tuple[c.ServiceRequest, ...]
    derived: tuple[str, ...] = ()


class DrainPlanRequest(_PlanRequest, frozen=True, kw_only=True, gc=False, tag="drain"):
    """Drain nodes. `parallel` and `deadline_s` are as in the command UpdateNode."""

    nodes: tuple[str, ...]
    parallel: int = 0
    deadline_s: float | None = None


class LossPlanRequest(_PlanRequest, frozen=True, kw_only=True, gc=False, tag="loss"):
    """Lose these nodes at the same time."""

    nodes: tuple[str, ...]


class SurvivalPlanRequest(_PlanRequest, frozen=True, kw_only=True, gc=False, tag="survival"):
    """Lose each node separately, and find out which losses would not increase the number of waiting replicas."""


PlanRequest = (
    ServicePlanRequest | StackPlanRequest | CallPlanRequest | DrainPlanRequest | LossPlanRequest | SurvivalPlanRequest
)


def commands_of(plan_request: PlanRequest, term: int) -> Iterator[c.Command]:
    """The commands that would be in the log."""
    match plan_request:
        case ServicePlanRequest(name=name, spec=spec, version=version):
            yield c.PutService(
                name=name,
                spec=spec,
                version=version,
                scales=plan_request.scales,
                keeps_replicas=plan_request.keeps_replicas,
            )
        case StackPlanRequest(name=name, services=specs, version=version):
            put = c.PutStack(
                name=name,
                services=specs,
                version=version,
                keeps_replicas=plan_request.keeps_replicas,
                keeps=plan_request.keeps,
                like_compose=plan_request.like_compose,
                keeps_stops=plan_request.keeps_stops,
            )
            stacks = plan_request.stacks
            yield put if stacks is None else c.Authored(author="", command=put, stacks=stacks)
        case CallPlanRequest(services=services, derived=derived):
            yield c.SubmitCall(call=c.ServiceCall(id=CALL_ID, services=services), derived=derived)
        case DrainPlanRequest():
            for node in plan_request.nodes:
                yield c.UpdateNode(
                    name=node,
                    availability="drain",
                    drain_parallel=plan_request.parallel,
                    drain_deadline_s=plan_request.deadline_s,
                )
        case LossPlanRequest():
            for node in plan_request.nodes:
                yield c.SetNodeStatus(name=node, status="down", term=term)
