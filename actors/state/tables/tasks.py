"""All tasks of a cluster in columns, with 40 bytes per task, so that two million fit in memory and a plan is applied
in milliseconds.

Rows are ordered by task ID, which only increases, so a task is found by binary search. A task that has ended leaves a
hole. When there are more holes than tasks, the columns are compacted. Two indexes find the tasks of a service or of a
node.

Rules do not need to know the columns. The table returns `Tasks`, which are narrowed down and combined like sets:

    replicas = table.of_service(service.number).desired()
    outdated = replicas.on(nodes.ready) - replicas.of_version(service.template)
    for task in outdated.first(3):
        print(task.slot, task.node)
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import pairwise
from typing import Any, NamedTuple

import msgspec
import numpy as np
import numpy.typing as npt

from ..values.number_runs import (
    PLAN,
    REPORT,
    Ints,
    Mask,
    are_among,
    collect,
    distinct,
    expand,
    find_bounds,
    pack,
    positions,
)
from ..values.task_states import RUNNING, TaskState

Column = npt.NDArray[Any]
Rows = npt.NDArray[np.int64]

COLUMNS: tuple[tuple[str, str], ...] = (
    ("id", "<i8"),
    ("updated", "<i8"),
    ("service", "<i4"),
    ("slot", "<i4"),
    ("node", "<i4"),
    ("needs", "<i4"),
    ("version", "<i4"),
    ("state", "<u2"),
    ("desired", "<u2"),
)
BLOCK_ROWS = 1 << 17
HOLE = -1
SPARE_ROWS = 1024
"""Up to this many holes are not worth compacting. This is also the smallest capacity, in rows, of a table with any
task."""
FEW_TASKS = 1 << 16
"""Up to this number, examining all tasks is faster than looking up the tasks of several nodes."""
A_SERVICE = 1 << 32
"""The factor that combines a service and a slot into one number: `service * A_SERVICE + slot`."""


class Task(NamedTuple):
    """One task. `service`, `node` and `needs` are numbers, as in `TaskTable`."""

    id: int
    updated_ms: int
    service: int
    slot: int
    node: int
    needs: int
    version: int
    state: int
    desired: int


class TaskRun(msgspec.Struct, frozen=True, gc=False):
    """`count` tasks that only differ in their IDs and slots, both of which are consecutive."""

    first_task: int
    count: int
    first_slot: int
    service: int
    needs: int
    version: int
    desired: int


class Tasks:
    """An ordered selection of a table's tasks. Further selections preserve its order. It is not a copy: it shows later
    changes, and is invalid once the next command has been applied."""

    __slots__ = ("_table", "rows")

    def __init__(self, table: TaskTable, rows: Rows) -> None:
        self._table = table
        self.rows = rows

    def __len__(self) -> int:
        return len(self.rows)

    def __iter__(self) -> Iterator[Task]:
        """Yield the tasks one by one, which takes a microsecond each. For services with a million replicas, use the
        methods below instead."""
        columns = [self._table._data[name][self.rows].tolist() for name, _ in COLUMNS]
        return map(Task._make, zip(*columns, strict=True))

    def __getitem__(self, which: slice | Mask | Ints) -> Tasks:
        return Tasks(self._table, self.rows[which])

    def __or__(self, other: Tasks) -> Tasks:
        """These tasks, followed by the others that are not among them."""
        if not (self.rows.size and other.rows.size):
            return self if self.rows.size else other
        return Tasks(self._table, np.concatenate((self.rows, (other - self).rows)))

    def __sub__(self, other: Tasks) -> Tasks:
        return self[~are_among(self.rows, other.rows)] if self.rows.size and other.rows.size else self

    # selecting

    def _matching(self, column: Column, value: int) -> Tasks:
        return Tasks(self._table, self.rows[column[self.rows] == value]) if self.rows.size else self

    def desired(self) -> Tasks:
        """The tasks that should run."""
        return self._matching(self._table.desired, RUNNING)

    def leaving(self) -> Tasks:
        """The tasks that should stop, but whose end has not been reported."""
        return self[self._table.desired[self.rows] > RUNNING]

    def standing_in(self) -> Tasks:
        """The tasks that only stop once their successors run (`state/tasks/stand_ins.py`)."""
        return self._matching(self._table.desired, int(TaskState.ORPHANED))

    def running(self) -> Tasks:
        return self._matching(self._table.state, RUNNING)

    def in_state(self, state: TaskState) -> Tasks:
        return self._matching(self._table.state, int(state))

    def before(self, state: TaskState) -> Tasks:
        """The tasks that have not reached this state."""
        return self[self._table.state[self.rows] < int(state)]

    def at_least(self, state: TaskState) -> Tasks:
        """The tasks that have reached this state or a later one."""
        return self[self._table.state[self.rows] >= int(state)]

    def unchanged_for(self, duration_ms: float, now_ms: int) -> Tasks:
        """The tasks whose state and desired state are at least this old."""
        return self[now_ms - self.updated_ms >= duration_ms]

    def on(self, nodes: Mask) -> Tasks:
        """The tasks on a set of nodes, such as `NodeTable.ready`."""
        if not self.rows.size:
            return self
        return Tasks(self._table, self.rows[nodes[self.nodes]])

    def on_node(self, number: int) -> Tasks:
        return self._matching(self._table.node, number)

    def of_services(self, numbers: Sequence[int]) -> Tasks:
        if len(numbers) == 1:
            return self._matching(self._table.service, numbers[0])
        return self[are_among(self.services, np.array(numbers, dtype=np.int64))] if numbers else NO_TASKS

    def of_version(self, version: int) -> Tasks:
        return self._matching(self._table.version, version)

    def not_of_version(self, version: int) -> Tasks:
        return self[self._table.version[self.rows] != version]

    def in_slots(self, slots: Ints | list[int]) -> Tasks:
        return self[are_among(self.slots, np.asarray(slots))] if self.rows.size else self

    def in_slots_of(self, others: Tasks, same: Mapping[int, int]) -> Tasks:
        """Select the tasks that share their service and slot with one of the `others`. `same` maps the number of a
        service to the number that it counts as."""
        return self[are_among(self.places(same), others.places(same))] if others else NO_TASKS

    def missing_in(self, updates: Ints) -> Tasks:
        """The tasks that a report does not mention. Its rows are (first task ID, count, state)."""
        return self[~are_among(self.ids, expand(updates[:, 0], updates[:, 1]))]

    def where(self, applies: Callable[[Task], bool]) -> Tasks:
        """The tasks for which a function is true. This is as slow as a loop over them."""
        return self[np.array([applies(task) for task in self], dtype=bool)]

    def first(self, count: int) -> Tasks:
        """The first `count` tasks, or none if the number is negative."""
        return self[: max(0, count)]

    # ordering

    def by_id(self) -> Tasks:
        return Tasks(self._table, np.sort(self.rows))

    def by_slot(self) -> Tasks:
        return self[self._table.slot[self.rows].argsort(kind="stable")] if self.rows.size > 1 else self

    def by_node_weight(self, weights: Mapping[int, int]) -> Tasks:
        """Sort the tasks by the weight of their nodes, highest first. Tasks on nodes without a weight come last."""
        return self[np.argsort([-weights.get(node, 0) for node in self.nodes.tolist()], kind="stable")]

    def running_last(self) -> Tasks:
        return self[(self._table.state[self.rows] == RUNNING).argsort(kind="stable")]

    # summaries

    def node_numbers(self) -> list[int]:
        """List the distinct node numbers in ascending order. The next three methods do the same for their columns."""
        return self._distinct(self._table.node)

    def service_numbers(self) -> list[int]:
        return self._distinct(self._table.service)

    def needs_numbers(self) -> list[int]:
        return self._distinct(self._table.needs)

    def version_numbers(self) -> list[int]:
        return self._distinct(self._table.version)

    def _distinct(self, column: Column) -> list[int]:
        return distinct(column[self.rows]) if self.rows.size else []

    def first_change_ms(self) -> int:
        """The oldest `updated_ms`. There must be a task."""
        return int(self.updated_ms.min())

    def last_change_ms(self, earliest_ms: int) -> int:
        """The newest `updated_ms`, but at least this time."""
        return int(self.updated_ms.max(initial=earliest_ms))

    def per_node(self, nodes: int) -> Ints:
        """int64[nodes]: the number of tasks on each node."""
        return np.bincount(self._table.node[self.rows], minlength=nodes)

    def per_needs_and_node(self, nodes: int) -> list[tuple[int, Ints]]:
        """`per_node` for each number of needs."""
        kinds = self.needs_numbers()
        if len(kinds) == 1:
            return [(kinds[0], self.per_node(nodes))]
        return [(kind, self._matching(self._table.needs, kind).per_node(nodes)) for kind in kinds]

    def per_service(self) -> dict[int, int]:
        """The number of tasks by the number of their service, in ascending order."""
        if not self.rows.size:
            return {}
        counts = np.bincount(self._table.service[self.rows])
        numbers = counts.nonzero()[0]
        return dict(zip(numbers.tolist(), counts[numbers].tolist(), strict=True))

    def per_service_and_node(self, nodes: int) -> Iterator[tuple[int, int, int]]:
        """(service, node, number of tasks), in ascending order."""
        pairs, counts = np.unique(self.services * nodes + self._table.node[self.rows], return_counts=True)
        return zip((pairs // nodes).tolist(), (pairs % nodes).tolist(), counts.tolist(), strict=True)

    def unused_slots(self, last: int) -> list[int]:
        """The slots from 1 to `last` that none of these tasks has."""
        slots = np.arange(1, last + 1)
        unused: list[int] = slots[~are_among(slots, self.slots)].tolist()
        return unused

    # compact forms

    def runs(self) -> list[TaskRun]:
        """Combine neighbouring tasks into runs, in the same order."""
        if not self.rows.size:
            return []
        t, ids = self._table, self.ids
        same = [column[self.rows] for column in (t.service, t.needs, t.version, t.desired)]
        found = collect(ids, ids - t.slot[self.rows], *same)
        found[:, 2] = found[:, 0] - found[:, 2]
        return [TaskRun(*run) for run in found.tolist()]

    def runs_by_service(self) -> list[tuple[int, int, bytes]]:
        """(service, number of tasks, runs as in `StateEvent`), by service, and otherwise in the same order."""
        t, rows = self._table, self.rows
        if not rows.size:
            return []
        if rows.size == 1:  # Calls start many services with one replica.
            slot, node = t.slot[rows], t.node[rows]
            return [(int(t.service[rows[0]]), 1, np.concatenate((node, slot, slot), dtype=PLAN).tobytes())]
        tasks = self[t.service[rows].argsort(kind="stable")]
        slots, counts, nodes, services = collect(tasks.slots, tasks.nodes, tasks.services).T
        packed = np.array((nodes, slots, slots + counts - 1), dtype=PLAN).T
        bounds = find_bounds(services[1:] != services[:-1])
        starts = bounds[:-1]
        totals = np.add.reduceat(counts, starts)
        parts = [packed[first:end].tobytes() for first, end in pairwise(bounds.tolist())]
        return list(zip(services[starts].tolist(), totals.tolist(), parts, strict=True))

    def as_report(self, state: TaskState) -> bytes:
        """The `updates` of a report that says that all of them are in this state."""
        return pack(collect(self.ids, np.full(len(self), int(state))), REPORT)

    # int64[tasks] each, for code that calculates with arrays

    @property
    def ids(self) -> Ints:
        return self._column(self._table.id)

    @property
    def updated_ms(self) -> Ints:
        return self._column(self._table.updated)

    @property
    def services(self) -> Ints:
        return self._column(self._table.service)

    @property
    def slots(self) -> Ints:
        return self._column(self._table.slot)

    @property
    def nodes(self) -> Ints:
        return self._column(self._table.node)

    @property
    def needs(self) -> Ints:
        return self._column(self._table.needs)

    @property
    def versions(self) -> Ints:
        return self._column(self._table.version)

    @property
    def states(self) -> Ints:
        return self._column(self._table.state)

    @property
    def desired_states(self) -> Ints:
        return self._column(self._table.desired)

    def places(self, same: Mapping[int, int]) -> Ints:
        """Return a number for each task that identifies its service and slot. `same` maps the number of a service to
        the number that it counts as."""
        services = self.services
        for number, other in same.items():
            services[services == number] = other
        return services * A_SERVICE + self.slots

    def _column(self, column: Column) -> Ints:
        return column[self.rows].astype(np.int64, copy=False)


class Index:
    """Finds the rows with a given key (the number of a service or node), using one sorted list for most rows and
    another for recent rows.

    Sorting again for each plan would take time proportional to the whole table. New rows are therefore collected in
    `recent` until they make up a sixteenth of all rows, and the newest thousand are searched linearly.
    """

    def __init__(self) -> None:
        self.forget()

    def forget(self) -> None:
        """Start again after rows have moved."""
        self._main, self._main_bounds, self._main_end = _no_rows(), np.zeros(1, dtype=np.int64), 0
        self._recent, self._recent_bounds, self._recent_end = _no_rows(), np.zeros(1, dtype=np.int64), 0

    def rows(self, keys: Column, key: int) -> Rows:
        """Rows in ascending order whose key is `key`."""
        if keys.size - self._recent_end > SPARE_ROWS:
            self._catch_up(keys)
        if not self._recent_end:  # A small number of rows is not sorted.
            few: Rows = (keys == key).nonzero()[0]
            return few
        old, new = (
            _bucket(self._main, self._main_bounds, key),
            _bucket(self._recent, self._recent_bounds, key),
        )
        newest = np.flatnonzero(keys[self._recent_end :] == key) + self._recent_end
        found: Rows = np.concatenate((old, new, newest))
        still: Rows = found[keys[found] == key]
        return still

    def _catch_up(self, keys: Column) -> None:
        if keys.size - self._main_end > max(4 * SPARE_ROWS, keys.size // 16):
            self._main, self._main_bounds = _sorted_rows(keys, 0)
            self._main_end = keys.size
        self._recent, self._recent_bounds = _sorted_rows(keys, self._main_end)
        self._recent_end = keys.size


def _no_rows() -> Rows:
    return np.zeros(0, dtype=np.int64)


def _sorted_rows(keys: Column, start: int) -> tuple[npt.NDArray[Any], Ints]:
    """The rows from `start` on, ordered by key, and the end of each key's part. Holes come first."""
    part = keys[start:] + 1
    # numpy uses radix sort for 16-bit keys, which is ten times as fast.
    narrow = part.astype(np.uint16) if part.size and int(part.max()) < 65_536 else part
    rows = (np.argsort(narrow, kind="stable") + start).astype(np.int32)
    return rows, np.cumsum(np.bincount(part)) if part.size else np.zeros(1, dtype=np.int64)


