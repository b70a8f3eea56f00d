"""Whether every desired replica of a cluster runs, or waits for a valid reason.

The reasons are checked independently of the code that gives them, because that code is part of what is tested. The
placement rules therefore exist twice, here and in the planner.
"""

from raftyard.actors.state.machine import ClusterState
from raftyard.actors.state.queries.waiting_reasons import why_update_waits
from raftyard.actors.state.tables import restarts
from raftyard.actors.state.values.needs import needs_of
from raftyard.actors.state.values.records import NodeRecord, ServiceRecord
from raftyard.actors.state.values.task_states import TaskState


def why_not_converged(state: ClusterState, running: dict[str, list[int]]) -> str | None:
    """Why what is desired is not what is, and does not wait for a true reason either; None where all is well.

    running: the ids of the tasks that each node's agent runs.
    """
    if state.pending_calls():
        return f"calls wait: {[call.id for call in state.pending_calls()]}"
    rebalance = state.rebalance()
    if rebalance is not None and rebalance.is_under_way:
        return f"a rebalance is in progress: {rebalance.moves}"
    for node in state.nodes():
        tasks = state.tasks_of(node.name)
        wanted = sorted(task.id for task in tasks if task.desired == TaskState.RUNNING)
        if node.status == "ready" and sorted(running.get(node.name, [])) != wanted:
            return f"{node.name} runs {running.get(node.name)}, should run {wanted}"
        if node.status == "ready" and any(task.state != TaskState.RUNNING for task in tasks):
            return f"tasks of {node.name}: {tasks}"
    for service in state.services():
        why = _why_service(state, service)
        if why is not None:
            return why
    return None


def _why_service(state: ClusterState, service: ServiceRecord) -> str | None:
    lost = -service.misplaced if service.spec.is_global else service.lost
    update = service.update
    is_updating = update is not None and update.is_active
    if service.placed + lost > max(0, service.replicas - service.done) and not is_updating:
        return f"too many of {service}"
    waits = restarts.waiting(state.restarts(service.name), state.clock_ms())
    policy = state.active_update(service.name)
    has_extra = policy is not None and service.spec.starts_first(policy) and not service.pending
    takes_one = node_for_one_more(state, service, displaces=not has_extra)
    if service.pending > len(waits) and not state.waits_to_start(service.name) and takes_one:
        return f"{service.name} waits, and {takes_one} would take a replica: {state.why_waiting(service.name)}"
    if bool(service.pending) != bool(state.why_waiting(service.name)):
        return f"{service.name}: {service.pending} wait because of {state.why_waiting(service.name)!r}"
    if len(waits):
        return f"{service.name} is about to start again"
    # The log's clock stands still where nothing happens.
    later_ms = state.clock_ms() + 60_000
    if is_updating and not service.pending and (takes_one or not why_update_waits(state, service.name, later_ms)):
        return f"the update of {service.name} goes on"
    gentle = [node for node in state.nodes() if node.availability == "drain" and node.drain_parallel]
    stays = gentle and (service.pending or service.spec.is_global)
    waits = service.pending or state.why_not_running(service.name, later_ms)
    if service.misplaced and not stays and not waits:
        return f"{service.misplaced} of {service.name} are where they may not stay"
    return None


def node_for_one_more(state: ClusterState, service: ServiceRecord, displaces: bool = True) -> str | None:
    """By hand, node by node and task by task: where one more replica could be, if those went that had to go for it.
    displaces: whether others go at all, which they do not for the additional replicas of start-first updates."""
    takes = needs_of(service.spec)
    for node in state.nodes():
        if node.status != "ready" or node.availability != "active" or not _meets(node, service):
            continue
        free = {"slots": node.capacity, **node.resources}
        here = 0
        for other in state.services():
            goes = displaces and state.settings().preemption and other.spec.priority + 10 <= service.spec.priority
            tasks = state.desired_tasks(other.name)
            for kind in tasks.needs[tasks.nodes == node.number].tolist() if not goes else ():
                for name, units in (("slots", state.needs(kind).slots), *state.needs(kind).more):
                    free[name] = free.get(name, 1 if name.startswith("port/") else 1 << 60) - units
            if other.name == service.name:
                here = int((tasks.nodes == node.number).sum())
        most = service.spec.placement.max_replicas_per_node
        if service.spec.is_global and (here or _has_ended(state, service, node)):
            continue
        if most and here >= most:
            continue
        if all(free.get(name, 1) >= units for name, units in (("slots", takes.slots), *takes.more)):
            return node.name
    return None


def _has_ended(state: ClusterState, service: ServiceRecord, node: NodeRecord) -> bool:
    rows = restarts.rows_of(state.restarts(service.name))
    return bool(((rows[:, restarts.SLOT] == node.number + 1) & (rows[:, restarts.KIND] != restarts.RUNS)).any())


def _meets(node: NodeRecord, service: ServiceRecord) -> bool:
    for rule in service.spec.placement.constraints:
        attribute, operator, value = rule.split()
        is_equal = dict(node.labels).get(attribute.removeprefix("node.labels."), "") == value
        if is_equal != (operator == "=="):
            return False
    return True
