"""Tells each node which tasks and jobs it should run."""

from collections.abc import Callable

import msgspec

from ..messages import Assign, Report, VolumeJob
from ..state.machine import ClusterState
from ..state.values.task_states import TaskState
from .controller import Controller
from .nodes.report_queue import ReportQueue
from .services.image_preparation import ImagePreparation
from .services.planner import Planner
from .services.spare_images import SpareImages
from .term import Term

MAX_RUNS = 3_000
RUNS_PER_NODE = 100
"""The limit for one step of sending assignments, counted in runs of tasks, and how many runs each node counts for on
top of its own."""


class Assigner(Controller):
    """Repeats assignments until they are confirmed. `all_jobs` collects the jobs of all controllers for a node."""

    def __init__(
        self,
        term: Term,
        planner: Planner,
        reports: ReportQueue,
        images: ImagePreparation,
        spares: SpareImages,
        all_jobs: Callable[[str], tuple[VolumeJob, ...]],
    ) -> None:
        super().__init__(term)
        self._planner, self._reports, self._images, self._all_jobs = planner, reports, images, all_jobs
        self._spares = spares
        self._sent = term.sent_assignments
        self._assigns_all = False
        """Set by each tick: all nodes receive their assignments, even if more replicas are being placed."""

    def tick(self) -> None:
        self._assigns_all = True

    def on_report(self, report: Report) -> None:
        self._sent.confirmed(self.leader.state.node_table().known(report.node).number, report.version)

    def begin_round(self) -> None:
        self._sent.know(self.leader.state.node_table().size)

    def end_round(self) -> None:
        if self._assigns_all or not self._planner.is_placing:
            self._send_assignments()

    def _send_assignments(self) -> None:
        """Send every node its assignments until it confirms them, in steps, because they may be long."""
        leader, table = self.leader, self.leader.state.node_table()
        now_ns = leader.context.now_ns()
        size = 0
        for number in self._sent.due(now_ns, table.versions, table.is_present):
            if size >= MAX_RUNS:
                leader.look_again()
                return
            assign = self._build_assignment(table.records[number].name)
            self._sent.sent(number, assign.assignments.version, now_ns)
            self._reports.awaited.expect_report(assign.assignments.node)
            leader.send_to_node(assign.assignments.node, assign)
            size += RUNS_PER_NODE + len(assign.assignments.runs)
        self._assigns_all = False

    def _build_assignment(self, node: str) -> Assign:
        state = self.leader.state
        record, assignments = state.node(node), state.assignments(node)
        if coming := (*self._images.templates(state, node), *self._spares.templates(node)):
            templates = {(template.service, template.version): template for template in assignments.templates}
            for template in coming:
                templates.setdefault((template.service, template.version), template)
            assignments = msgspec.structs.replace(assignments, templates=tuple(templates.values()))
        if self._spares.kept and record is not None and "container" in record.runtimes:
            kept = tuple(dict.fromkeys([*assignments.kept_images, *self._spares.kept]))
            assignments = msgspec.structs.replace(assignments, kept_images=kept)
        return Assign(
            leader=self.leader.node,
            term=self.term.number,
            load=state.load_of(node),
            assignments=assignments,
            settled=self._reports.settled.get(node, -1),
            capacity=None if record is None else record.capacity,
            has_run=() if record is None or not record.runtimes else _started_tasks(state, node),
            jobs=self._all_jobs(node),
        )


def _started_tasks(state: ClusterState, node: str) -> tuple[int, ...]:
    """List the node's running tasks, as far as the log contains them."""
    return tuple(state.tasks_on(node).at_least(TaskState.RUNNING).ids.tolist())
