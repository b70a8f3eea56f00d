"""While an update is held, is paused or waits for its first replica, a lost replica returns with the version that ran.

The exception is a service with data that stops first. Once a newer version or its `pre_start` step has opened that
data, an older program could damage it. `Service.last_started` records which version has opened it.
"""

from msgspec.structs import replace

from ..rules import Rules
from ..specs.service import ServiceSpec
from ..specs.volumes import SLOT
from ..values.needs import needs_of
from ..values.task_states import TaskState
from . import exit_history, restarts
from .older_rules.holds import BY_STEP, jobs_under_way, record_step, takes_turns
from .pre_start import stops_for_steps
from .services import Service
from .tasks import Tasks
from .versions import is_unproven, older_templates
lazy from .cluster_tables import ClusterTables

MAX_RETURNS = 3
"""How often each old replica returns beside a new one that is still starting. These restarts are not delayed."""


def is_update_held(tables: ClusterTables, service: Service) -> bool:
    """Check whether no replica of the new version may start yet."""
    if service.follows_older_order:
        return service.awaits_backup or bool(jobs_under_way(service, tables.services))
    return service.awaits_backup or service.awaits_admission


def is_decided_here(tables: ClusterTables, service: Service) -> bool:
    """Check whether `choose_version` applies. A job is not repeated with an older version."""
    if service.update is None or tables.rules < Rules.LOST_REPLICAS_RETURN or service.spec.is_job:
        return False
    return service.has_paused_update or is_update_held(tables, service) or count_returning(tables, service) > 0


def restarts_during_hold(tables: ClusterTables, service: Service) -> bool:
    """Check whether the slots of ended replicas wait for the version that ran, because the update is held."""
    return is_decided_here(tables, service) and not service.has_paused_update and is_update_held(tables, service)


def count_returning(tables: ClusterTables, service: Service) -> int:
    """Count the old replicas that are missing while the new ones of a start-first update are not running yet. The new
    version may take minutes to start or to fail, and somebody has to serve in the meantime."""
    update = service.update
    if update is None or not update.is_updating or tables.rules < Rules.LOST_REPLICAS_RETURN:
        return 0
    if service.previous is None or not update.previous_ran or service.replacement.order != "start-first":
        return 0
    if update.restored_version is not None or service.stopped_slots:
        return 0  # The user has rejected or stopped the old version.
    alive = tables.replicas_of(service).on(tables.nodes.ready)
    new = alive.of_version(service.template)
    if not new or new.running():
        return 0
    previous, spec = service.previous
    wanted = min(spec.replicas, service.replicas)
    missing = wanted - len(alive.running() | alive.of_version(previous))
    if missing <= 0 or has_ended_for_good(service, previous):
        return 0
    ends = exit_history.rows_of(service.history)
    recent_ends = ends[ends[:, exit_history.AT] >= update.started_ms]
    old_ends = (recent_ends[:, exit_history.VERSION] == previous).sum()
    return missing if old_ends <= MAX_RETURNS * wanted else 0


def choose_version(tables: ClusterTables, service: Service) -> int | None:
    """Choose the template of additional replicas. None if they have to wait for the update."""
    version = find_version_that_ran(tables, service)
    if service.awaits_admission:
        return _choose_admitted(tables, service, version)
    if service.has_paused_update:
        if version is None:
            return service.template
        is_placeable = needs_of(_spec_of(service, version)) == service.needs or _is_untouched(tables, service)
        return version if is_placeable else service.template
    if version is not None and not has_ended_for_good(service, version):
        return version
    if service.follows_older_order and takes_turns(service, tables.services):
        return service.template  # Its dependencies hold it back until the steps have run.
    return max(tables.replicas_of(service).not_of_version(service.template).version_numbers(), default=None)


def _choose_admitted(tables: ClusterTables, service: Service, that_ran: int | None) -> int | None:
    """Choose the admitted template, or the one before it if its update has not replaced what ran."""
    if not service.admitted:
        return None
    version = service.admitted if that_ran is None or that_ran == service.template else that_ran
    if has_ended_for_good(service, version) and not tables.replicas_of(service).of_version(version):
        return None
    return version


def has_older_to_start(tables: ClusterTables, service: Service) -> bool:
    """Check whether additional replicas would have another version than the current one."""
    version = choose_version(tables, service) if is_decided_here(tables, service) else None
    return version is not None and version != service.template and not service.changes_standbys_since(version)


