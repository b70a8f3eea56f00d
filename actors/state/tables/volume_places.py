"""Records where the data of volumes is, as replicas start, report and move."""

from collections.abc import Callable

from msgspec.structs import replace

from ..rules import Rules
from ..specs.directories import is_directory
from ..specs.volumes import Volume, anonymous, is_among, is_anonymous, of_slot, slot_with, volumes_of
from ..values.changes import Change
from ..values.copies import Pool
from ..values.task_states import TaskState
from . import exit_history
from .tasks import Task, Tasks
from .versions import pinned_image
from .volumes import VolumeTable
lazy from .cluster_tables import ClusterTables
lazy from .services import Service


def claim(tables: ClusterTables, service: Service, slot: int, node: int) -> bool:
    """Claim a replica's volumes for the node where it is about to start, and return whether their data allows that.
    If so, volumes without a place get one there, and spare ones are in use again."""
    nodes, volumes = tables.nodes, tables.volumes
    engine, own = nodes.engine_of(node), of_slot(service.volumes, slot)
    is_there = (
        all(engine in volumes.engines_with(name) for name in own if volumes.copies(name))
        and not any(volumes.is_awaited(name) or name in volumes.without_data for name in own)
        and not any(volumes.moving.prevents_start(name, engine) for name in own)
        # A draining node only accepts replicas whose data it already has.
        and bool(nodes.open[node] or volumes.staying(own)[node])
    )
    for name in own:
        if is_there and name not in volumes.places:
            volumes.places[name] = Volume(name=name, engines=(engine,), is_used=bool(volumes.copies(name)))
        elif is_there and volumes.places[name].is_spare:
            volumes.places[name] = _reuse_spare(tables, volumes.places[name])
    return is_there


def _reuse_spare(tables: ClusterTables, spare: Volume) -> Volume:
    """No container has protected a spare volume from Docker's cleanup, so its replica starts even if it is gone."""
    must_exist = spare.has_data and tables.rules < Rules.SCALING_KEEPS_VOLUMES
    return replace(spare, is_spare=False, has_data=must_exist)


def take_report(tables: ClusterTables, reported: Tasks) -> None:
    """Record that the volumes of replicas in new states have data, unless the engine has refused the first replica."""
    nodes, volumes = tables.nodes, tables.volumes
    if all(volume.is_used for volume in volumes.places.values()):
        return
    for task in reported.of_services([service.number for service in _users(tables)]):
        for name in mounted_by(tables, task):
            if name not in volumes.places or volumes.places[name].is_used:
                continue
            if task.state == TaskState.REJECTED:
                if not tasks_with(tables, name).before(TaskState.COMPLETE):
                    del volumes.places[name]
            elif task.state >= TaskState.STARTING:
                volumes.places[name] = Volume(name=name, engines=(nodes.engine_of(task.node),), is_used=True)


def volumes_at(service: Service, version: int) -> tuple[str, ...]:
    """The volumes of replicas of that version."""
    if version == service.template or service.spec.is_global:
        return service.volumes
    return volumes_of(service.template_at(version), service.owner)


def mounted_by(tables: ClusterTables, task: Task) -> tuple[str, ...]:
    """The volumes of a task."""
    return of_slot(volumes_at(tables.services.all[task.service], task.version), task.slot)


def _users(tables: ClusterTables) -> list[Service]:
    """List the services whose tasks may have volumes, so that a million other tasks need not be examined."""
    return [service for service in tables.services.all.values() if service.volumes or service.templates]


def tasks_with(tables: ClusterTables, *volumes: str) -> Tasks:
    """The tasks that mount any of these volumes, by service."""
    tasks, names = tables.tasks.of_services([service.number for service in _users(tables)]), frozenset(volumes)
    return tasks.where(lambda task: not names.isdisjoint(mounted_by(tables, task)))


def adopt(tables: ClusterTables) -> None:
    """Record the location of volumes whose replicas were started under older rules: the engine on which each is in use.
    If a volume is in use on several engines, each engine keeps its replicas and its data."""
    for service in _users(tables):
        _adopt(tables, service)


def adopt_directories(tables: ClusterTables) -> None:
    """Record where the directories of hosts are, for services that older rules have placed. Between two runs, a job's
    directories are where it last ran."""
    for service in tables.services.all.values():
        service.with_directories = True
    for service in _users(tables):
        _adopt(tables, service, is_directory)
    for service in _users(tables):
        if service.spec.is_job:
            _adopt_last_run(tables.volumes, service)
    tables.nodes.placement_version += 1


def _adopt_last_run(volumes: VolumeTable, job: Service) -> None:
    nodes = volumes.nodes
    history = exit_history.newest(job.history, exit_history.KEPT)
    last = next((past for past in history if past.state != TaskState.REJECTED), None)
    for name in filter(is_directory, job.volumes):
        if name not in volumes.places and last is not None and nodes.is_present[last.node]:
            volumes.places[name] = Volume(name=name, engines=(nodes.engine_of(last.node),), is_used=True)


def _adopt(tables: ClusterTables, service: Service, concerns: Callable[[str], bool] = bool) -> None:
    nodes, volumes, tasks = tables.nodes, tables.volumes, tables.tasks.of_service(service.number)
    for task in tasks.desired() or tasks:
        engine = nodes.engine_of(task.node)
        for name in filter(concerns, mounted_by(tables, task)):
            engines = tuple(dict.fromkeys([*_recorded(volumes, name), engine]))
            volumes.places[name] = Volume(name=name, engines=engines, is_used=True)


