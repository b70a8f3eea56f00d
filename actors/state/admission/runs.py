"""The second rule of `gate.py`: no new version stops a running job, or a healthy server that the job needs."""

from collections.abc import Iterator

from ..services.running_jobs import describe_run, is_used_by, runs_once, select_outdated_runs, select_runs
from ..specs.service import is_temporary
from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service, depends_on
from ..tables.tasks import NO_TASKS
from ..tables.versions import only_restarts
from .waits import Prerequisite, is_admitted


def list_awaited_runs(tables: ClusterTables, service: Service) -> Iterator[Prerequisite]:
    for job in tables.services.placed_jobs():
        if job is service:
            runs = select_outdated_runs(tables, job)
        else:
            runs = select_runs(tables, job) if _would_disturb(tables, service, job) else NO_TASKS
        if runs:
            yield Prerequisite(describe_run(job.name, "restart" if job.departure is None else "remove"))


def is_awaited_run(tables: ClusterTables, job: Service) -> bool:
    """Check whether a job is running, and a new version waits for the end of that run."""
    if not select_runs(tables, job):
        return False
    waiting = [service for service in tables.services.unsettled() if not is_admitted(service)]
    return any(_would_disturb(tables, service, job) or depends_on(tables.services, service, job) for service in waiting)


def _would_disturb(tables: ClusterTables, service: Service, job: Service) -> bool:
    if is_temporary(service.spec):
        return False
    if job.spec.pre_start_of and job.spec.pre_start_of == service.spec.pre_start_of:
        return True
    if depends_on(tables.services, job, service):
        return is_used_by(tables, service, job)
    if job.departure is None or job.stack != service.stack:
        return job.awaits_admission and is_used_by(tables, service, job)
    # No file names a leaving job any longer, so any new version may be its successor, or need its result.
    return runs_once(service) or not only_restarts(service, service.admitted or 0)
