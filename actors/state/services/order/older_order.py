"""How rules up to 19 ordered new versions, and which versions they had admitted without recording it.

Only entries from before `Rules.VERSIONS_ARE_ADMITTED` need this.
"""

from ...rules import Rules
from ...tables import exit_history
from ...tables.cluster_tables import ClusterTables
from ...tables.older_rules.holds import BY_STEP, find_failed_job, jobs_under_way, list_unfinished_jobs
from ...tables.pre_start import steps_of, stops_for_steps
from ...tables.services import Service
from ...tables.version_that_ran import find_version_that_ran, has_older_to_start
from ...tables.versions import is_unproven, older_templates
from ...values.changes import Change
from .. import served, updates


def adopt_admissions(tables: ClusterTables) -> None:
    """Record what each service has been allowed to run. No template changes, so no replica is replaced."""
    for service in tables.services:
        service.admitted = infer_admitted(tables, service)
        if service.last_started == BY_STEP:
            service.last_started = service.template
        if service.spec.is_cron and service.admitted:
            service.remember_template()
            service.template = service.admitted  # A run that is due no longer waits for the newest version.
        tables.services.settle(service)


def infer_admitted(tables: ClusterTables, service: Service) -> int:
    """Derive `Service.admitted` from what has run."""
    update = service.update
    if service.spec.is_cron:
        return _infer_last_run(service)
    if service.last_started == BY_STEP or _has_writing_step(tables, service):
        return 0
    if update is None:
        has_waited = service.spec.depends_on and is_unproven(service) and not (service.has_begun or service.history)
        return 0 if has_waited else service.template
    if update.completed_ms is not None or service.last_started == service.template:
        return service.template
    versions = tables.replicas_of(service).version_numbers()
    is_rolled_back = update.is_rollback and update.restored_version is None
    if service.template in versions or is_rolled_back or (service.spec.is_job and service.restarts):
        return service.template
    return find_version_that_ran(tables, service) or max(versions, default=0)


def _infer_last_run(service: Service) -> int:
    if service.has_begun:
        return service.template
    known = {service.template, *older_templates(service)}
    return next((past.version for past in exit_history.newest(service.history, 1) if past.version in known), 0)


def _has_writing_step(tables: ClusterTables, service: Service) -> bool:
    is_placed = any(step.placed for step in steps_of(service, tables.services))
    return is_placed and stops_for_steps(service, tables.services)


def withdraw_waiting_updates(tables: ClusterTables, change: Change, job: Service) -> None:
    """Roll back the updates that wait for a job which is being rolled back. Otherwise, the job's previous version would
    complete, and let them proceed without their migration."""
    is_going_back = job.spec.is_job and job.is_rolling_back
    if not is_going_back or tables.rules < Rules.ROLLBACKS_RESTORE_WHAT_SERVED:
        return
    for service in tables.services.unsettled():
        is_waiting = job.name in jobs_under_way(service, tables.services) and service.stack == job.stack
        is_untried = is_unproven(service) and served.has_way_back(service)
        if is_waiting and is_untried and not tables.replicas_of(service).of_version(service.template):
            updates.roll_back(service, change, tables.clock_ms, keeps_count=True)
            tables.mark_for_recount((service.number,))
            tables.services.settle(service)


def may_skip_jobs(tables: ClusterTables, service: Service) -> bool:
    """Check whether a user can start or restart a service although its job has failed, because the service's current
    version has served before that."""
    if tables.rules < Rules.MIGRATIONS_ARE_NOT_SKIPPED or service.spec.is_job or is_unproven(service):
        return False
    return not steps_of(service, tables.services) and find_failed_job(service, tables.services) is not None


def runs_older_version_for_job(tables: ClusterTables, service: Service) -> bool:
    """Check whether the previous version runs until a job has completed. Another update would restart nothing."""
    if service.spec.standbys or not jobs_under_way(service, tables.services):
        return False
    needs_job = is_unproven(service) or bool(steps_of(service, tables.services))
    return needs_job and has_older_to_start(tables, service)


def adopt_newest_version(tables: ClusterTables, service: Service) -> None:
    """Give the run that is due the newest spec. Like any new version, it waits for the jobs that it depends on."""
    service.remember_template()
    service.template = service.version
    if tables.rules >= Rules.MIGRATIONS_ARE_NOT_SKIPPED and list_unfinished_jobs(service, tables.services):
        service.has_begun = False


def has_waiting_run(tables: ClusterTables, service: Service) -> bool:
    """Check whether a run is due, and still waits for its dependencies."""
    if tables.rules < Rules.MIGRATIONS_ARE_NOT_SKIPPED or not service.spec.is_cron:
        return False
    return bool(service.replicas and service.spec.depends_on) and not service.has_begun
