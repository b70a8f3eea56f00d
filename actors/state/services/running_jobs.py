"""The runs of jobs. A job that has started may be a migration, so no update or restart interrupts it
(`admission/gate.py`), and one that leaves the file is removed after its run. See `docs/decisions/interruptions.md`."""

from shlex import quote

from ..rules import Rules
from ..specs.service import is_temporary
from ..tables.cluster_tables import ClusterTables
from ..tables.notices import notice_of
from ..tables.services import Service, depends_on
from ..tables.tasks import NO_TASKS, Tasks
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


def is_used_by(tables: ClusterTables, service: Service, job: Service) -> bool:
    """Check whether a run of the job may be using a service. A server without a healthy replica cannot be in use, and
    the job may be waiting for its repair."""
    if not service.spec.is_job and not tables.running.get(service.number):
        return False
    # The run may be from before the deployment that has removed a dependency.
    earlier = job.previous[1].depends_on if job.previous is not None and job.awaits_admission else {}
    roots = [job, *filter(None, map(tables.services.find, earlier))]
    return any(depends_on(tables.services, root, service) for root in roots)


def find_running_user(tables: ClusterTables, server: Service) -> Service | None:
    """Find a running job that may be using a server."""
    jobs = tables.services.placed_jobs()
    return next((job for job in jobs if is_used_by(tables, server, job) and select_runs(tables, job)), None)


def list_leaving_jobs(tables: ClusterTables, stack: str) -> list[Service]:
    """List the jobs that have left the file of a stack, and are only there to finish."""
    return [job for job in tables.services.leavers() if job.stack == stack and select_runs(tables, job)]


def runs_once(service: Service) -> bool:
    """Check whether a service is a job that a deployment starts, unlike a cron service or a single command."""
    spec = service.spec
    return spec.is_job and not spec.is_cron and not is_temporary(spec)


def describe_run(job: str, ending_command: str) -> str:
    """Name the end of a run, in words that follow "waiting for"."""
    return f"the running job {job} to finish (to end it now: raftyard service {ending_command} {quote(job)})"


def interrupt_runs(tables: ClusterTables, change: Change, job: Service) -> None:
    """End the runs that the current version of a job waits for, because a user has asked for that."""
    tables.release(change, select_outdated_runs(tables, job), "tasks-stopped")
