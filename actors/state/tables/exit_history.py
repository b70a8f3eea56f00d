"""The last tasks of each slot that have ended by themselves: where they ran, and how they ended."""

import msgspec
import numpy as np

from ..values.number_runs import Ints, Mask
from ..values.task_states import TaskState
from .tasks import Tasks

KEPT_A_SLOT = 5
KEPT = 20_000
"""The maximum number of ended tasks for each service. The oldest are removed first."""
EXITS_KEPT = 100
"""The maximum number of slots of a service for which the last exit is stored as text."""
KILLS_KEPT = 20
FAILURES = 5
FAULTY_FOR_MS = 300_000
TASK, SLOT, NODE, VERSION, STATE, AT = range(6)


class Exit(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """How the last task of a slot has ended, in readable form. `code` is None if the task never ran."""

    task: int
    slot: int
    code: int | None = None
    reason: str = ""


class MemoryKill(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """A task of this version has run out of memory, at a time on the cluster clock. `of_host` means that the whole host
    had no memory left."""

    version: int
    at_ms: int
    of_host: bool = False


def with_kill(known: tuple[MemoryKill, ...], new: MemoryKill) -> tuple[MemoryKill, ...]:
    """Add a kill, and return the most recent kills of its version, oldest first."""
    return (*[kill for kill in known if kill.version == new.version], new)[-KILLS_KEPT:]


def with_exits(known: tuple[Exit, ...], new: tuple[Exit, ...]) -> tuple[Exit, ...]:
    """The last exit of each slot, in order. If there are too many, the oldest are removed first."""
    last = {exit.slot: exit for exit in known}
    for exit in new:
        last.pop(exit.slot, None)
        last[exit.slot] = exit
    return tuple(last.values())[-EXITS_KEPT:]


class Past(msgspec.Struct, frozen=True, kw_only=True):
    """A task that has ended. `at_ms` is on the cluster clock."""

    task: int
    slot: int
    node: int
    version: int
    state: TaskState
    at_ms: int


def rows_of(data: bytes) -> Ints:
    """int64[tasks, 6], in the order of their ends. Must not be changed."""
    return np.frombuffer(data, dtype="<i8").reshape(-1, 6)


def added(data: bytes, tasks: Tasks, states: Ints | TaskState, now_ms: int) -> bytes:
    """Return the history with these tasks added, which have ended in `states`. Entries beyond the limits are
    dropped."""
    rows = np.empty((len(tasks), 6), dtype=np.int64)
    rows[:, TASK], rows[:, SLOT], rows[:, NODE] = tasks.ids, tasks.slots, tasks.nodes
    rows[:, VERSION], rows[:, STATE], rows[:, AT] = tasks.versions, states, now_ms
    together = np.concatenate((rows_of(data), rows))
    # For each row, the number of newer ones with the same slot.
    backwards = together[::-1, SLOT]
    order = np.argsort(backwards, kind="stable")
    counts = np.unique(backwards[order], return_counts=True)[1]
    rank = np.empty(order.size, dtype=np.int64)
    rank[order] = np.arange(order.size) - np.repeat(np.cumsum(counts) - counts, counts)
    kept = together[(rank < KEPT_A_SLOT)[::-1]]
    packed: bytes = kept[-KEPT:].astype("<i8").tobytes()
    return packed


def newest(data: bytes, limit: int) -> tuple[Past, ...]:
    """Return the last `limit` tasks that have ended, newest first."""
    return _as_past(rows_of(data)[::-1][:limit])


def repeated(data: bytes, version: int, times: int) -> tuple[Past, ...]:
    """Return the ended tasks of this version or later, oldest first, but only for slots with at least `times` such
    tasks."""
    rows = rows_of(data)
    rows = rows[rows[:, VERSION] >= version]
    _, slots, counts = np.unique(rows[:, SLOT], return_inverse=True, return_counts=True)
    return _as_past(rows[counts[slots] >= times])


def _as_past(rows: Ints) -> tuple[Past, ...]:
    return tuple(
        [
            Past(task=task, slot=slot, node=node, version=version, state=TaskState(state), at_ms=at)
            for task, slot, node, version, state, at in rows.tolist()
        ]
    )


def slots_of(data: bytes, version: int) -> Ints:
    """The slots whose last task had this version."""
    last = _last_of_each_slot(data)
    found: Ints = last[last[:, VERSION] == version, SLOT]
    return found


def rejected(data: bytes) -> tuple[Past, ...]:
    """The tasks that could not be started, and are the last ones of their slots."""
    last = _last_of_each_slot(data)
    return _as_past(last[last[:, STATE] == int(TaskState.REJECTED)])


def _last_of_each_slot(data: bytes) -> Ints:
    rows = rows_of(data)[::-1]
    last: Ints = rows[np.unique(rows[:, SLOT], return_index=True)[1]]
    return last


def faulty_nodes(data: bytes, version: int, now_ms: int, nodes: int) -> Mask:
    """bool[nodes]: nodes on which tasks of this version have failed five times within five minutes. They are used
    last."""
    if not data:
        return np.zeros(nodes, dtype=bool)
    rows = rows_of(data)
    recent = (rows[:, VERSION] == version) & (rows[:, AT] > now_ms - FAULTY_FOR_MS)
    failed = recent & (rows[:, STATE] >= TaskState.FAILED)
    faulty: Mask = np.bincount(rows[failed, NODE], minlength=nodes)[:nodes] >= FAILURES
    return faulty
