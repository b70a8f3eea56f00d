"""Describes deployments, changes of a service, rollbacks and removals in the same way, so that they can be compared."""

from collections.abc import Mapping
from typing import Literal

import msgspec

from ...scheduling.preview.plan_requests import ServicePlanRequest, StackPlanRequest
from ...state.machine import ClusterState
from ...state.releases.plans import Rollback
from ...state.specs.service import ServiceSpec
from ...state.values.releases import REMOVED

Action = Literal["deployment", "removal", "rollback", "numbered-rollback", "undo"]
"""With `undo`, a deployment that has failed rolls back its own release."""


class Proposal(msgspec.Struct, frozen=True, kw_only=True):
    """A change that has not been made yet. Services that are neither in `specs` nor in `removes` stay as they are."""

    stack: str
    service: str = ""
    """Empty if the change concerns the whole stack."""
    action: Action = "deployment"
    specs: Mapping[str, ServiceSpec] = {}
    removes: frozenset[str] = frozenset()
    keeps_replicas: frozenset[str] = frozenset()
    """The services that keep their number of replicas, whatever their new specs say."""
    images: Mapping[str, str] = {}
    """The exact images by service, where they are known in advance."""
    mounted_ranges: tuple[tuple[str, str, str], ...] = ()
    """See `Findings.ranges`."""
    defaults: tuple[tuple[str, str], ...] = ()
    """See `Findings.defaults`."""

    @property
    def is_rollback(self) -> bool:
        return self.action in ("rollback", "numbered-rollback", "undo")


def propose_deployment(state: ClusterState, deployment: StackPlanRequest) -> Proposal:
    specs = dict(deployment.services)
    present = {service.name for service in state.service_table().of_stack(deployment.name)}
    return Proposal(
        stack=deployment.name,
        specs=specs,
        removes=frozenset(present.difference(specs, deployment.keeps)),
        keeps_replicas=frozenset(deployment.keeps_replicas),
        mounted_ranges=deployment.mounted_ranges,
        defaults=deployment.defaults,
    )


def propose_service(state: ClusterState, change: ServicePlanRequest) -> Proposal:
    """Describe how a single service is created, changed or scaled."""
    return Proposal(
        stack=_find_stack(state, change.name),
        service=change.name,
        specs={change.name: change.spec},
        keeps_replicas=frozenset([change.name] if change.keeps_replicas else []),
    )


def propose_rollback(rollback: Rollback, *, is_numbered: bool = False) -> Proposal:
    """Describe a rollback. It `is_numbered` if the user has named its release."""
    command = rollback.command
    action: Action = "rollback"
    if is_numbered:
        action = "numbered-rollback"
    elif command.kind == "on-failure":
        action = "undo"
    specs = {definition.name: definition.spec for definition in command.services}
    return Proposal(
        stack=command.stack,
        service=command.service,
        action=action,
        specs=specs,
        removes=frozenset(name for name, fields in rollback.changes.items() if fields == REMOVED),
        keeps_replicas=frozenset(command.keeps_replicas if command.is_whole_stack else specs),
        images={definition.name: definition.image for definition in command.services},
    )


def propose_removal(state: ClusterState, stack: str, service: str = "") -> Proposal:
    """Describe the removal of a service, or else of a whole stack."""
    if service:
        stack, names = _find_stack(state, service), [service]
    else:
        names = [member.name for member in state.service_table().of_stack(stack)]
    return Proposal(stack=stack, service=service, action="removal", removes=frozenset(names))


def _find_stack(state: ClusterState, name: str) -> str:
    service = state.service_table().find(name)
    return "" if service is None else service.stack
