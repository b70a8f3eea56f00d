"""The dependencies that a service waits for before its first replica starts."""

from __future__ import annotations

import itertools
from collections.abc import Iterable

from ..rules import Rules
from ..specs.circles import find_circle
from ..specs.service import has_docker_networks, wanted_runtime
from ..tables.cluster_tables import ClusterTables
from ..tables.pre_start import find_owner, steps_of, stops_for_steps, takes_turns
from ..tables.services import Service, ServiceTable, has_finished, jobs_under_way, list_jobs
from ..tables.version_that_ran import BY_STEP, has_older_to_start
from ..tables.versions import is_unproven
from ..values.task_states import TaskState
from .failed_jobs import find_failed_job
from .running_jobs import list_awaited_runs, list_needs, runs_once

LONGEST_CIRCLE = 50
"""The maximum number of services that are searched for a circular dependency to report."""
BACKUPS = "the backup before the release"
IMAGE_CHECK = "the check for newer images"


def unmet(service: Service, tables: ClusterTables, most: int | None = None) -> tuple[str, ...]:
    """What the service still waits for, in words. Conditions that can never be met are
    reported as such, with a suggestion. `most` is the maximum number of conditions, None = all."""
    if service.spec.is_job and (runs := list_awaited_runs(tables, service)):
        return runs
    conditions = _not_so(_list_conditions(service, tables), tables, most)
    return conditions or _unmet_for_step(service, tables) or _unmet_for_first_start(service, tables)[:most]


def _list_conditions(service: Service, tables: ClusterTables) -> Iterable[tuple[str, str]]:
    """List the (service, condition) pairs that a service waits for."""
    conditions = service.spec.depends_on.items()
    if not conditions:
        return conditions
    if service.has_begun:
        return _list_later_conditions(service, tables)
    if service.skips_jobs:
        needed = service.spec.depends_on
    elif _starts_as_before(service, tables):
        assert service.previous is not None
        needed = service.previous[1].depends_on
    else:
        return conditions
    servers = [(name, condition) for name, condition in conditions if name in needed and condition != "completed"]
    return [*servers, *_list_later_conditions(service, tables)]


def _starts_as_before(service: Service, tables: ClusterTables) -> bool:
    """Check whether a stopped service starts with the version that ran, because its update has come to a halt. While a
    job is still running, it stays down: the user may have stopped it for that migration."""
    if service.update is None or not service.update.previous_ran or service.previous is None:
        return False
    has_halted = service.is_paused or find_failed_job(service, tables.services) is not None
    return has_halted and has_older_to_start(tables, service)


def _list_later_conditions(service: Service, tables: ClusterTables) -> list[tuple[str, str]]:
    """List what a service still waits for once it has started: jobs that run again because their data was restored to
    an earlier state, and its turn among `pre_start` steps."""
    jobs = list_jobs(service, tables.services)
    awaited = [job.name for job in jobs if job.rerun == "begun" and job.replicas]
    if jobs and takes_turns(service, tables.services):
        if not _may_return_before_steps(service, tables):
            awaited += jobs_under_way(service, tables.services)
        is_opened = service.last_started == BY_STEP and service.is_paused
        awaited += [step.name for step in steps_of(service, tables.services) if step.placed or is_opened]
    return [(name, "completed") for name in dict.fromkeys(awaited)]


def _may_return_before_steps(service: Service, tables: ClusterTables) -> bool:
    """Check whether the previously running version may start again, because it is not yet time for the `pre_start`
    steps to run."""
    if service.spec.pre_start_of or tables.version_to_start(service) in (None, service.template):
        return False
    return not is_in_way_of_step(service, tables)


def _unmet_for_first_start(service: Service, tables: ClusterTables) -> tuple[str, ...]:
    """Say which updates a new service or the next run of a job waits for. Neither has replicas to replace, so
    `unmet_for_update` does not hold them back."""
    if tables.rules < Rules.NEW_DEPENDENCIES_ARE_AWAITED or not service.replicas:
        return ()
    is_new = not service.has_begun and is_unproven(service)
    is_due = runs_once(service) and not (service.placed or service.done)
    if is_due and _may_get_newer_dependency(service, tables):
        return (IMAGE_CHECK,)
    return _describe_updates(_list_replaced_dependencies(service, tables)) if is_new or is_due else ()


def _may_get_newer_dependency(service: Service, tables: ClusterTables) -> bool:
    dependencies = [tables.services.find(name) for name, _ in list_needs(service, tables.services)]
    return any(other is not None and other.is_looking for other in dependencies)


