"""Records which versions of a service have served. A failed update, or a removed service, only returns to such a
version.

A version has served once its update is complete, and a job once it has completed. The first version of a service has
no update, so it counts unless it is failing, or is held back by a job or a failure.
"""

from collections.abc import Iterable

from ..rules import Rules
from ..tables.services import Service, is_completed
lazy from ..tables.cluster_tables import ClusterTables


def has_served(tables: ClusterTables, service: Service) -> bool:
    """Check whether the current version of a service has served, now or before an earlier rollback."""
    if service.template not in service.unproven:
        return True
    if service.spec.is_job:
        return is_completed(service) or not service.spec.replicas
    if service.update is not None:
        return False
    return is_up(tables, service) or not (service.history or awaits_first_start(tables, service))


def awaits_first_start(tables: ClusterTables, service: Service) -> bool:
    """Check whether a service has not started yet because it waits for a job, or for a service that has failed."""
    if service.has_begun or not service.spec.replicas:
        return False
    if service.admitted == 0 and service.spec.depends_on:
        return True
    dependencies = [tables.services.find(name) for name in service.spec.depends_on]
    return any(other is None or other.spec.is_job or other.history for other in dependencies)


def is_up(tables: ClusterTables, service: Service) -> bool:
    """Check whether any replica is running, or has ended successfully."""
    return bool(service.completed or tables.replicas_of(service).running())


def has_way_back(service: Service) -> bool:
    """Check whether a service has a previous version that has served."""
    return service.previous is not None and service.previous[0] not in service.unproven


def mark_unproven(tables: ClusterTables, service: Service) -> None:
    """Record that the current version has not served yet. Cron services are exempt."""
    if tables.rules >= Rules.ROLLBACKS_RESTORE_WHAT_SERVED and not service.spec.is_cron:
        previous = None if service.previous is None else service.previous[0]
        service.unproven = (*[template for template in service.unproven if template == previous], service.template)


def mark_served(service: Service) -> None:
    """Record that the current version has served."""
    if service.template in service.unproven:
        service.unproven = tuple([template for template in service.unproven if template != service.template])


def remember_if_served(tables: ClusterTables, service: Service) -> None:
    """Record the result of `has_served`, before a change ends the replicas that show it."""
    if service.unproven and has_served(tables, service):
        mark_served(service)


def list_proven(updated: Iterable[Service]) -> list[Service]:
    """Select the services whose completed update proves that they serve. A job's update says nothing about its
    result."""
    return [
        service
        for service in updated
        if (update := service.update) is not None and not service.spec.is_job
        if not update.is_completed_update or not update.message
    ]
