"""When data goes back in time, the jobs that services depend on, such as migrations, no longer count as done.

Ages are compared on the cluster clock, which may lose time but never gains any. If in doubt, a job therefore runs
again.
"""

from collections.abc import Collection

from ..rules import Rules
from ..services.dependencies import wait_for_dependencies
from ..tables import exit_history
from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service, ServiceTable, list_with_dependencies
from ..values.changes import Change

MARGIN_MS = 5_000
"""The safety margin for the age of data, which is not known exactly. A database may also write a moment after it has
answered."""


def repeat_jobs(tables: ClusterTables, change: Change, volumes: Collection[str], age_ms: float) -> tuple[str, ...]:
    """Run the jobs again whose work is missing in data of this age, before the services that depend on them. Returns
    their names."""
    jobs = [job for job in _list_undone(tables, volumes, age_ms) if job.rerun != "due"]
    names = tuple([job.name for job in jobs])
    waiting = [service for service in tables.services if not service.spec.is_job and _waits_for_any(service, names)]
    for service in (*jobs, *waiting):
        tables.stop_or_lose(change, tables.replicas_of(service))
    for job in jobs:
        job.set_restarts(b"")
        job.rerun = "begun"
        wait_for_dependencies(tables.services, job)
        tables.services.settle(job)
    return names


def mark_undone_jobs(tables: ClusterTables, volumes: Collection[str], age_ms: float) -> None:
    """Mark the jobs whose work is missing in data of this age, to run again with the next deployment. They do not run
    now, because a user may have chosen the data in order to undo their work."""
    for job in _list_undone(tables, volumes, age_ms):
        if job.completed:
            job.rerun = "due"


def find_last_end_ms(services: ServiceTable, stack: str) -> int | None:
    """Return when a job of a stack has last ended that others depend on, on the cluster clock."""
    jobs = [job for job in _list_needed(services) if job.stack == stack]
    return max([past.at_ms for job in jobs for past in exit_history.newest(job.history, 1)], default=None)


def _list_undone(tables: ClusterTables, volumes: Collection[str], age_ms: float) -> list[Service]:
    def has_run_since(job: Service) -> bool:
        ends_ms = [past.at_ms for past in exit_history.newest(job.history, 1)]
        return bool(job.placed + job.lost) or any(tables.clock_ms - at_ms <= age_ms + MARGIN_MS for at_ms in ends_ms)

    jobs = filter(has_run_since, _list_needed(tables.services)) if tables.rules >= Rules.UNDONE_JOBS_RUN_AGAIN else ()
    return [job for job in jobs if not _find_data(tables.services, job).isdisjoint(volumes)]


def _list_needed(services: ServiceTable) -> list[Service]:
    needed = {name for service in services for name in service.spec.depends_on}
    return [
        service
        for service in services
        if service.name in needed and service.spec.is_job and not service.spec.is_cron and service.replicas
    ]


def _find_data(services: ServiceTable, job: Service) -> set[str]:
    """Find the volumes that a job may change: its own, and the volumes of all services that it depends on. If there are
    none, it may connect to any service of its stack."""
    reached = list_with_dependencies(services, job)
    if not any(service.volumes for service in reached):
        reached = list(services.of_stack(job.stack))
    return {name for service in reached for name in service.volumes}


def _waits_for_any(service: Service, jobs: Collection[str]) -> bool:
    return any(service.spec.depends_on.get(job) == "completed" for job in jobs)
