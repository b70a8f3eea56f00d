"""Predicts the effect of a change: what it would start, stop, move and leave waiting, for each service."""

from collections import Counter
from collections.abc import Generator, Iterator
from typing import Any, Literal

import msgspec

from ...state.machine import ClusterState
from ...state.queries.waiting_reasons import explain
from ...state.services.kept_images import names_other_image
from ...state.specs.redaction import redacted
from ...state.specs.replacements import Replacement
from ...state.specs.service import LOADS, TEMPLATE, ServiceSpec, is_same_template
from ...state.values.records import Outcome, ServiceRecord
from ..placement.measured_usage import Measured
from .copies import HANDOVER, TAKEOVER, Heirs, hand_over_pools, take_over_pools
from .forecast import Forecast, ForecastStep, Tally
from .plan_requests import (
    CallPlanRequest,
    LossPlanRequest,
    PlanRequest,
    ServicePlanRequest,
    StackPlanRequest,
    commands_of,
)

SHOWN = 100
"""The maximum number of nodes with individual reasons for each waiting service. The totals cover all nodes."""
ImageChange = Literal["", "changes", "may-change"]


class FieldChange(msgspec.Struct, frozen=True, kw_only=True):
    """The old and the new value of a field such as `placement.constraints`, or None if it is not set. If both look the
    same, the part that changes is hidden. `replaces` says whether the change replaces running replicas."""

    field: str
    before: Any
    after: Any
    replaces: bool


class ServicePlanned(msgspec.Struct, frozen=True, kw_only=True):
    """The effect on one service. before, after: None if it does not exist at that time.

    starts, stops: replicas that are added or removed. moves: replicas that start on another node because theirs is no
    longer available or suitable. replaces: replicas that get a different template. keeps: unaffected replicas. waits,
    waited: replicas without a node at the end, and at the beginning. nodes: (name, starts, stops) of each affected
    node, in the order in which they joined. preempted_by: (service, count) pairs, which say how many replicas stop or
    move to make room for each other service. reason, summary, failed_filters: why replicas wait: as a sentence, as
    counts of nodes, and node by node. If none waits, `reason` is why replicas do not leave their nodes. interruption:
    why an update would stop all its running replicas before a new one runs, if it would.
    """

    name: str
    before: ServiceRecord | None
    after: ServiceRecord | None
    changes: tuple[FieldChange, ...] = ()
    starts: int = 0
    stops: int = 0
    moves: int = 0
    replaces: int = 0
    keeps: int = 0
    waits: int = 0
    waited: int = 0
    nodes: tuple[tuple[str, int, int], ...] = ()
    preempted_by: tuple[tuple[str, int], ...] = ()
    reason: str = ""
    summary: str = ""
    failed_filters: tuple[tuple[str, str], ...] = ()
    interruption: str = ""
    image: ImageChange = ""
    replacement: Replacement | None = None


class Planned(msgspec.Struct, frozen=True, kw_only=True):
    """The whole plan, for the state at log index `made_at`. refusal: the error of the state machine if it would
    reject the change.

    is_complete: whether the steps cover everything until no more changes would follow.
    """

    made_at: int
    refusal: Outcome | None = None
    services: tuple[ServicePlanned, ...] = ()
    steps: tuple[ForecastStep, ...] = ()
    is_complete: bool = True


Slices = Generator[None, None, Planned]


def plan_slices(
    copy: ClusterState,
    plan_request: PlanRequest,
    term: int,
    now_ms: int,
    measured: Measured | None = None,
    heirs: Heirs | None = None,
) -> Slices:
    """Compute the plan for a request in steps. Yields after a few milliseconds of work.

    copy: a fork of the replicated state, which this may change. now_ms: the time on the cluster clock. measured: the
    leader's measurements, for services that are placed by them.
    """
    made_at = copy.applied_index
    before = {record.name: record for record in copy.services()}
    lost = _lost(copy, plan_request)
    yield
    forecast = Forecast(copy, term, now_ms, measured)
    fault = copy.fault_of_call(plan_request.services) if isinstance(plan_request, CallPlanRequest) else ""
    if fault:
        return Planned(made_at=made_at, refusal=Outcome(ok=False, code="failed", reason=fault))
    for command in commands_of(plan_request, term):
        outcome = forecast.do(command)
        if not outcome.ok:
            return Planned(made_at=made_at, refusal=outcome)
        yield
    with_copies = dict.fromkeys(take_over_pools(forecast, heirs or {}, term), TAKEOVER)
    with_copies |= dict.fromkeys(hand_over_pools(forecast, heirs or {}, term), HANDOVER)
    yield from forecast.settle()
    yield
    after = {record.name: record for record in copy.services()}
    yield
    services = []
    for name in _concerned(plan_request, before, after, forecast, lost):
        tally = forecast.tallies.get(name) or Tally()
        service = _service(copy, before.get(name), after.get(name), tally, lost.get(name, Counter()))
        service = msgspec.structs.replace(service, image=_foresee_image(service, plan_request))
        continues = name in with_copies and not service.reason
        services.append(msgspec.structs.replace(service, reason=with_copies[name]) if continues else service)
        yield
    return Planned(
        made_at=made_at,
        services=tuple(services),
        steps=tuple(forecast.steps),
        is_complete=forecast.is_complete,
    )


