"""Restarts that keep their containers, as `docker compose restart` does.

Such a restart is an ordinary update to a new version of the template. Hosts are told that the versions before and after
it can use each other's containers (`replicas/engine/kept_containers.py`).
"""

from ..specs.volumes import of_slot
from ..values.like_compose import KeptSlot
from . import exit_history
from .cluster_tables import ClusterTables
from .services import EARLIER_KEPT, Service


def keep_containers(service: Service, template_before: int) -> None:
    """Let the restart that has just begun reuse the existing containers, if the service stops its replicas first
    anyway."""
    spec = service.spec
    if not service.like_compose or spec.is_job or spec.standbys:
        return
    if service.replacement.order == "start-first":
        return
    earlier = service.restarted_templates if template_before in service.restarted_templates else (template_before,)
    service.restarted_templates = (*earlier[-EARLIER_KEPT:], service.template)


def is_restarting_in_place(service: Service) -> bool:
    """Check whether a restart in place, or its rollback, is still in progress."""
    update = service.update
    return service.template in service.restarted_templates and update is not None and update.completed_ms is None


def list_restarted_templates(tables: ClusterTables) -> tuple[tuple[str, tuple[int, ...]], ...]:
    """List the services that are restarting in place, with the versions that share their containers."""
    services = filter(is_restarting_in_place, tables.services)
    return tuple([(service.name, service.restarted_templates) for service in services])


def list_unplaced_slots(tables: ClusterTables, node: int) -> tuple[KeptSlot, ...]:
    """List the slots of services restarting in place that currently have no task, and whose data is on this node."""
    return tuple(
        [
            (service.name, slot, service.template)
            for service in filter(is_restarting_in_place, tables.services)
            if service.pending
            for slot in tables.replicas_of(service).unused_slots(service.replicas)
            if tables.volumes.with_all(of_slot(service.volumes, slot))[node]
        ]
    )


def find_ended_nodes(service: Service) -> dict[int, int]:
    """Return the nodes on which the last replica of each slot has ended by itself."""
    return {past.slot: past.node for past in reversed(exit_history.newest(service.history, exit_history.KEPT))}
