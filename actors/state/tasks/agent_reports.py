"""Information from agents besides the states of tasks: the runtimes of a node, the image that a name refers to, and
why a replica has ended."""

import msgspec

from ...causes.memory import read_kill
from ..older_rollbacks import tracking
from ..rules import Rules
from ..services import image_lookups
from ..services.kept_images import record_brought
from ..services.like_compose import record_hostname, set_stopped
from ..services.starts import evidence
from ..simulation import stay_simulated as simulation
from ..tables.cluster_tables import ClusterTables
from ..tables.exit_history import Exit, MemoryKill, with_exits, with_kill
from ..tables.notices import take_notices
from ..tables.services import Service
from ..tables.volume_places import apply_engine_report, record_image_volumes
from ..values.changes import Change
from ..values.commands import Ended, Observe, Pin
from ..values.records import Outcome

MOST_REASON = 1_000
"""The number of characters to keep, from the end, where errors usually are."""


def observe(tables: ClusterTables, change: Change, command: Observe) -> Outcome:
    """Record the information. Repeating it changes nothing."""
    record = tables.nodes.known(command.node)
    runtimes = record.runtimes if command.runtimes is None else command.runtimes
    is_worker = record.is_worker if command.is_worker is None else command.is_worker
    engine = record.engine if command.engine is None else command.engine
    machine = record.machine if command.machine is None else command.machine
    now = msgspec.structs.replace(record, runtimes=runtimes, is_worker=is_worker, engine=engine, machine=machine)
    is_other = now != record
    was_real = tables.nodes.has_real
    if is_other:
        tables.set_node(now)
        change.touch([record.number])
        if (runtimes, engine) != (record.runtimes, record.engine):
            apply_engine_report(tables, change, record.number, was_real=was_real)
    if runtimes != record.runtimes:
        simulation.runtimes_changed(tables, was_real=was_real, since=command.since)
        change.emit("node-runtimes", name=command.node, runtimes=runtimes)
    take_answer = tracking.take_answer if tables.rules < Rules.RELEASES_ARE_RECORDED else image_lookups.take_answer
    pinned = [
        pin
        for pin in command.pins
        if (take_answer(tables, change, record.number, pin) if pin.lookup else _pin(tables, change, pin))
    ]
    ended = [exit for exit in command.ended if _take_exit(tables, change, record.number, exit)]
    is_found = command.volumes is not None and tables.volumes.record_found_volumes(
        tables.nodes.engine_of(record.number), command.volumes
    )
    is_noticed = command.notices is not None and take_notices(tables, record.number, command.notices)
    named = [task for task, hostname in command.hostnames if record_hostname(tables, task, hostname)]
    listening = [listener for listener in command.listeners if evidence.record_listener(tables, listener)]
    if not (is_other or pinned or ended or is_noticed or is_found or named or listening):
        return Outcome(duplicate=True)
    return Outcome(nodes=is_other, services=bool(pinned or ended or is_noticed or is_found or listening))


def _pin(tables: ClusterTables, change: Change, pin: Pin) -> bool:
    """Pin the image for all replicas of this version, unless it is already pinned."""
    service = tables.services.all.get(pin.number)
    if service is None or service.name != pin.service:
        return False
    if not pin.image:
        return pin.version == service.template and _take_volumes(tables, service, pin)
    if not service.pin(pin.version, pin.image):
        return False
    if (pin.version, pin.image) != service.kept_image:
        record_brought(service, service.template_at(pin.version).image, pin.image, tables.rules)
    _take_volumes(tables, service, pin)
    change.touch(tables.tasks.of_service(service.number).of_version(pin.version).node_numbers())
    change.emit("image-pinned", service=pin.service, version=pin.version, image=pin.image)
    return True


def _take_volumes(tables: ClusterTables, service: Service, pin: Pin) -> bool:
    """Record which volumes the image declares, and return whether that is new."""
    has_other_paths = service.volume_paths != pin.volume_paths
    if (has_other_paths or pin.image) and tables.rules >= Rules.DROPPED_VOLUMES_ARE_RECORDED:
        service.dropped_paths = tuple([path for path in service.volume_paths if path not in pin.volume_paths])
    if has_other_paths:
        service.volume_paths = pin.volume_paths
    return record_image_volumes(tables, service, has_volumes=pin.has_volumes) or has_other_paths


def _take_exit(tables: ClusterTables, change: Change, node: int, ended: Ended) -> bool:
    """Record why a task has ended unexpectedly. The reason arrives before the report of the end, after which the task
    is forgotten."""
    task = tables.desired_task(ended.task)
    if task is None or task.node != node:
        return False
    service, slot = tables.services.all[task.service], task.slot
    reason = ended.reason[-MOST_REASON:]
    exit = Exit(task=ended.task, slot=slot, code=ended.exit_code, reason=reason)
    if exit in service.exits:
        return False
    service.exits = with_exits(service.exits, (exit,))
    if tables.rules >= Rules.RUNS_AND_KILLS_ARE_COUNTED and (cause := read_kill(reason)) is not None:
        kill = MemoryKill(version=task.version, at_ms=tables.clock_ms, of_host=cause.of_host)
        service.memory_kills = with_kill(service.memory_kills, kill)
    if ended.was_first_start:
        evidence.record_failed_start(tables, ended.task, change.index)
    set_stopped(tables, change, service, slot, is_stopped=ended.is_stopped)
    change.emit(
        "replica-exited", service=service.name, slot=slot, id=ended.task, exit_code=ended.exit_code, reason=reason
    )
    return True