def _recorded(volumes: VolumeTable, name: str) -> tuple[str, ...]:
    """Return the engines on which a volume is known to be. For a directory, a location inferred from overlapping
    directories does not count."""
    return () if is_directory(name) and name not in volumes.places else volumes.engines_with(name)


def apply_engine_report(tables: ClusterTables, change: Change, number: int, *, was_real: bool) -> None:
    """Handle a node's report of its engine. Replicas that were assigned before the report have not started there, and
    are placed again where their data is."""
    nodes, volumes = tables.nodes, tables.volumes
    if tables.rules < Rules.VOLUMES_ARE_LISTED:
        return
    if nodes.has_real and not was_real:
        # Until now, no volume of any engine was known.
        new = [volume.name for volume in volumes.places.values() if not volume.is_used]
        gone = tasks_with(tables, *new).desired()
        for name in new:
            del volumes.places[name]
    else:
        engine, there = nodes.engine_of(number), tables.tasks.of_node(number).desired()
        gone = there.where(
            lambda task: any(engine not in volumes.engines_with(name) for name in mounted_by(tables, task))
        )
    change.touch(gone.node_numbers())
    tables.give_up(gone)


def record_image_volumes(tables: ClusterTables, service: Service, *, has_volumes: bool) -> bool:
    """Record whether the image of a service declares volumes, and return whether that is new. The service's containers
    are only created afterwards."""
    if has_volumes and tables.rules >= Rules.VANISHED_VOLUMES_WAIT:
        service.image_with_volumes = pinned_image(service, service.template)
    if tables.rules < Rules.VOLUMES_ARE_RECORDED or service.has_volumes == has_volumes:
        return False
    service.has_volumes = has_volumes
    if has_volumes:
        _adopt(tables, service)
    tables.services.settle(service)
    return True


def forget_slots(tables: ClusterTables, service: Service, tasks: Tasks | None = None) -> None:
    """Forget the anonymous volumes of slots that no longer exist: the slots of `tasks`, or by default all slots. If the
    removal may still be undone, the volumes are kept as spares (`state/services/removals.py`)."""
    if not tables.volumes.places:
        return
    removed = tables.removed.get(service.name)
    if removed is not None and removed.data_number is not None:
        places = anonymous_places(tables, service.name)
        for volume in [places[task.slot] for task in tasks or () if task.slot in places]:
            tables.volumes.places[volume.name] = replace(volume, is_spare=True)
        return
    name = anonymous(service.name)
    if tasks is None:
        gone = [known for known in tables.volumes.places if is_among(known, (name,))]
    else:
        gone = [volume for task in tasks for volume in of_slot((name,), task.slot)]
    for place in gone:
        tables.volumes.places.pop(place, None)


def anonymous_places(tables: ClusterTables, service: str) -> dict[int, Volume]:
    """Find the anonymous volumes of a service, in the order of their slots."""
    places, prefix = tables.volumes.places, f"{service}."
    owners = sorted([(*slot_with(name), name) for name in places if name.startswith(prefix) and is_anonymous(name)])
    return {slot: places[name] for owner, slot, name in owners if owner == service}


def list_slots_with_data(tables: ClusterTables, service: str) -> list[int]:
    """List the slots of a service that have anonymous volumes, in the order in which replicas should take them."""
    places = anonymous_places(tables, service)
    return sorted(places, key=lambda slot: places[slot].is_spare)


def forget_lost_slots(tables: ClusterTables, service: str) -> None:
    """Keep a returning service from waiting for anonymous volumes that were never used, or whose host has left."""
    for volume in anonymous_places(tables, service).values():
        if not volume.is_used or not tables.nodes.with_engine(*volume.engines):
            del tables.volumes.places[volume.name]


def forget_copy(tables: ClusterTables, engine: str, volume: str) -> None:
    """Forget a copy that an engine has deleted, or is about to delete."""
    volumes = tables.volumes
    if not is_directory(volume):
        volumes.record_found_volumes(engine, tuple([name for name in volumes.found.get(engine, ()) if name != volume]))


def tell_engines(tables: ClusterTables, change: Change, *engines: str) -> None:
    """Send these engines their assignments again, because the jobs for their volumes have changed."""
    change.touch([node.number for node in tables.nodes.with_engine(*engines)])


def places_changed(tables: ClusterTables, change: Change, *engines: str) -> None:
    """Tell the engines that volumes have changed places, and plan again: replicas with volumes may now be allowed
    elsewhere, or have to wait."""
    tables.nodes.placement_version += 1
    tell_engines(tables, change, *engines)
    tables.mark_for_recount([service.number for service in tables.services if service.volumes])


def store_pool(tables: ClusterTables, change: Change, pool: Pool) -> None:
    """Store a changed pool with its next revision, and send its hosts their orders. A pool without wanted volumes or
    engines is deleted."""
    volumes, before = tables.volumes, tables.volumes.pools.get(pool.stack)
    if pool != before:
        pools = volumes.pools | {pool.stack: replace(pool, revision=change.index)}
        volumes.pools = {stack: stored for stack, stored in sorted(pools.items()) if stored.wanted or stored.engines}
        tell_engines(tables, change, *pool.engines, *(before.engines if before else ()))
