"""Replaces one replica of a service. Its siblings keep running, and the service keeps its version."""

from __future__ import annotations

from ..tables import restarts
from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service
from ..values.changes import Change
from ..values.records import Refused
from .like_compose import number_replica, set_stopped


def restart_replica(tables: ClusterTables, change: Change, service: Service, number: int) -> None:
    """Stop the replica with this number in its name, and have a new one started in its slot. Raises Refused."""
    _check_service(service)
    slot = _find_slot(tables, service, number)
    tables.stop_or_lose(change, tables.replicas_of(service).in_slots([slot]))
    # Like an interruption, this is no crash. It also keeps the slot, and so the name and the data.
    service.set_restarts(restarts.interrupted(service.restarts, [slot], tables.clock_ms))
    set_stopped(tables, change, service, slot, is_stopped=False)
    tables.suspect((service.number,))
    tables.services.settle(service)


def _check_service(service: Service) -> None:
    name, spec = service.name, service.spec
    if service.is_stopped:
        raise Refused("invalid", f"{name} is stopped; start it first")
    if spec.standbys or spec.cluster is not None:
        raise Refused("invalid", f"the replicas of {name} have to restart in order; restart the whole service")
    if spec.is_job:
        raise Refused("invalid", f"{name} is a job, whose replicas run together; restart the whole service")
    if service.update is not None and service.update.is_active:
        raise Refused("invalid", f"{name} is being updated, which replaces its replicas; wait until that has ended")


def _find_slot(tables: ClusterTables, service: Service, number: int) -> int:
    """Find the slot of the replica with this number, including slots whose replica has ended. Raises Refused."""
    versions = dict.fromkeys(restarts.slots_of(service.restarts, *restarts.IDLE).tolist(), service.template)
    versions |= {task.slot: task.version for task in tables.replicas_of(service)}
    for slot, version in sorted(versions.items()):
        if number_replica(tables, service, slot, version) == number:
            return int(slot)
    raise Refused("invalid", f"{service.name} has no replica {number}; `raftyard ps` lists its replicas")
