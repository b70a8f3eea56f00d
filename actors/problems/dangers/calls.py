"""Lists the dangers of service calls, which can scale existing services."""

from collections.abc import Iterable

from msgspec.structs import replace

from ...responses import Danger
from ...scheduling.preview.plan_requests import ServicePlanRequest
from ...state.machine import ClusterState
from ...state.values.commands import ServiceRequest
from ...state.values.records import CallRecord
from ..second_writers import list_second_writers
from .comparison import list_dangers
from .proposals import propose_service


def list_call_dangers(state: ClusterState, requests: Iterable[ServiceRequest]) -> list[Danger]:
    """List the dangers of a call that has not been executed yet."""
    dangers = []
    for request in requests:
        service = state.service_table().find(request.name)
        if service is not None and (service.spec.volumes or service.has_volumes):
            scaled = ServicePlanRequest(name=request.name, spec=replace(service.spec, replicas=request.replicas))
            dangers += list_dangers(state, propose_service(state, scaled))
    return dangers


def list_stored_call_dangers(state: ClusterState, call: CallRecord) -> list[Danger]:
    """List the dangers of a call in the log. Once the call has been executed, the previous replica counts are unknown,
    so this only lists the data that now has several writers."""
    if call.executed_index is None:
        return list_call_dangers(state, call.services)
    dangers: list[Danger] = []
    for request in call.services:
        service = state.service_table().find(request.name)
        if service is not None and service.spec.volumes and service.spec.replicas == request.replicas:
            single = replace(service.spec, replicas=1)
            dangers += list_second_writers(service.stack, {service.name: single}, {service.name: service.spec})
    return dangers