def _lost(state: ClusterState, plan_request: PlanRequest) -> dict[str, Counter[int]]:
    """The replicas, by service and node, that would be lost with the nodes in a plan request."""
    found: dict[str, Counter[int]] = {}
    if not isinstance(plan_request, LossPlanRequest):
        return found
    for node in plan_request.nodes:
        record = state.node(node)
        if record is None or record.status != "ready":
            continue
        for service, replicas in state.replicas_on(node).items():
            found.setdefault(service, Counter())[record.number] = replicas
    return found


def _concerned(
    plan_request: PlanRequest,
    before: dict[str, ServiceRecord],
    after: dict[str, ServiceRecord],
    forecast: Forecast,
    lost: dict[str, Counter[int]],
) -> Iterator[str]:
    """Yield the names of the affected services: first those in the request, then, in order, every service with a
    replica that starts, stops, is lost or begins to wait."""
    named: tuple[str, ...] = ()
    match plan_request:
        case ServicePlanRequest(name=name):
            named = (name,)
        case StackPlanRequest(services=specs):
            named = tuple([name for name, _ in specs])
    yield from named
    for name in {**before, **after}:
        old, other = before.get(name), after.get(name)
        is_touched = name in forecast.tallies or name in lost
        is_changed = (
            old is None
            or other is None
            or (old.version, old.pending, old.misplaced) != (other.version, other.pending, other.misplaced)
        )
        if name not in named and (is_touched or is_changed):
            yield name


def _service(
    state: ClusterState,
    before: ServiceRecord | None,
    after: ServiceRecord | None,
    tally: Tally,
    lost: Counter[int],
) -> ServicePlanned:
    known = after or before
    assert known is not None
    # A lost replica counts as lost even if another one takes its place. The others stay where they were.
    stopped = tally.stops | lost
    starts, stops = tally.starts.total(), stopped.total()
    both = min(starts, stops)
    is_updated = before is not None and after is not None and before.template != after.template
    records, concerned = state.node_table().records, sorted({*tally.starts, *stopped})
    stays = state.why_not_running(known.name) if after is not None and after.misplaced else ""
    why = explain(state, known.name, SHOWN)
    stored = state.service_table().find(known.name)
    replacement = None if stored is None else state.replacement_of(stored)
    interruption = ""
    if replacement and is_updated and both and tally.is_interrupted and not known.spec.is_job:  # Jobs serve nobody.
        interruption = replacement.why_stops_first or "there is no room for an additional replica"
    return ServicePlanned(
        name=known.name,
        before=before,
        after=after,
        changes=_changes(before, after),
        starts=starts - both,
        stops=stops - both,
        moves=0 if is_updated else both,
        replaces=both if is_updated else 0,
        keeps=max(0, (0 if before is None else before.placed) - stops),
        waits=0 if after is None else after.pending,
        waited=0 if before is None else before.pending,
        nodes=tuple([(records[node].name, tally.starts[node], stopped[node]) for node in concerned]),
        preempted_by=tuple(tally.preempted.items()),
        reason=stays if why is None else why.pending.reason,
        summary="" if why is None else why.summary,
        failed_filters=() if why is None else why.nodes,
        replacement=replacement,
        interruption=interruption,
    )


def _foresee_image(service: ServicePlanned, request: PlanRequest) -> ImageChange:
    if service.before is None or service.after is None or not service.after.spec.image:
        return ""
    is_deployed = isinstance(request, StackPlanRequest) and any(name == service.name for name, _ in request.services)
    if names_other_image(service.before.spec, service.after.spec, is_deployment=is_deployed):
        return "changes"
    return "may-change" if is_deployed and "sha256:" not in service.after.spec.image else ""


def _changes(before: ServiceRecord | None, after: ServiceRecord | None) -> tuple[FieldChange, ...]:
    if before is None or after is None or before.version == after.version:
        return ()
    old, other = dict(_flat(before.spec)), dict(_flat(after.spec))
    is_replaced = not is_same_template(before.spec, after.spec)
    shown, shown_after = dict(_flat(_brief(before.spec))), dict(_flat(_brief(after.spec)))
    return tuple(
        [
            FieldChange(
                field=field,
                before=shown.get(field),
                after=shown_after.get(field),
                replaces=is_replaced and field.split(".")[0] in TEMPLATE and not field.startswith(LOADS),
            )
            for field in {**old, **other}
            if old.get(field) != other.get(field)
        ]
    )


def _brief(spec: ServiceSpec) -> ServiceSpec:
    """The spec without credentials, and without the contents of files, which can be long."""
    configs = [msgspec.structs.replace(config, content="", is_base64=False) for config in spec.configs]
    return msgspec.structs.replace(redacted(spec), configs=tuple(configs))


def _flat(value: Any, path: str = "") -> Iterator[tuple[str, Any]]:
    """(path, value) of all fields, including defaults. A list is a single value, except for secrets and configs."""
    if path in ("secrets", "configs"):
        yield from [(f"{path}.{file.target}", msgspec.to_builtins(file)) for file in value]
        return
    if isinstance(value, msgspec.Struct):
        value = msgspec.structs.asdict(value)
    if isinstance(value, dict):
        for name, item in value.items():
            yield from _flat(item, f"{path}.{name}" if path else name)
    else:
        yield path, msgspec.to_builtins(value)
