"""A job that has started may be a migration, so no deployment or rollback interrupts it.

Its next version waits for the end of the run, and so does whatever would disturb the run: the services and jobs that
it depends on, and the other `pre_start` steps of its service. The services that depend on the job wait for its next
version anyway. A job that leaves the file is removed after its run. Runs of a schedule hold up nothing.
See `docs/decisions/interruptions.md`.
"""

from __future__ import annotations

from ..rules import Rules
from ..specs.service import is_temporary
from ..tables.cluster_tables import ClusterTables
from ..tables.notices import notice_of
from ..tables.services import Service, ServiceTable, list_jobs
from ..tables.tasks import NO_TASKS, Tasks
from ..tables.versions import is_like_current, older_templates
from ..values.changes import Change
from ..values.task_states import TaskState


def select_runs(tables: ClusterTables, job: Service) -> Tasks:
    """Select the replicas of a job that may have started. Those on nodes that are down cannot be waited for."""
    if not runs_once(job) or tables.rules < Rules.RUNNING_JOBS_FINISH:
        return NO_TASKS
    # A host only reports a start afterwards, so a ready replica counts, unless a notice says what holds it up.
    is_held_up = notice_of(job, tables, tables.clock_ms) is not None
    first_state = TaskState.STARTING if is_held_up else TaskState.READY
    return tables.replicas_of(job).on(tables.nodes.ready).at_least(first_state)


def select_outdated_runs(tables: ClusterTables, job: Service) -> Tasks:
    return select_runs(tables, job).not_of_version(job.template)


def list_awaited_runs(tables: ClusterTables, service: Service) -> tuple[str, ...]:
    """Say which runs have to end before the new version of a service starts, and how to end them."""
    jobs = [job for job in tables.services.placed_jobs() if _would_disturb(tables, service, job)]
    if not jobs:
        return ()
    if not service.spec.is_job and not tables.replicas_of(service).running():
        return ()  # A job cannot be using it, and may be waiting for this very update.
    select = select_runs if _is_about_to_change(tables, service) else select_outdated_runs
    staying = [describe_run(job.name, "restart") for job in jobs if job.departure is None and select(tables, job)]
    leaving = [describe_run(job.name, "remove") for job in jobs if job.departure and select_runs(tables, job)]
    return (*staying, *leaving)


def _is_about_to_change(tables: ClusterTables, service: Service) -> bool:
    """Check whether a deployment or a user's rollback has yet to replace any replica of a service. Even a job that
    has not changed may be using it. Restarts and automatic rollbacks are repairs, and do not count."""
    if service.spec.is_job or service.update is None:
        return False
    is_automatic = service.update.state == "rollback_started" and service.update.restored_version is None
    replicas = tables.replicas_of(service)
    if is_automatic or replicas.of_version(service.template):
        return False
    in_use = [(template, spec) for template, spec in older_templates(service).items() if replicas.of_version(template)]
    return not all(is_like_current(service, template, spec) for template, spec in in_use)


def list_leaving_jobs(tables: ClusterTables, stack: str) -> list[Service]:
    """List the jobs that have left the file of a stack, and are only there to finish."""
    return [job for job in tables.services.departing() if job.stack == stack and select_runs(tables, job)]


def runs_once(service: Service) -> bool:
    """Check whether a service is a job that a deployment starts, unlike a cron service or a single command."""
    spec = service.spec
    return spec.is_job and not spec.is_cron and not is_temporary(spec)


def describe_run(job: str, ending_command: str) -> str:
    """Name the end of a run, in words that follow "waiting for"."""
    return f"the running job {job} to finish (to end it now: raftyard service {ending_command} {job})"


def list_needs(service: Service, services: ServiceTable) -> list[tuple[str, str]]:
    """List the (service, condition) pairs of a service's dependencies. A job also needs the servers of the jobs before
    it, because files often name the database only in the first job of a chain."""
    needs: list[tuple[str, str]] = [*service.spec.depends_on.items()]
    seen = set()
    earlier = list_jobs(service, services) if runs_once(service) else []
    while earlier:
        job = earlier.pop()
        if job.name not in seen:
            seen.add(job.name)
            needs += [(name, condition) for name, condition in job.spec.depends_on.items() if condition != "completed"]
            earlier += list_jobs(job, services)
    return needs


def _would_disturb(tables: ClusterTables, service: Service, job: Service) -> bool:
    if service is job:
        return True
    if service.spec.is_cron or is_temporary(service.spec):
        return False
    if job.departure is not None and job.stack == service.stack and runs_once(service):
        return True  # It may be the same job under a new name.
    is_sibling = bool(job.spec.pre_start_of) and job.spec.pre_start_of == service.spec.pre_start_of
    return is_sibling or service.name in dict(list_needs(job, tables.services))


def interrupt_runs(tables: ClusterTables, change: Change, job: Service) -> None:
    """End the runs that the current version of a job waits for, because a user has asked for that."""
    tables.release(change, select_outdated_runs(tables, job), "tasks-stopped")