def _bucket(rows: npt.NDArray[Any], bounds: Ints, key: int) -> Rows:
    # bounds[k] is the end of key k - 1, because holes have key -1.
    if key + 1 >= bounds.size:
        return _no_rows()
    return rows[int(bounds[key]) : int(bounds[key + 1])].astype(np.int64)


class TaskTable:
    """The columns, as numpy arrays of equal length. Holes have service and node -1.

    updated: the time of the last change of the state or the desired state, in ms on the cluster clock. needs: the
    number of the task's needs (`state/values/needs.py`). version: the service's version from which it was created.
    """

    def __init__(self) -> None:
        # No memory before it is needed, because a cluster of thousands has thousands of members that never have a
        # task.
        self._data: dict[str, Column] = {name: np.zeros(0, dtype=dtype) for name, dtype in COLUMNS}
        self._end = 0
        self._holes = 0
        self.next_id = 1
        self._by_service = Index()
        self._by_node = Index()
        self._cut_views()

    def _cut_views(self) -> None:
        end, data = self._end, self._data
        self.id, self.updated, self.service = data["id"][:end], data["updated"][:end], data["service"][:end]
        self.slot, self.node, self.needs = data["slot"][:end], data["node"][:end], data["needs"][:end]
        self.version, self.state, self.desired = (
            data["version"][:end],
            data["state"][:end],
            data["desired"][:end],
        )

    def __len__(self) -> int:
        return self._end - self._holes

    def add(
        self,
        *,
        service: int | Ints,
        slots: Ints,
        nodes: Ints,
        needs: int | Ints,
        version: int | Ints,
        now_ms: int,
    ) -> Tasks:
        """Add tasks, which are assigned and should run, with consecutive IDs in the given order."""
        start, end = self._end, self._end + slots.size
        self._grow(end)
        self._end = end
        self._cut_views()
        new = slice(start, end)
        self.id[new] = self.next_id + positions(slots.size)
        self.service[new], self.slot[new], self.node[new] = service, slots, nodes
        self.needs[new], self.version[new], self.updated[new] = needs, version, now_ms
        self.state[new], self.desired[new] = TaskState.ASSIGNED, TaskState.RUNNING
        self.next_id += slots.size
        return Tasks(self, start + positions(slots.size))

    def _grow(self, needed: int) -> None:
        room = self._data["id"].size
        if needed <= room:
            return
        room = max(needed, room + room // 2, SPARE_ROWS)
        for name, column in self._data.items():
            larger = np.zeros(room, dtype=column.dtype)
            larger[: self._end] = column[: self._end]
            self._data[name] = larger

    def set_state(self, tasks: Tasks, states: Ints | TaskState, now_ms: int) -> None:
        self.state[tasks.rows], self.updated[tasks.rows] = states, now_ms

    def shut_down(self, tasks: Tasks, now_ms: int) -> None:
        """Record that these tasks should no longer run."""
        self.desired[tasks.rows], self.updated[tasks.rows] = TaskState.SHUTDOWN, now_ms

    def orphan(self, tasks: Tasks) -> None:
        """Turn tasks that should no longer run into stand-ins."""
        self.desired[tasks.rows] = TaskState.ORPHANED

    def drop(self, tasks: Tasks) -> None:
        """Remove these tasks. Other selections stay valid until `close_up`."""
        self.service[tasks.rows] = HOLE
        self.node[tasks.rows] = HOLE
        self._holes += len(tasks)

    def close_up(self, *, always: bool = False) -> None:
        """Compact the columns if there are more holes than tasks. Earlier selections become invalid."""
        if not self._holes or not (always or self._holes > max(SPARE_ROWS, len(self))):
            return
        kept = self.service != HOLE
        for name, column in self._data.items():
            self._data[name] = np.concatenate((column[: self._end][kept], np.zeros(SPARE_ROWS, dtype=column.dtype)))
        self._end, self._holes = int(kept.sum()), 0
        self._by_service.forget()
        self._by_node.forget()
        self._cut_views()

    def all(self) -> Tasks:
        """Return all tasks, ordered by ID. The following methods use the same order unless they say otherwise."""
        return Tasks(self, (self.service != HOLE).nonzero()[0])

    def leaving(self) -> Tasks:
        """`all().leaving()`, but faster."""
        return self._existing((self.desired > RUNNING).nonzero()[0])

    def of_service(self, number: int) -> Tasks:
        return Tasks(self, self._by_service.rows(self.service, number))

    def of_node(self, number: int) -> Tasks:
        return Tasks(self, self._by_node.rows(self.node, number))

    def of_nodes(self, nodes: Mask) -> Tasks:
        """`all().on(nodes)`, but faster in a large table."""
        if len(self) <= FEW_TASKS:
            return self.all().on(nodes)
        rows = [self.of_node(number).rows for number in np.flatnonzero(nodes).tolist()]
        return Tasks(self, np.concatenate([_no_rows(), *rows])).by_id()

    def with_ids(self, ids: Ints) -> Tasks:
        return self._existing(np.flatnonzero(np.isin(self.id, ids)))

    def with_id(self, id: int) -> Tasks:
        """The task with this ID, or no task."""
        row = int(self.id.searchsorted(id))
        return self._existing(np.array([row])) if row < self._end and int(self.id[row]) == id else NO_TASKS

    def of_services(self, numbers: Sequence[int]) -> Tasks:
        """The tasks of these services, in the same order."""
        return Tasks(self, np.concatenate([_no_rows(), *[self.of_service(number).rows for number in numbers]]))

    def in_runs(self, runs: Ints) -> Tasks:
        """Select the tasks in these runs of (first task ID, count), in the order of the runs."""
        return self._existing(expand(*self.between(runs[:, 0], runs[:, 1])))

    def _existing(self, rows: Rows) -> Tasks:
        return Tasks(self, rows[self.service[rows] != HOLE])

    def desired_by_state(self, nodes: Mask) -> list[int]:
        """Count the tasks that should run on these nodes, in a list indexed by state. A million tasks take 8 ms."""
        is_counted = (self.service != HOLE) & (self.desired == RUNNING) & nodes[self.node]
        counts: list[int] = np.bincount(self.state[is_counted], minlength=RUNNING + 1).tolist()
        return counts

    def news_in(self, updates: Ints, node: int | None) -> Ints:
        """The rows (first task ID, count, state) of a node's report that contain new information."""
        low, many = self.between(updates[:, 0], updates[:, 1])
        rows = expand(low, many)
        is_new = (self.node[rows] == node) & (updates[:, 2].repeat(many) > self.state[rows])
        has_news = np.zeros(len(updates), dtype=bool)
        has_news[positions(len(updates)).repeat(many)[is_new]] = True
        news: Ints = updates[has_news]
        return news

    def between(self, first: Ints, count: Ints) -> tuple[Ints, Ints]:
        """Convert ranges of task IDs to (first row, number of rows). The result omits IDs that no longer exist, but
        includes holes."""
        low = self.id.searchsorted(first)
        return low, self.id.searchsorted(first + count) - low

    def columns(self) -> dict[str, bytes]:
        """All tasks as bytes for each column, ordered by ID and without holes. Equal tables give equal bytes."""
        return {name: b"".join(self.column_blocks(name)) for name, _ in COLUMNS}

    def column_blocks(self, name: str) -> Iterator[memoryview]:
        """A column in parts of at most BLOCK_ROWS tasks."""
        column = self._data[name]
        for start in range(0, self._end, BLOCK_ROWS):
            end = min(start + BLOCK_ROWS, self._end)
            block = column[start:end]
            if self._holes:
                block = block[self.service[start:end] != HOLE]
            yield block.data.cast("B") if block.size else memoryview(b"")

    def load(self, columns: dict[str, bytes], next_id: int) -> None:
        """Replace all tasks with the result of `columns`."""
        self._data = {name: np.frombuffer(columns[name], dtype=dtype).copy() for name, dtype in COLUMNS}
        self._end, self._holes, self.next_id = self._data["id"].size, 0, next_id
        self._by_service.forget()
        self._by_node.forget()
        self._cut_views()


NO_TASKS = Tasks(TaskTable(), _no_rows())
