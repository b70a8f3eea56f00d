"""Records the slots whose replicas were stopped or have ended, so that their hosts keep the containers.

Docker considers a volume unused once no container mounts it, and `docker volume prune` then deletes it. So a slot's
last container stays until the slot runs again, the service no longer needs the slot, or its data is on another host.
`replicas/engine/kept_containers.py` is the host's part.
"""

from msgspec.structs import replace

from ..rules import Rules
from ..specs.service import is_temporary, runtime_of, wanted_runtime
from ..specs.volumes import of_slot
from ..values.changes import Change
from ..values.like_compose import LastContainer, RestingSlot
from ..values.task_states import TaskState
from . import restarts
from .cluster_tables import ClusterTables
from .services import Service
from .tasks import Tasks

MAX_JOB_CONTAINERS = 100
"""A job can work through far more replicas than its hosts could hold at once."""


def record_stop(tables: ClusterTables, change: Change, service: Service) -> None:
    """Keep the containers of a service that is being stopped, including any that have ended earlier."""
    replicas = tables.replicas_of(service)
    # A replica that has not begun to start has no container, but its predecessor may have one.
    containers = _locate_containers(tables, service, replicas) | service.resting_slots
    containers |= _locate_containers(tables, service, replicas.at_least(TaskState.STARTING))
    _store(tables, change, service, {slot: replace(last, was_stopped=True) for slot, last in containers.items()})


def cancel_resumes(tables: ClusterTables, change: Change, service: Service) -> None:
    """Note that the stopped containers of a service cannot start again, so that its replicas may start anywhere."""
    resting = {slot: replace(last, was_stopped=False) for slot, last in service.resting_slots.items()}
    _store(tables, change, service, resting)


def record_ends(tables: ClusterTables, change: Change, service: Service, ended: Tasks) -> None:
    """Keep the containers of replicas that have ended although they should run."""
    created = ended - ended.in_state(TaskState.REJECTED)
    if containers := _locate_containers(tables, service, created):
        _store(tables, change, service, service.resting_slots | containers)
        forget_surplus(tables, change, service)


def _locate_containers(tables: ClusterTables, service: Service, tasks: Tasks) -> dict[int, LastContainer]:
    """Say where these tasks have their containers, by slot. One-off commands and `pre_start` steps only borrow the
    volumes of another service, so their containers are not kept."""
    spec, nodes = service.spec, tables.nodes
    if tables.rules < Rules.ENDED_CONTAINERS_ARE_KEPT or not nodes.has_real:
        return {}
    if wanted_runtime(spec) != "container" or is_temporary(spec) or spec.pre_start_of:
        return {}
    return {
        task.slot: LastContainer(node=task.node)
        for task in tasks.on(nodes.is_real)
        if runtime_of(spec, nodes.records[task.node].runtimes) == "container"
    }


def forget_running(tables: ClusterTables, change: Change, running: Tasks) -> None:
    """Forget the slots that run again."""
    for number in running.service_numbers():
        service = tables.services.all[number]
        if service.resting_slots:
            slots = frozenset(running.of_services([number]).slots.tolist())
            others = {slot: last for slot, last in service.resting_slots.items() if slot not in slots}
            _store(tables, change, service, others)
            forget_surplus(tables, change, service)


def forget_surplus(tables: ClusterTables, change: Change, service: Service) -> None:
    """Forget the slots beyond the number of replicas, after scaling down, or once other slots have replaced them."""
    if not service.resting_slots or service.is_stopped:
        return
    spec, replicas = service.spec, tables.replicas_of(service)
    if spec.is_global:
        room = len(service.resting_slots)
    else:
        wanted = service.replicas if spec.autoscale else max(service.replicas, spec.replicas)
        room = max(0, wanted - len(replicas.running()))
    if spec.is_job:
        room = min(room, MAX_JOB_CONTAINERS)
    if len(service.resting_slots) > room:
        in_use = {*replicas.slots.tolist(), *restarts.slots_of(service.restarts, *restarts.IDLE).tolist()}
        slots = sorted(service.resting_slots, key=lambda slot: (slot not in in_use, slot))
        _store(tables, change, service, {slot: service.resting_slots[slot] for slot in slots[:room]})


def forget_moved(tables: ClusterTables, change: Change) -> None:
    """Forget the slots whose data is now on another host, because `docker start` would revive them with old data."""
    for service in tables.services:
        if service.resting_slots:
            resting = service.resting_slots.items()
            _store(tables, change, service, {slot: last for slot, last in resting if _has_data(tables, service, slot)})


def _has_data(tables: ClusterTables, service: Service, slot: int) -> bool:
    """Check whether the container of a slot is where the data of its volumes is."""
    engine, places = tables.nodes.engine_of(service.resting_slots[slot].node), tables.volumes.places
    return all(engine in places[name].engines for name in of_slot(service.volumes, slot) if name in places)


def forget_service(tables: ClusterTables, change: Change, service: Service) -> None:
    """Forget all slots of a service that is being removed."""
    _store(tables, change, service, {})


def _store(tables: ClusterTables, change: Change, service: Service, resting: dict[int, LastContainer]) -> None:
    """Replace the resting slots of a service, and tell the engines that this concerns."""
    before = service.resting_slots
    if resting == before:
        return
    changed = [slot for slot in before | resting if before.get(slot) != resting.get(slot)]
    nodes = [slots[slot].node for slot in changed for slots in (before, resting) if slot in slots]
    engines = dict.fromkeys(map(tables.nodes.engine_of, nodes))
    service.resting_slots = resting
    change.touch([node.number for node in tables.nodes.with_engine(*engines)])


def find_stopped_nodes(service: Service) -> dict[int, int]:
    """Return the nodes with the containers that `start` continues with, by slot."""
    if service.spec.is_cron or service.spec.standbys:
        return {}  # Each run starts afresh, and so does each member of a database.
    return {slot: last.node for slot, last in service.resting_slots.items() if last.was_stopped}


def list_resting_slots(tables: ClusterTables, node: int) -> tuple[RestingSlot, ...]:
    """List the resting slots whose containers are on the engine of a node."""
    engine, listed = tables.nodes.engine_of(node), []
    for service in tables.services:
        if not service.resting_slots:
            continue
        stopped = find_stopped_nodes(service)
        for slot, last in service.resting_slots.items():
            if tables.nodes.engine_of(last.node) == engine:
                listed.append(RestingSlot(service.name, slot, was_stopped=last.was_stopped, resumes=slot in stopped))
    return tuple(listed)
