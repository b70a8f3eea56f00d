"""Stops and starts services of any mode. A stopped service keeps its spec, its version and its data."""

from collections.abc import Mapping

import msgspec

from ..rules import Rules
from ..specs.service import ServiceSpec
from ..tables.cluster_tables import ClusterTables
from ..tables.resting_slots import record_stop
from ..tables.services import Service, desired, has_failed
from ..values.changes import Change
from ..values.records import Refused
from . import updates
from .like_compose import count_stopped, forget_stops
from .order.older_order import may_skip_jobs
from .retries import retry_failures, start_completed
from .served import remember_if_served


def stop_replicas(tables: ClusterTables, change: Change, service: Service) -> bool:
    """Stop a service, including its schedule and its autoscaler. Returns False if it was stopped already."""
    if service.is_stopped:
        return False
    remember_if_served(tables, service)
    service.is_stopped = True
    record_stop(tables, change, service)
    tables.stop_all(change, service)
    service.set_restarts(b"")
    if service.cron is not None:
        # Runs that fall into the pause are neither missed nor made up for.
        service.cron = msgspec.structs.replace(service.cron, decided_ms=None)
    _set_replicas(tables, change, service, 0)
    return True


def start_replicas(tables: ClusterTables, change: Change, service: Service) -> bool:
    """Start a service, which waits for its dependencies like a new one. Returns False if it was not stopped."""
    forget_stops(tables, change, service)
    if not service.is_stopped or service.has_made_way:
        return False
    service.is_stopped = service.has_begun = service.skips_jobs = False
    _set_replicas(tables, change, service, desired(service.spec, None, 0, scales=True))
    if service.spec.is_job and has_failed(service) and tables.rules >= Rules.MIGRATIONS_ARE_NOT_SKIPPED:
        updates.go_on(service, change, tables.clock_ms)
    return True


def start_on_request(tables: ClusterTables, change: Change, service: Service) -> bool:
    """Like `start_replicas`, but a version that may run does not wait for a job that has failed since."""
    is_started = start_replicas(tables, change, service)
    if service.follows_older_order:
        may_skip = may_skip_jobs(tables, service)
    else:
        may_skip = bool(service.admitted) and not service.skips_jobs and bool(service.spec.depends_on)
    if service.has_begun or not may_skip:
        return is_started
    service.skips_jobs = True
    tables.mark_for_recount((service.number,))
    return True


def start_exited(tables: ClusterTables, change: Change, service: Service) -> bool:
    """Start the replicas that have exited, and would not restart by themselves. Returns whether there are any."""
    if tables.rules < Rules.STARTS_INCLUDE_EXITED_REPLICAS or service.spec.is_job or not service.done:
        return False
    retry_failures(tables, change, service)
    start_completed(tables, service)
    return True


def check_may_start(service: Service) -> None:
    """Raise Refused if a service was stopped for its successor. It would conflict with the successor, or find data that
    the successor has changed."""
    if service.has_made_way:
        advice = "roll back the whole stack, or put the service back into its file"
        raise Refused("invalid", f"{service.name} was stopped for its successor; to run it again, {advice}")


def list_kept_stops(tables: ClusterTables, specs: Mapping[str, ServiceSpec]) -> tuple[str, ...]:
    """Select the services that the user has stopped. A service that a release has stopped starts again."""
    displaced: list[str] = []
    for leaver in tables.services.leavers():
        assert leaver.departure is not None
        displaced += leaver.departure.displaced
    stopped = []
    for name in specs:
        service = tables.services.find(name)
        if service is not None and not service.has_made_way and name not in displaced and _is_stopped(tables, service):
            stopped.append(name)
    # A job only runs for a moment, and the services that wait for it could not be updated without it.
    running = [spec for name, spec in specs.items() if name not in stopped]
    awaited = [name for spec in running for name, condition in spec.depends_on.items() if condition == "completed"]
    return tuple([name for name in stopped if name not in awaited])


def _is_stopped(tables: ClusterTables, service: Service) -> bool:
    """Check whether a service was stopped, or all of its containers were stopped with Docker."""
    return service.is_stopped or 0 < service.replicas <= count_stopped(tables, service)


def _set_replicas(tables: ClusterTables, change: Change, service: Service, replicas: int) -> None:
    service.set_replicas(replicas)
    tables.mark_for_recount((service.number,))
    tables.services.settle(service)
    change.emit("service-set", service=service.name, replicas=replicas, version=service.version)
