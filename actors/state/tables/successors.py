"""A replica that replaces a container or process starts only after that has ended, because two in one slot would
share its volumes and ports. That includes the replicas of a removed service with the same name.

The plan assigns the node immediately, so that the room is reserved. The node receives the assignment later.
"""

from ..values.task_states import TaskState
from .tasks import NO_TASKS, Tasks
lazy from .cluster_tables import ClusterTables


def wait_for_another(tables: ClusterTables, tasks: Tasks) -> Tasks:
    """Select the tasks that wait until the previous one in their slot has ended. A task that an agent has already seen
    continues: it replaced a lost one, whose node has returned and may still have to stop it."""
    nodes = tables.nodes
    if not nodes.has_real:
        return NO_TASKS
    # On a node that is down, it is unknown whether a task has stopped, and its successor does not wait.
    stopping = tables.tasks.leaving().on(nodes.is_real & nodes.ready)
    # Nodes of a nested cluster only leave it after others have replaced them.
    stopping -= tables.nested(stopping) | stopping.standing_in()
    if nodes.unwell:
        # A broken host cannot stop anything, so only replicas with data wait for it.
        stuck, services = stopping.on(nodes.with_health("broken")), tables.services.all
        stopping -= stuck.of_services(
            [number for number in stuck.service_numbers() if not services[number].is_bound_to_data]
        )
    return tasks.desired().before(TaskState.ACCEPTED).in_slots_of(stopping, tables.services.successors())


def nodes_of_next(tables: ClusterTables, ended: Tasks) -> list[int]:
    """The numbers of nodes that can start a replica now that these tasks have ended, or no longer matter."""
    if not ended.on(tables.nodes.is_real):
        return []
    stopped, successors = ended.leaving(), tables.services.successors()
    nodes: list[int] = []
    for number in stopped.service_numbers():
        service = tables.services.all[successors.get(number, number)]
        nodes += tables.replicas_of(service).in_slots_of(stopped, successors).node_numbers()
    return nodes
