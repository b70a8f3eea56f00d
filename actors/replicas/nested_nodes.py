"""Replicas that are nodes of a nested cluster.

The agent does not start such a node itself. The front door of the nested cluster does, and only while it is told
repeatedly that the node is placed here. If the messages stop because this node is lost, the nested node is stopped.
"""

from ..messages import NestedNodesRun, RunNestedNodes, nested_node
from ..state.specs.service import nested_cluster
from ..state.values.records import Assignments
from ..state.values.task_states import TaskState

_Key = tuple[str, int]
"""The ID and the generation of a nested cluster."""


class NestedRuntime:
    """The nodes of nested clusters that are placed on one node of `cluster`."""

    def __init__(self, cluster: str) -> None:
        self._cluster = cluster
        self._node = ""
        self._nodes: dict[_Key, dict[str, bool]] = {}
        """For each nested cluster, the names of its nodes here, each with whether it has to leave."""
        self._tasks: dict[tuple[str, int, str], int] = {}
        self._states: dict[int, TaskState] = {}

    def __bool__(self) -> bool:
        return bool(self._nodes)

    def reach(self, assignments: Assignments) -> tuple[RunNestedNodes, ...]:
        """Return the messages that are needed to run exactly the assigned nodes."""
        before = self._nodes
        self._node = assignments.node
        self._nodes = {}
        self._tasks = {}
        for run in assignments.runs:
            if run.generation is None:
                continue
            key = nested_cluster(self._cluster, run.service), run.generation
            for task in range(run.first_task, run.first_task + run.count):
                name = nested_node(assignments.node, task)
                self._nodes.setdefault(key, {})[name] = run.is_leaving
                self._tasks[*key, name] = task
        tasks = dict.fromkeys(self._tasks.values(), TaskState.STARTING)
        self._states = {task: self._states.get(task, state) for task, state in tasks.items()}
        return self._wants([*self._nodes, *(key for key in before if key not in self._nodes)])

    def again(self) -> tuple[RunNestedNodes, ...]:
        """Return all messages again, for recipients that have missed or forgotten them."""
        return self._wants(list(self._nodes))

    def _wants(self, keys: list[_Key]) -> tuple[RunNestedNodes, ...]:
        return tuple(
            RunNestedNodes(
                parent=self._cluster,
                node=self._node,
                cluster=cluster,
                generation=generation,
                nodes=tuple(self._nodes.get((cluster, generation), {}).items()),
            )
            for cluster, generation in keys
        )

    def answered(self, answer: NestedNodesRun) -> bool:
        """Process the nested cluster's report about its nodes here. Returns whether it contains anything new."""
        changed = False
        for names, state in ((answer.joined, TaskState.RUNNING), (answer.gone, TaskState.SHUTDOWN)):
            for name in names:
                task = self._tasks.get((answer.cluster, answer.generation, name))
                if task is not None and self._states[task] < state:
                    self._states[task] = state
                    changed = True
        return changed

    def states(self) -> dict[int, int]:
        """Return the state of each task: STARTING, RUNNING once the node has joined its cluster, and SHUTDOWN once the
        cluster has released it."""
        return {task: int(state) for task, state in self._states.items()}