def _describe_updates(names: Iterable[str]) -> tuple[str, ...]:
    return tuple([f"{name} to be updated" for name in dict.fromkeys(names)])


def _list_replaced_dependencies(service: Service, tables: ClusterTables) -> list[str]:
    """List the dependencies whose new replicas have to be healthy first, and are not yet. A job also waits for the
    others to start, because their replacement would interrupt it. An update that a failed job holds up is ignored."""
    if tables.rules < Rules.NEW_DEPENDENCIES_ARE_AWAITED:
        return []
    replaced = []
    for name, condition in list_needs(service, tables.services):
        other = tables.services.find(name)
        if other is None or not (condition == "healthy" or runs_once(service)):
            continue
        needed = TaskState.RUNNING if condition == "healthy" else TaskState.STARTING
        if _is_being_replaced(other, tables, needed) and find_failed_job(other, tables.services) is None:
            replaced.append(name)
    return replaced


def _unmet_for_step(step: Service, tables: ClusterTables) -> tuple[str, ...]:
    """Say what else a `pre_start` step waits for. Empty for other services."""
    owner = find_owner(step, tables.services)
    if owner is None or step.done or step.placed:
        return ()
    if changing := _list_changing(owner, tables):
        return changing
    if not stops_for_steps(owner, tables.services):
        return ()
    # A service that does not wait for the step could start a replica at any time.
    is_awaited = (step.name, "completed") in _list_conditions(owner, tables) or not owner.replicas
    has_replicas = bool(tables.tasks.of_service(owner.number).on(tables.nodes.ready))
    return () if is_awaited and not has_replicas else (f"{owner.name} to be stopped",)


def _list_changing(owner: Service, tables: ClusterTables) -> tuple[str, ...]:
    """Say what would interrupt the steps of a service: a newer image, or the replacement of a dependency."""
    members = (owner, *steps_of(owner, tables.services))
    if any(member.awaits_backup for member in members):
        return (BACKUPS,)
    may_change = tables.rules >= Rules.NEW_DEPENDENCIES_ARE_AWAITED and _may_get_newer_dependency(owner, tables)
    if may_change or any(member.is_looking for member in members):
        return (IMAGE_CHECK,)
    return _describe_updates(_list_unstarted_dependencies(owner, tables))


def _list_unstarted_dependencies(service: Service, tables: ClusterTables) -> list[str]:
    """List the dependencies that are being replaced, and whose new replicas have not all started."""
    return [name for name in service.spec.depends_on if _is_being_replaced(tables.services.find(name), tables)]


def is_in_way_of_step(service: Service, tables: ClusterTables) -> bool:
    """Check whether a `pre_start` step only waits for the replicas of its service to end."""
    if not stops_for_steps(service, tables.services) or _list_changing(service, tables):
        return False
    due = [step for step in steps_of(service, tables.services) if step.done < step.replicas]
    return any(not _not_so(_list_conditions(step, tables), tables) for step in due)


def is_waiting(service: Service, tables: ClusterTables, met: dict[tuple[str, str], bool]) -> bool:
    """Whether anything is unmet. `met` contains the conditions that were already examined in the same state, because
    hundreds of services can depend on the same ones."""
    for name, condition in _list_conditions(service, tables):
        if (name, condition) not in met:
            met[name, condition] = _is_met(tables.services.find(name), condition, tables)
        if not met[name, condition]:
            return True
    if _unmet_for_first_start(service, tables):
        return True
    if not service.spec.is_job:
        return False
    if service.departure is not None:
        return True  # It only finishes the runs that have begun.
    return bool(list_awaited_runs(tables, service) or (service.spec.pre_start_of and _unmet_for_step(service, tables)))


def wait_for_dependencies(services: ServiceTable, service: Service) -> None:
    """Make a service wait for its dependencies as if it were new, unless a user has stopped or removed one of them."""
    dependencies = [services.find(name) for name in service.spec.depends_on]
    if dependencies and all(other is not None and other.replicas for other in dependencies):
        service.has_begun = service.skips_jobs = False


def unmet_for_update(service: Service, tables: ClusterTables) -> tuple[str, ...]:
    """The dependencies that replicas of a new version wait for: jobs that have not finished, runs that they would
    disturb, and the updates of services that it needs or restarts with. While its release is waiting for backups, only
    that is reported."""
    if service.awaits_backup:
        return (BACKUPS,)
    jobs = _not_so([(name, "completed") for name in jobs_under_way(service, tables.services)], tables)
    is_updating = service.update is not None and service.update.state == "updating"
    others = [tables.services.find(name) for name in service.spec.restarts_with if is_updating]
    awaited = [other.name for other in others if other and other.update and other.update.is_active]
    if is_updating and is_unproven(service):
        awaited += _list_replaced_dependencies(service, tables)
    if is_updating and has_docker_networks(service.spec):
        # Names lead to containers there, so a program that resolves them once has to start after their replacement.
        awaited += _list_unstarted_dependencies(service, tables)
    runs = list_awaited_runs(tables, service) if service.update is not None and service.update.is_active else ()
    return (*runs, *jobs, *_describe_updates(awaited))


