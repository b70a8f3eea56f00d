"""Keeps plans from confirming a guess of a stored credential."""

from __future__ import annotations

from msgspec.structs import replace

from ...state.specs.credentials import HIDDEN, replaced
from ...state.specs.service import ServiceSpec
from ...state.specs.texts import with_texts
from .plan_requests import PlanRequest, ServicePlanRequest, StackPlanRequest

_NOT_COMPARED = "credentials", "credentials count as changed: this token may not compare them with the stored ones"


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
