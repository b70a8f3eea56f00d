"""Compose's `pre_start`: steps that run once, in order, before each new version of a service.

Each step is a job that the service depends on. Two things set it apart from other jobs. A service and its steps are
renewed together, whichever of them has changed. And if they share data, the old replicas end before the first step
starts (`admission/gate.py`), as soon as their hosts have all new images (`leader/services/image_preparation.py`).
"""

from collections.abc import Iterable

from ..specs.service import ServiceSpec
from ..tables.cluster_tables import ClusterTables
from ..tables.pre_start import find_owner, steps_of, stops_for_steps
from ..tables.services import Service
from ..values.changes import Change
from ..values.records import Refused
from . import updates
from .dependencies import wait_for_dependencies


def renew_together(tables: ClusterTables, change: Change, renewed: Iterable[Service]) -> None:
    """Run all steps again for the services or steps that have a new template, and then replace the services'
    replicas."""
    owners = [find_owner(service, tables.services) or service for service in renewed]
    for owner in {owner.name: owner for owner in owners}.values():
        steps = steps_of(owner, tables.services)
        for step in steps:
            if step.done or _has_current_replicas(tables, step):
                _renew(tables, change, step)
            wait_for_dependencies(tables.services, step)
        if not (steps and owner.has_begun and owner.replicas):
            continue
        if not owner.is_updating or (stops_for_steps(owner, tables.services) and _has_current_replicas(tables, owner)):
            _renew(tables, change, owner)


def list_blocked_steps(tables: ClusterTables, services: Iterable[Service]) -> list[Service]:
    """List the steps that are due, as after a stop, but cannot run beside the replicas of their unchanged service."""
    blocked = []
    for owner in services:
        if owner.admitted == owner.template and owner.placed and stops_for_steps(owner, tables.services):
            blocked += [step for step in steps_of(owner, tables.services) if step.pending]
    return blocked


def _has_current_replicas(tables: ClusterTables, service: Service) -> bool:
    return bool(tables.replicas_of(service).of_version(service.template))


def _renew(tables: ClusterTables, change: Change, service: Service) -> None:
    updates.renew(service, change, tables)
    service.date(change.at_ms, change.author)
    tables.mark_for_recount((service.number,))
    tables.services.settle(service)


def list_kept_steps(services: Iterable[Service], kept: tuple[str, ...]) -> tuple[str, ...]:
    """List the steps of the services that a deployment leaves as they are. Its document may not describe them."""
    return tuple([step.name for step in services if step.spec.pre_start_of in kept and step.name not in kept])


def check_keeps_image(tables: ClusterTables, service: Service, spec: ServiceSpec) -> None:
    """Raise Refused if a service with `pre_start` steps would get another image without them, because it would start
    without its migration."""
    if spec.image != service.spec.image and steps_of(service, tables.services):
        why = f"{service.name} has pre_start steps, which have to run before its new image"
        raise Refused("invalid", f"{why}; change the image in its Compose file, and deploy the stack")
