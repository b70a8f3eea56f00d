"""Keeps plans from revealing stored credentials, or from confirming a guess."""

from __future__ import annotations

from collections.abc import Mapping

from msgspec.structs import replace

from ...state.services.commands import check_stays_hidden
from ...state.specs.credentials import HIDDEN, replaced
from ...state.specs.service import ServiceSpec
from ...state.specs.texts import with_texts
from ...state.values.records import Outcome, Refused, ServiceRecord
from .plan_requests import PlanRequest, ServicePlanRequest, StackPlanRequest

_NOT_COMPARED = "credentials", "credentials count as changed: this token may not compare them with the stored ones"


def exposure_by(plan_request: PlanRequest, stored: Mapping[str, ServiceRecord]) -> Outcome | None:
    """Return a refusal if the plan would reveal a stored credential. This check is needed because older rules do not
    refuse the change itself."""
    specs: tuple[tuple[str, ServiceSpec], ...] = ()
    if isinstance(plan_request, ServicePlanRequest):
        specs = ((plan_request.name, plan_request.spec),)
    elif isinstance(plan_request, StackPlanRequest):
        specs = plan_request.services
    try:
        for name, spec in specs:
            check_stays_hidden(name, spec, stored[name].spec if name in stored else None)
    except Refused as refusal:
        return refusal.outcome
    return None


def with_other_credentials(plan_request: PlanRequest, mark: str) -> PlanRequest:
    """The request with `mark` in each credential that it contains, so that none equals a stored one. The mark is
    random, and consists of 16 letters and digits."""
    if isinstance(plan_request, ServicePlanRequest):
        return replace(plan_request, spec=_marked(plan_request.spec, mark))
    if isinstance(plan_request, StackPlanRequest):
        services = tuple([(name, _marked(spec, mark)) for name, spec in plan_request.services])
        if services != plan_request.services:
            return replace(plan_request, services=services, ignored=(*plan_request.ignored, _NOT_COMPARED))
    return plan_request


def _marked(spec: ServiceSpec, mark: str) -> ServiceSpec:
    def marked(credential: str) -> str:
        if HIDDEN in credential:
            return credential if credential == HIDDEN else mark + credential
        return credential[:-1] + mark + credential[-1:]  # The last character may be a quote.

    secrets = [file if file.is_redacted else replace(file, content=mark) for file in spec.secrets]
    return with_texts(replace(spec, secrets=tuple(secrets)), lambda text: replaced(text.value, text.places, marked))
