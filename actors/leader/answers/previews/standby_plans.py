"""Corrects previews for databases with standbys. A forecast only knows replicas: it neither elects a primary, nor sees
that a database continues without one of its members."""

from collections.abc import Mapping

from msgspec.structs import replace

from ....scheduling.preview.effects import Planned, ServicePlanned
from ....scheduling.preview.plan_requests import DrainPlanRequest, LossPlanRequest, PlanRequest
from ....scheduling.preview.survival import Survival
from ....standbys.sentences import after_drain, after_loss
from ....standbys.view import Condition


def plan_with_standbys(planned: Planned, request: PlanRequest, databases: Mapping[str, Condition]) -> Planned:
    """Correct the plan for these databases, which are described as they were before the change."""
    services = [_correct_service(service, request, databases.get(service.name)) for service in planned.services]
    return replace(planned, services=tuple(services))


def _correct_service(service: ServicePlanned, request: PlanRequest, database: Condition | None) -> ServicePlanned:
    if database is None:
        return service
    if isinstance(request, DrainPlanRequest) and not service.moves:
        return replace(service, reason="; ".join(filter(None, (after_drain(database, request.nodes), service.reason))))
    if not isinstance(request, LossPlanRequest) or service.waits <= service.waited:
        return service
    waits = service.waited if database.survives(request.nodes) else service.waits
    reason = after_loss(database, request.nodes)
    return replace(service, waits=waits, reason=reason, summary=reason, failed_filters=())


def survival_with_standbys(survival: Survival, databases: Mapping[str, Condition]) -> Survival:
    """Correct the report: the loss of a member only counts if its database would stop."""
    losses = []
    for loss in survival.losses:
        continuing = [name for name, database in databases.items() if database.survives([loss.node])]
        if services := tuple([(name, waits) for name, waits in loss.services if name not in continuing]):
            losses.append(replace(loss, services=services, waits=sum(waits for _, waits in services)))
    return replace(survival, losses=tuple(losses), survivable=survival.survivable + len(survival.losses) - len(losses))
