"""Lets a replaced container or process keep serving until its successor runs.

A replica that was replaced because its host was unresponsive may have served all along. It stands in for its successor,
so that a returning host does not stop a healthy replica in favour of one that is not ready. A stand-in is a task whose
desired state is ORPHANED. It stays in the assignments of its node, but counts neither as a replica nor as load.
"""

from ..rules import Rules
from ..specs.volumes import may_overlap
from ..tables.services import Service
from ..tables.tasks import NO_TASKS, Tasks
from ..values.changes import Change
from ..values.task_states import TaskState
lazy from ..tables.cluster_tables import ClusterTables


def keep(tables: ClusterTables, replaced: Tasks) -> None:
    """Turn lost tasks that have just been given up into stand-ins, if they had started."""
    nodes = tables.nodes
    if replaced and nodes.has_real and tables.rules >= Rules.LOST_REPLICAS_STAND_IN:
        tables.tasks.orphan(replaced.at_least(TaskState.STARTING).on(nodes.is_real & tables.with_grace_period()))


def dismiss(tables: ClusterTables, change: Change) -> None:
    """Stop the stand-ins that are no longer needed or allowed, at the end of each command."""
    standing = tables.tasks.leaving().standing_in()
    for number in standing.service_numbers():
        own = standing.of_services([number])
        dismissed = own - _needed(tables, tables.services.all[number], own)
        tables.tasks.shut_down(dismissed, tables.clock_ms)
        change.touch(dismissed.node_numbers())


def _needed(tables: ClusterTables, service: Service, standing: Tasks) -> Tasks:
    """Select the stand-ins that are still needed: their slots have no running replica, the service has too few
    replicas, and their nodes have room."""
    spec, nodes = service.spec, tables.nodes
    if not may_overlap(service.located):
        return NO_TASKS
    running = tables.replicas_of(service).on(nodes.ready).running()
    has_room = nodes.room().fits(service.needs, nodes.is_present) > 0
    # As with other replicas, a drain only waits for the successor with start-first, and without a deadline.
    is_patient = service.replacement.order == "start-first"
    emptied = [
        node.number for node in nodes.among(nodes.draining) if not is_patient or node.drain_deadline_s is not None
    ]
    useful = standing.on(has_room & nodes.suitable(spec) & ~nodes.only(emptied)) - standing.in_slots(running.slots)
    return (useful.on(nodes.ready) | useful).first(service.replicas - service.done - len(running))
