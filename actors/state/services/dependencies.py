"""The conditions of `depends_on`, as met by any version of a service. `admission/` decides who waits for them."""

from collections.abc import Iterable

from ..rules import Rules
from ..specs.circles import find_circle
from ..specs.service import wanted_runtime
from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service, ServiceTable, has_finished
from ..values.task_states import TaskState

LONGEST_CIRCLE = 50
"""The maximum number of services that are searched for a circular dependency to report."""


def describe_condition(name: str, condition: str, tables: ClusterTables) -> str:
    """Name a condition, in words that follow "waiting for". If it cannot be met, say what to do."""
    return f"{name} to be {condition}{_why_never(name, condition, tables)}"


def wait_for_dependencies(services: ServiceTable, service: Service) -> None:
    """Make a service wait for its dependencies as if it were new, unless a user has stopped or removed one of them."""
    dependencies = [services.find(name) for name in service.spec.depends_on]
    if dependencies and all(other is not None and other.replicas for other in dependencies):
        service.has_begun = service.skips_jobs = False


def circle_of(service: Service, tables: ClusterTables) -> tuple[str, ...]:
    """The services of a circular dependency, starting and ending with this one. Empty if there is none.

    Services that have started no longer wait. If there are many services, only the nearest ones are searched.
    """

    def waits_for(name: str) -> Iterable[str]:
        found = tables.services.find(name)
        return () if found is None or found.has_begun else found.spec.depends_on

    return find_circle(service.name, waits_for, LONGEST_CIRCLE)


def is_met(other: Service | None, condition: str, tables: ClusterTables) -> bool:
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


def never_completes(service: Service) -> bool:
    return not service.spec.is_job and service.spec.restart.condition == "any"


def _why_never(name: str, condition: str, tables: ClusterTables) -> str:
    """Why the condition cannot be met before a user changes something. Empty if it can."""
    other = tables.services.find(name)
    if other is None:
        return f" (there is no service {name}: create it, or remove it from depends_on)"
    if not other.replicas and not other.spec.is_cron:
        return f" ({name} has no replicas)"
    if condition == "completed" and never_completes(other):
        hint = "wait for it to be started or healthy, or give it the restart condition on-failure"
        return f" ({other.name} is restarted whenever it ends, so it never completes: {hint})"
    given_up = other.done - other.completed
    # A single replica that runs or has run is sufficient for `started`.
    if not given_up or (condition == "started" and given_up < other.replicas):
        return ""
    told = f"{other.name} has given up {given_up} of {other.replicas} replicas"
    # The results of service calls record these words.
    if tables.rules >= Rules.ADVICE_KEEPS_DEPENDENCIES:
        return f" ({told}: fix it and deploy it again)"
    is_older = tables.rules < Rules.RETRIES_ARE_ADVISED
    advice = "fix it and change its force_update to start it again" if is_older else "fix it and deploy it again"
    if other.spec.pre_start_of and tables.rules >= Rules.RUNNING_JOBS_FINISH:
        return f" ({told}: {advice}, or remove it from pre_start)"
    return f" ({told}: {advice}, or remove it from depends_on)"
