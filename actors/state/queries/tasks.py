"""Questions about tasks."""

from collections.abc import Sequence

from ...causes.kinds import Cause
from ...causes.packed import unpack_cause
from ..services.like_compose import number_replica
from ..specs.service import runtime_of
from ..tables.cluster_tables import ClusterTables
from ..tables.restarted_nodes import has_refused
from ..tables.tasks import NO_TASKS, Tasks
from ..tasks import assignments
from ..values.commands import Notice
from ..values.number_runs import Ints
from ..values.records import (
    Assignments,
    TaskRecord,
)
from ..values.task_states import STATES


class TaskQueries:
    """A base class of `Queries`."""

    _tables: ClusterTables

    def desired_tasks(self, service: str) -> Tasks:
        """A service's tasks that should run, by slot. Empty for an unknown service."""
        found = self._tables.services.find(service)
        return NO_TASKS if found is None else self._tables.replicas_of(found).by_slot()

    def desired_tasks_on(self, nodes: Ints) -> Tasks:
        """The tasks of these nodes, given by number, that should run, ordered by ID."""
        return self._tables.tasks.of_nodes(self._tables.nodes.only(nodes)).desired()

    def tasks_on(self, node: str) -> Tasks:
        """All tasks of a node that have not ended, by ID. Empty for an unknown node."""
        number = self._tables.nodes.number(node)
        return NO_TASKS if number is None else self._tables.tasks.of_node(number)

    def _tasks_in(self, service: str) -> Tasks:
        found = self._tables.services.find(service)
        return NO_TASKS if found is None else self._tables.tasks.of_service(found.number)

    def tasks_of_numbers(self, services: Sequence[int]) -> Tasks:
        """All tasks that have not ended of the services with these numbers, which may have been removed."""
        return self._tables.tasks.all().of_services(services)

    def tasks_of(self, node: str) -> tuple[TaskRecord, ...]:
        """All tasks of a node that have not ended, by ID."""
        return self._task_records(self.tasks_on(node))

    def task_states(self, node: str | None = None) -> tuple[Ints, Ints, Ints]:
        """int64[tasks]: the IDs, observed states and desired states of all unfinished tasks, or only of one node's,
        sorted by ID. The arrays are copies, for checkers."""
        tasks = self._tables.tasks.all() if node is None else self.tasks_on(node)
        return tasks.ids, tasks.states, tasks.desired_states

    def tasks(self, ids: Ints) -> tuple[TaskRecord, ...]:
        """Return the tasks with these IDs that have not ended, sorted by ID."""
        return self._task_records(self._tables.tasks.with_ids(ids))

    def task_page(self, service: str | None, offset: int, limit: int) -> tuple[int, tuple[TaskRecord, ...]]:
        """(total number, at most `limit` tasks starting at `offset`), by ID, for one service or for all."""
        tasks = self._tables.tasks.all() if service is None else self._tasks_in(service)
        return len(tasks), self._task_records(tasks[offset : offset + limit])

    def tasks_of_service(self, service: str) -> tuple[TaskRecord, ...]:
        """All tasks of a service that have not ended, by ID."""
        return self._task_records(self._tasks_in(service))

    def task(self, id: int) -> TaskRecord | None:
        """A task that has not ended."""
        return next(iter(self._task_records(self._tables.tasks.with_id(id))), None)

    def _task_records(self, tasks: Tasks) -> tuple[TaskRecord, ...]:
        services, nodes = self._tables.services.all, self._tables.nodes.records
        devices = assignments.held_devices(self._tables, tasks)
        return tuple(
            TaskRecord(
                id=task.id,
                service=services[task.service].name,
                slot=task.slot,
                node=nodes[task.node].name,
                state=STATES[task.state],
                desired=STATES[task.desired],
                slots=self._tables.needs.all[task.needs].slots,
                version=task.version,
                updated_ms=task.updated_ms,
                devices=devices[task.needs][0],
                gpu_milli=devices[task.needs][1],
            )
            for task in tasks
        )

    def is_simulated(self, task: TaskRecord) -> bool:
        """Whether nothing really runs for this task."""
        found, node = self._tables.services.find(task.service), self._tables.nodes.find(task.node)
        if found is None or node is None or not (node.runtimes or found.spec.runtime):
            return True
        return runtime_of(found.template_at(task.version), node.runtimes) == "simulated"

    def name_replica(self, service: str, slot: int, version: int) -> str:
        """Return the name by which users know a replica. It has the number of its container, which updates keep."""
        found = self._tables.services.find(service)
        return f"{service}.{slot if found is None else number_replica(self._tables, found, slot, version)}"

    def notice_about_task(self, task: TaskRecord) -> Cause | None:
        """Return what its node has reported about a replica that has not ended."""
        notices = [notice for notice in self.notices(task.node) if notice.task == task.id]
        return unpack_cause(notices[0].cause, notices[0].text) if notices else None

    def news_in(self, node: str, updates: Ints) -> Ints:
        """The rows (first task ID, count, state) of a node's report that contain new information."""
        return self._tables.tasks.news_in(updates, self._tables.nodes.number(node))

    def assignments_version(self, node: str) -> int:
        """The log index at which a node's assignments last changed. 0 for an unknown one. Costs nothing."""
        number = self._tables.nodes.number(node)
        return 0 if number is None else int(self._tables.nodes.versions[number])

    def assignments(self, node: str) -> Assignments:
        return assignments.assignments(self._tables, node)

    def with_notices(self) -> frozenset[int]:
        """The numbers of the services to whose replicas the notices of all nodes refer."""
        tables = self._tables
        tasks = [tables.desired_task(stored.notice.task) for told in tables.notices.values() for stored in told]
        return frozenset([task.service for task in tasks if task is not None])

    def notices(self, node: str) -> tuple[Notice, ...]:
        """What a node has reported about replicas that have not ended."""
        record = self._tables.nodes.find(node)
        stored = () if record is None else self._tables.notices.get(record.number, ())
        return tuple([entry.notice for entry in stored])

    def has_refused(self) -> bool:
        """Whether a replica could not be started, and will be tried again when its node restarts."""
        return has_refused(self._tables)
