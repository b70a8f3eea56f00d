"""What additional replicas wait for. Only `gate.py` holds up a new version, but the admitted one has an order, too."""

from collections.abc import Iterable, Iterator
from itertools import chain

from ..services.dependencies import is_met
from ..services.starts.evidence import without_hiding_restart
from ..tables import exit_history
from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service, list_jobs
from ..tables.versions import is_unproven
from ..values.task_states import TaskState
from .gate import is_in_way_of_step, waits_for
from .halts import Halt, KnownHalts, follow_waits
from .needs import is_forgiven, search_halt
from .waits import Met, Prerequisite, await_condition, is_admitted, take_first_stage


def waits_to_start(tables: ClusterTables, service: Service, met: Met | None = None) -> Iterator[Prerequisite]:
    """Yield what additional replicas wait for, whether they would have the admitted or the wanted version."""
    if service.spec.is_job and service.departure is not None:
        return iter([Prerequisite("its removal")])  # It only finishes the runs that have begun.
    has_older = tables.template_number_to_start(service) not in (None, service.next_template)
    if not has_older or _had_ended(service):
        return take_first_stage(waits_for(tables, service, met), _list_start_order(tables, service))
    if is_in_way_of_step(tables, service):
        return waits_for(tables, service, met)
    return _list_start_order(tables, service)


def _had_ended(service: Service) -> bool:
    """Check whether a service without restarts had exited before its update. It may be a migration, whose older version
    must not run again."""
    if service.update is None or without_hiding_restart(service, service.spec.restart).condition != "none":
        return False
    ends = [end for end in exit_history.newest(service.history, 1) if end.at_ms <= service.update.started_ms]
    return any(end.state in (TaskState.COMPLETE, TaskState.FAILED) for end in ends)


class HaltSearch:
    """Finds the services that keep others waiting until a user acts. It remembers its results, so it is only valid
    until the state changes."""

    def __init__(self, tables: ClusterTables) -> None:
        self._tables = tables
        self._of_versions: KnownHalts = {}
        self._of_starts: KnownHalts = {}

    def find_cause(self, service: Service) -> Halt | None:
        """Find the service that keeps this one waiting. None if its waits can end by themselves."""
        starting = waits_to_start(self._tables, service) if service.pending else ()
        waits = chain(waits_for(self._tables, service), starting)
        return search_halt(self._tables, waits, forgives=True, known=self._of_versions)

    def find_start_cause(self, service: Service) -> Halt | None:
        """Like `find_cause`, for replicas of any version. A dependency whose admitted version is starting is no
        cause."""

        def list_further(other: Service) -> Iterable[Prerequisite]:
            return waits_to_start(self._tables, other) if other.pending else ()

        halt = follow_waits(self._tables, waits_to_start(self._tables, service), list_further, self._of_starts)
        return halt or (None if service.admitted else self.find_cause(service))


def _list_start_order(tables: ClusterTables, service: Service) -> Iterator[Prerequisite]:
    """Yield what a version that may run still waits for: its dependencies if it has been stopped, and jobs that run
    again because their data has gone back in time."""
    if not service.spec.depends_on:
        return
    repeated = [job.name for job in list_jobs(service, tables.services) if job.rerun == "begun" and job.replicas]
    conditions = dict.fromkeys(repeated, "completed")
    if not (service.has_begun or service.spec.is_job):
        conditions = _select_start_conditions(tables, service) | conditions
    elif service.spec.is_cron and not service.has_begun:
        conditions = _select_run_conditions(tables, service) | conditions
    for name, condition in conditions.items():
        if is_met(tables.services.find(name), condition, tables):
            continue
        wait = await_condition(tables, name, condition)
        if is_forgiven(tables, service, wait, is_repair=False):
            continue
        if name in repeated or not _starts_despite(tables, service, wait):
            yield wait


def _select_start_conditions(tables: ClusterTables, service: Service) -> dict[str, str]:
    """Select the conditions of a start. The admitted version does not need the servers that a newer one has added."""
    conditions: dict[str, str] = dict(service.spec.depends_on)
    if service.previous is None or not any(waits_for(tables, service)):
        return conditions
    known = service.previous[1].depends_on
    return {name: condition for name, condition in conditions.items() if name in known or condition == "completed"}


def _select_run_conditions(tables: ClusterTables, service: Service) -> dict[str, str]:
    """Select the conditions of a cron service's first run after a start or a restore. It waits for dependencies that
    are starting with it, but no new version or failure holds up a schedule."""
    conditions = _select_start_conditions(tables, service)
    return {name: condition for name, condition in conditions.items() if _is_starting(tables, name, condition)}


def _is_starting(tables: ClusterTables, name: str, condition: str) -> bool:
    service = tables.services.find(name)
    if service is None:
        return False
    # A server's first version has no update whose end would prove it.
    if is_unproven(service) and (service.spec.is_job or service.update is not None):
        return False
    return search_halt(tables, [await_condition(tables, name, condition)], forgives=False) is None


def _starts_despite(tables: ClusterTables, service: Service, wait: Prerequisite) -> bool:
    """Check whether a service starts although the job that it waits for has failed. If it was stopped before the
    release, that may have been for this migration, so it stays down until the user starts it."""
    update = service.update
    was_running = update is not None and update.previous_ran and not is_admitted(service)
    if wait.condition != "completed" or not (service.skips_jobs or was_running):
        return False
    if service.has_paused_update:
        return True
    halt = search_halt(tables, [wait], forgives=False)
    return halt is not None and halt.kind != "stopped"  # A job that is started with it runs first.
