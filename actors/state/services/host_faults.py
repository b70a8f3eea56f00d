"""Gives an update a second chance on another host if the host may have caused its failure, for example with a full
disk.

An update suspects at most one host, which then becomes the last choice for its replicas. Whatever fails after that is
the release's fault. A crash is only excused if something points to the host, because otherwise a bad version would be
exposed to visitors twice.
"""

from msgspec.structs import replace

from ...causes.other_programs import may_blame_disk
from ..rules import Rules
from ..tables.services import Service
from ..tables.tasks import Task, Tasks
from ..values.records import SuspectHost
from ..values.task_states import TaskState
from .updates import policy_of
lazy from ..tables.cluster_tables import ClusterTables


def excuse_failures(tables: ClusterTables, service: Service, failed: Tasks) -> None:
    """Treat early failures that a host may have caused as interruptions, so that their replicas start again at once."""
    if not _has_second_chances(tables, service):
        return
    new = failed.of_version(service.template).on(tables.nodes.is_real).at_least(TaskState.FAILED)
    for task in new:
        if _points_to_host(tables, service, task) and suspect_host(tables, service, task.node):
            break
    if service.update is not None and (suspect := service.update.suspect) is not None:
        there = new.on(tables.nodes.using(suspect.engine))
        tables.tasks.set_state(there[there.ids < suspect.next_task], TaskState.SHUTDOWN, tables.clock_ms)


def suspect_host(tables: ClusterTables, service: Service, node: int) -> bool:
    """Make the update of a service avoid the host of a node. Returns False if the update has had its second chance, or
    if no other host may run the service."""
    if not _has_second_chances(tables, service) or service.update is None or service.update.suspect is not None:
        return False
    nodes, engine = tables.nodes, tables.nodes.engine_of(node)
    if not (nodes.open & nodes.suitable(service.spec) & ~nodes.using(engine)).any():
        return False
    service.update = replace(service.update, suspect=SuspectHost(engine=engine, next_task=tables.tasks.next_id))
    return True


def _has_second_chances(tables: ClusterTables, service: Service) -> bool:
    """Check for an update whose replicas could run elsewhere."""
    can_move = not (service.is_bound_to_data or service.spec.is_global)
    return service.has_active_update and can_move and tables.rules >= Rules.HOST_FAULTS_ARE_EXCUSED


def _points_to_host(tables: ClusterTables, service: Service, task: Task) -> bool:
    """Check whether a replica was never started, or has crashed in a way that is peculiar to its host. A job that has
    run may have changed data, so only its restart policy repeats it."""
    if task.state == TaskState.REJECTED:
        return True
    if service.spec.is_job:
        return False
    nodes, monitor_ms = tables.nodes, policy_of(service).monitor_s * 1_000
    elsewhere = tables.replicas_of(service).on(nodes.ready & ~nodes.using(nodes.engine_of(task.node)))
    return (
        bool(elsewhere.of_version(service.template).running().unchanged_for(monitor_ms, tables.clock_ms))
        or nodes.records[task.node].health != "healthy"
        or any(exit.task == task.id and may_blame_disk(exit.reason) for exit in service.exits)
    )
