"""Compares the desired replicas with an engine's list, and determines the next calls.

Only the list of the engine counts. Earlier calls are not remembered, so a program that was killed at any moment
continues from the engine's state. Replicas are found by their labels, a second one is prevented by the name, and
calls use the engine's ID.
"""

from collections.abc import Collection, Iterable, Mapping

from ...runtimes.interface import DesiredReplica, EngineCall, ObservedReplica, ReplicaKey
from ...state.values.task_states import TaskState


def reconcile(
    wanted: Mapping[ReplicaKey, DesiredReplica],
    seen: Iterable[ObservedReplica],
    busy: Collection[ReplicaKey] = frozenset(),
    has_run: Collection[ReplicaKey] = frozenset(),
) -> tuple[tuple[EngineCall, ...], dict[ReplicaKey, TaskState]]:
    """Return the next calls, at most one per task unless there are duplicates, and the state of each replica.

    busy: tasks with a call in progress now or when the list was requested. They are skipped, and have no state here.
    has_run: tasks that are known to have run. If the engine no longer has their replica, another program has removed
    it: the task has failed, and its replica is not created again.
    """
    calls: list[EngineCall] = []
    states: dict[ReplicaKey, TaskState] = {}
    for replica in sorted(seen, key=_keep_order):
        key = replica.key
        if key in busy:
            continue
        desired = wanted.get(key)
        if key in states:  # The first duplicate in this order is kept.
            calls.append(_call_to_end(replica))
        elif desired is None:
            calls.append(_call_to_end(replica))
            states[key] = TaskState.RUNNING if replica.state == "running" else TaskState.SHUTDOWN
        elif desired.digest != replica.digest or _is_half_made(replica):
            # Its successor is created in a later round, when the name is available.
            calls.append(_call_to_end(replica))
            states[key] = TaskState.STARTING
        elif replica.state == "created" and not replica.has_run:
            calls.append(EngineCall(kind="start", key=key, id=replica.id))
            states[key] = TaskState.STARTING
        else:
            states[key] = _state_of(replica)
    for key in sorted(wanted):
        if key in busy or key in states:
            continue
        if key in has_run:
            states[key] = TaskState.FAILED
        else:
            calls.append(EngineCall(kind="create", key=key))
            states[key] = TaskState.STARTING
    return tuple(calls), states


def _keep_order(replica: ObservedReplica) -> tuple[ReplicaKey, int, str]:
    """Order a task's replicas by which to keep: a running one first, then one that has ended, because the task must not
    run again."""
    if replica.state == "running":
        rank = 0
    elif replica.state == "ended" or replica.has_run:
        rank = 1
    else:
        rank = 2 if replica.whole else 3
    return replica.key, rank, replica.id


def _is_half_made(replica: ObservedReplica) -> bool:
    """Check whether this program ended while it was creating the replica, whose files may be missing."""
    return replica.state == "created" and not replica.whole and not replica.has_run


def _call_to_end(replica: ObservedReplica) -> EngineCall:
    """Return the next call that gets rid of a replica."""
    return EngineCall(kind="stop" if replica.state == "running" else "remove", key=replica.key, id=replica.id)


def _state_of(replica: ObservedReplica) -> TaskState:
    if replica.state == "running":
        return TaskState.RUNNING
    return TaskState.COMPLETE if replica.exit_code == 0 else TaskState.FAILED