def find_version_that_ran(tables: ClusterTables, service: Service) -> int | None:
    """Find the template that ran before the unfinished update, and may still run on the service's data."""
    update, last = service.update, service.last_started
    if update is None or service.previous is None or last == BY_STEP:
        return None
    previous, spec = service.previous
    has_run = bool(spec.replicas) and (update.previous_ran or not is_unproven(service, previous))
    if has_run and (last in (0, previous) or not _is_data_taken_over(tables, service, previous)):
        return previous
    if service.template < previous and last in (0, service.template):
        return service.template  # The update undoes one that has never started.
    return last if _was_overtaken_while_running(service, last) else None


def _is_data_taken_over(tables: ClusterTables, service: Service, previous: int) -> bool:
    """Check whether the version that has started last keeps the previous one away from the data."""
    if not service.replacement.hands_over_data:
        return False
    if tables.replicas_of(service).of_version(previous).on(tables.nodes.ready):
        return False  # Both use it already.
    # With data for each slot, a paused update leaves every slot with its own version (`plan_execution.py`).
    is_per_slot = bool(service.volumes) and all(SLOT in name for name in service.volumes)
    has_separate_data = service.replicas > 1 and (is_per_slot or service.spec.is_global)
    return not (service.has_paused_update and has_separate_data)


def _was_overtaken_while_running(service: Service, version: int) -> bool:
    """Check whether a version was running, and only missed the end of its monitoring period because the current,
    unfinished update began."""
    if service.update is None or version == service.template or version not in older_templates(service):
        return False
    ends = exit_history.rows_of(service.history)
    is_earlier = ends[:, exit_history.AT] <= service.update.started_ms
    return not (is_earlier & (ends[:, exit_history.VERSION] == version)).any()


def has_ended_for_good(service: Service, version: int) -> bool:
    """Check whether the last replica had this version, and has ended in a way that its policy does not restart."""
    last = next(iter(exit_history.newest(service.history, 1)), None)
    if last is None or last.version != version or last.state == TaskState.SHUTDOWN:
        return False
    policy = service.spec.restart
    if last.state == TaskState.COMPLETE and policy.condition != "any":
        return True
    has_exited = any(exit.task == last.task and exit.code is not None for exit in service.exits)
    if has_exited and policy.condition == "none":
        return True
    return 0 < policy.max_attempts < restarts.attempts(service.restarts).get(last.slot, 0)


def as_placed(tables: ClusterTables, service: Service) -> Service:
    """Return the service whose spec determines where additional replicas are placed. This is a modified copy if they
    have an older version that needs other volumes, ports or resources."""
    if not is_decided_here(tables, service) or not _is_untouched(tables, service):
        return service
    version = choose_version(tables, service)
    if version is None or version == service.template or service.changes_standbys_since(version):
        return service
    older = _spec_of(service, version)
    spec = replace(service.spec, reservations=older.reservations, ports=older.ports, volumes=older.volumes)
    return service if spec == service.spec else replace(service, spec=spec)


def _spec_of(service: Service, version: int) -> ServiceSpec:
    """Return the template of a version with the size of its replicas, which templates lack."""
    if service.previous is not None and service.previous[0] == version:
        return service.previous[1]
    template = service.template_at(version)
    return replace(template, reservations=replace(template.reservations, slots=service.size))


def _is_untouched(tables: ClusterTables, service: Service) -> bool:
    """Check that no slot has permanently switched to the version of a paused update, so that all new replicas get the
    older version."""
    if not service.has_paused_update:
        return True
    if tables.replicas_of(service).of_version(service.template):
        return False
    has_failed_slots = bool(exit_history.slots_of(service.history, service.template).size)
    return not has_failed_slots or service.replacement.order == "start-first"


def record_starts(tables: ClusterTables, reported: Tasks) -> None:
    """Record which services have started their current version, or a step, according to these reports."""
    for number in reported.service_numbers():
        service = tables.services.all[number]
        if not service.spec.pre_start_of and (service.update is None or service.last_started == service.template):
            continue
        started = reported.of_services([number]).at_least(TaskState.STARTING).before(TaskState.REJECTED)
        if service.spec.pre_start_of:
            if started and service.follows_older_order:
                record_step(tables.services, service)
        elif started.of_version(service.template):
            service.last_started = service.template


def adopt_starts(tables: ClusterTables) -> None:
    """Estimate `last_started` for unfinished updates, because older rules did not record it. Unless older replicas
    remain, assume that the new version has started."""
    for service in tables.services:
        if service.update is None or service.update.completed_ms is not None:
            continue
        older = tables.replicas_of(service).not_of_version(service.template)
        if older:
            service.last_started = max(tables.replicas_of(service).version_numbers())
        elif stops_for_steps(service, tables.services):
            service.last_started = BY_STEP
        else:
            service.last_started = service.template
