"""Restarts replicas without an update, so that the service keeps its version: a single replica, or all replicas of a
service whose new version waits."""

from shlex import quote

from ..rules import Rules
from ..tables import restarts
from ..tables.cluster_tables import ClusterTables
from ..tables.pre_start import steps_of
from ..tables.services import Service
from ..tables.version_that_ran import has_older_to_start
from ..tables.versions import only_restarts
from ..values.changes import Change
from ..values.records import Refused
from .like_compose import number_replica, set_stopped
from .order.older_order import runs_older_version_for_job
from .running_jobs import find_running_user


def restart_replica(tables: ClusterTables, change: Change, service: Service, number: int) -> None:
    """Stop the replica with this number in its name, and have a new one started in its slot. Raises Refused."""
    _check_service(tables, service)
    _restart_slots(tables, change, service, [_find_slot(tables, service, number)])


def runs_older_version(tables: ClusterTables, service: Service) -> bool:
    """Check whether the admitted version runs while a newer one waits. Another update would restart nothing."""
    if service.follows_older_order:
        return runs_older_version_for_job(tables, service)
    lacks_backup = tables.rules >= Rules.HELD_RELEASES_KEEP_THE_OLD_VERSION and tables.releases.lacks_backup(service)
    if not service.awaits_admission or (service.awaits_backup and not lacks_backup) or service.spec.standbys:
        return False
    if only_restarts(service, service.admitted or 0) and not steps_of(service, tables.services):
        return False
    return has_older_to_start(tables, service) and find_running_user(tables, service) is None


def restart_held_replicas(tables: ClusterTables, change: Change, service: Service) -> None:
    """Restart all replicas at once, with the version that ran."""
    idle = restarts.slots_of(service.restarts, *restarts.IDLE).tolist()
    slots = {*tables.replicas_of(service).slots.tolist(), *idle}
    _restart_slots(tables, change, service, sorted(slots))


def _restart_slots(tables: ClusterTables, change: Change, service: Service, slots: list[int]) -> None:
    tables.stop_or_lose(change, tables.replicas_of(service).in_slots(slots))
    # Like an interruption, this is no crash. It also keeps the slot, and so the name and the data.
    service.set_restarts(restarts.interrupted(service.restarts, slots, tables.clock_ms))
    for slot in slots:
        set_stopped(tables, change, service, slot, is_stopped=False)
    tables.mark_for_recount((service.number,))
    tables.services.settle(service)


def _check_service(tables: ClusterTables, service: Service) -> None:
    name, spec = service.name, service.spec
    if service.is_stopped:
        raise Refused("invalid", f"{name} is stopped; start it first")
    if spec.standbys or spec.cluster is not None:
        raise Refused("invalid", f"the replicas of {name} have to restart in order; restart the whole service")
    if spec.is_job:
        raise Refused("invalid", f"{name} is a job, whose replicas run together; restart the whole service")
    if not service.follows_older_order and (job := find_running_user(tables, service)):
        advice = f"wait for its end, or end it with `raftyard stop {quote(job.name)}`"
        raise Refused("invalid", f"{name} may be in use by the running job {job.name}; {advice}")
    if service.has_active_update and not runs_older_version(tables, service):
        raise Refused("invalid", f"{name} is being updated, which replaces its replicas; wait until that has ended")


def _find_slot(tables: ClusterTables, service: Service, number: int) -> int:
    """Find the slot of the replica with this number, including slots whose replica has ended. Raises Refused."""
    versions = dict.fromkeys(restarts.slots_of(service.restarts, *restarts.IDLE).tolist(), service.template)
    versions |= {task.slot: task.version for task in tables.replicas_of(service)}
    for slot, version in sorted(versions.items()):
        if number_replica(tables, service, slot, version) == number:
            return int(slot)
    raise Refused("invalid", f"{service.name} has no replica {number}; `raftyard ps` lists its replicas")