def _is_being_replaced(service: Service | None, tables: ClusterTables, needed: TaskState = TaskState.STARTING) -> bool:
    """Check whether a service is being updated, and some of its new replicas have not reached the `needed` state."""
    if service is None or service.spec.is_job or service.update is None or not service.update.is_active:
        return False
    started = tables.replicas_of(service).of_version(service.template).at_least(needed)
    return len(started) < service.replicas - service.done


def _not_so(conditions: Iterable[tuple[str, str]], tables: ClusterTables, most: int | None = None) -> tuple[str, ...]:
    found = (
        f"{name} to be {condition}{_why_never(name, condition, tables)}"
        for name, condition in conditions
        if not _is_met(tables.services.find(name), condition, tables)
    )
    return tuple(itertools.islice(found, most))


def circle_of(service: Service, tables: ClusterTables) -> tuple[str, ...]:
    """The services of a circular dependency, starting and ending with this one. Empty if there is none.

    Services that have started no longer wait. If there are many services, only the nearest ones are searched.
    """

    def waits_for(name: str) -> Iterable[str]:
        found = tables.services.find(name)
        return () if found is None or found.has_begun else found.spec.depends_on

    return find_circle(service.name, waits_for, LONGEST_CIRCLE)


def _is_met(other: Service | None, condition: str, tables: ClusterTables) -> bool:
    if other is None:
        return False
    if condition == "completed":
        return has_finished(other)
    running = len(tables.replicas_of(other).running())
    if condition == "started":
        has_notices = tables.rules >= Rules.NODES_REPORT_NOTICES
        return running > 0 or other.completed > 0 or (has_notices and _has_started(other, tables))
    if other.spec.standbys:
        return _is_primary_running(other, tables) if tables.rules >= Rules.CLIENTS_AWAIT_THE_PRIMARY else running > 0
    return running + other.completed >= other.replicas > 0


def _is_primary_running(service: Service, tables: ClusterTables) -> bool:
    """Check whether the primary of a database is running. A running standby is not enough, because the primary only
    admits clients after a standby has started. While the log names no primary, any member counts, because previews hold
    no elections."""
    database, running = tables.databases.get(service.name), tables.replicas_of(service).running()
    primary = None if database is None else database.group.primary
    return bool(running if primary is None else running.in_slots([primary + 1]))


def _has_started(other: Service, tables: ClusterTables) -> bool:
    """Whether a container or process of the service has started, as for `service_started` in Compose: it need not be
    healthy, and may have ended. Simulated replicas start when they are running."""
    if not tables.nodes.has_real or wanted_runtime(other.spec) == "simulated":
        return False
    if tables.replicas_of(other).at_least(TaskState.STARTING).on(tables.nodes.is_real):
        return True
    return any(exit.code is not None for exit in other.exits)


def _why_never(name: str, condition: str, tables: ClusterTables) -> str:
    """Why the condition cannot be met before a user changes something. Empty if it can."""
    other = tables.services.find(name)
    if other is None:
        return f" (there is no service {name}: create it, or remove it from depends_on)"
    if not other.replicas and not other.spec.is_cron:
        return f" ({name} has no replicas)"
    if condition == "completed" and not other.spec.is_job and other.spec.restart.condition == "any":
        hint = "wait for it to be started or healthy, or give it the restart condition on-failure"
        return f" ({other.name} is restarted whenever it ends, so it never completes: {hint})"
    given_up = other.done - other.completed
    # A single replica that runs or has run is sufficient for `started`.
    if not given_up or (condition == "started" and given_up < other.replicas):
        return ""
    told = f"{other.name} has given up {given_up} of {other.replicas} replicas"
    # The results of service calls record these words.
    is_older = tables.rules < Rules.RETRIES_ARE_ADVISED
    advice = "fix it and change its force_update to start it again" if is_older else "fix it and deploy it again"
    if other.spec.pre_start_of and tables.rules >= Rules.RUNNING_JOBS_FINISH:
        return f" ({told}: {advice}, or remove it from pre_start)"
    return f" ({told}: {advice}, or remove it from depends_on)"
