"""Withdraws the versions that were waiting for a service when it was rolled back.

Its previous version would meet their conditions, and they would start without their migration. A service whose admitted
version is also the one before its update is rolled back. Any other keeps its spec, and waits for the next deployment.
"""

from collections.abc import Iterable

from ...specs.service import ServiceSpec
from ...tables import restarts
from ...tables.cluster_tables import ClusterTables
from ...tables.services import Service, depends_on
from ...tables.versions import only_restarts, previous_template
from ...values.changes import Change
from .. import served, updates
from ..retries import is_mere_rerun


def list_waiting(tables: ClusterTables, rejected: Service) -> list[Service]:
    """List the services whose new version needs this one, directly or not, and its own steps that have yet to run."""
    return [service for service in tables.services.unsettled() if _is_waiting_for(tables, service, rejected)]


def _is_waiting_for(tables: ClusterTables, service: Service, rejected: Service) -> bool:
    if service is rejected or not service.awaits_admission or rejected.name in service.left_out:
        return False
    if service.spec.pre_start_of == rejected.name:
        return True
    is_restored = service.update is not None and service.update.restored_version is not None
    if is_restored or only_restarts(service, service.admitted or 0):
        return False
    return depends_on(tables.services, service, rejected)


def withdraw(tables: ClusterTables, change: Change, waiting: Iterable[Service], rejected: str) -> None:
    """Withdraw the waiting versions of these services, because the service `rejected` has been rolled back."""
    for service in waiting:
        if previous_template(service) == service.admitted and served.has_way_back(service):
            _return_to_admitted(tables, change, service)
        else:
            service.withdrawn_for = rejected


def _return_to_admitted(tables: ClusterTables, change: Change, service: Service, *, is_task: bool = False) -> None:
    updates.roll_back(service, change, tables.clock_ms, keeps_count=True)
    service.withdrawn_for = ""
    if (service.spec.mode == "replicated-job" or is_task) and not tables.replicas_of(service):
        # That version has completed, and may be a migration, which must not run again unasked.
        service.set_restarts(restarts.completed([*range(1, service.replicas + 1)], tables.clock_ms))
    tables.mark_for_recount((service.number,))
    tables.services.settle(service)


def take_back_rerun(tables: ClusterTables, change: Change, job: Service, restored: ServiceSpec) -> bool:
    """Return a job to the version before its rerun without running it, if a rollback asks for just that."""
    if job.previous is None or job.previous[1] != restored or not is_mere_rerun(job):
        return False
    job.admitted = previous_template(job)
    _return_to_admitted(tables, change, job, is_task=True)
    return True


def withdraw_if_rolled_back(tables: ClusterTables, change: Change, service: Service, template_before: int) -> None:
    """Withdraw what was waiting for a service, if a failure has just rolled it back."""
    if service.template != template_before:
        withdraw(tables, change, list_waiting(tables, service), service.name)
