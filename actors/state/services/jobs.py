"""Jobs: their time limit and their retries."""

from ..rules import Rules
from ..tables import exit_history, restarts, resting_slots
from ..tables.exit_history import EXITS_KEPT, Exit
from ..tables.services import Service, has_failed, is_completed
from ..tables.tasks import Tasks
from ..values.changes import Change
from ..values.task_states import TaskState
from . import updates
lazy from ..tables.cluster_tables import ClusterTables


def resume_if_completed(tables: ClusterTables, change: Change, job: Service, ended: Tasks) -> None:
    """Resume the update of a job that failed at first, and has now succeeded on a retry."""
    if tables.rules < Rules.RETRIED_JOBS_SUCCEED or not job.spec.is_job or not has_failed(job):
        return
    if is_completed(job) and ended.of_version(job.template):
        updates.go_on(job, change, tables.clock_ms)
        tables.services.settle(job)


def overdue(service: Service, tables: ClusterTables, now_ms: int) -> Tasks:
    """Replicas of a job that exceed their time limit at this time."""
    return tables.replicas_of(service).unchanged_for(service.spec.time_limit_s * 1_000, now_ms)


def end_overdue(tables: ClusterTables, change: Change) -> None:
    """Stop replicas of jobs that exceed their time limit, and do not restart them."""
    for service in tables.services.limited():
        late = overdue(service, tables, tables.clock_ms)
        if not late:
            continue
        why = f"stopped after the time limit of {service.spec.time_limit_s:g} s"
        exits = [Exit(task=task.id, slot=task.slot, reason=why) for task in late.first(EXITS_KEPT)]
        service.exits = exit_history.with_exits(service.exits, tuple(exits))
        service.history = exit_history.added(service.history, late, TaskState.FAILED, tables.clock_ms)
        service.set_restarts(restarts.given_up(service.restarts, late.slots, tables.clock_ms))
        tables.release(change, late, "tasks-stopped", why=why)
        resting_slots.record_ends(tables, change, service, late)
        tables.mark_for_recount((service.number,))
