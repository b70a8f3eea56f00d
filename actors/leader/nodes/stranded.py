"""Replaces single replicas that a broken host cannot start, or cannot restart."""

from collections.abc import Sequence
from functools import partial

from ...state.tables.node_filters import places_left
from ...state.values import commands
from ...state.values.needs import needs_of
from ...state.values.number_runs import REPORT, collect, pack
from ...state.values.records import NodeRecord, ServiceRecord
from ..controller import Controller
from ..term import Term
from .monitor import NodeMonitor


class StrandedReplicas(Controller):
    """Retires stranded replicas that have not started, or have not answered for their service's grace period, if
    another host has room. An ordinary plan then fills their slots. If no replica of a host answers, its node is down
    instead (`status.py`)."""

    proposes_alone = True

    def __init__(self, term: Term, nodes: NodeMonitor) -> None:
        super().__init__(term)
        self._nodes = nodes

    def due_commands(self) -> Sequence[commands.Command]:
        state = self.leader.state
        for node in state.node_table().unwell:
            if (node.status, node.health) == ("ready", "broken") and (part := self._plan_retirement(node)):
                plan = commands.Plan(services=(part,))
                return (commands.PlaceTasks(term=self.term.number, made_at=state.applied_index, plan=plan),)
        return ()

    def _plan_retirement(self, node: NodeRecord) -> commands.ServicePlan | None:
        """Plan to retire a node's stranded replicas. Only one service is planned at a time, because each takes room
        from the next."""
        state, tasks = self.leader.state, self.leader.state.tasks_on(node.name).desired()
        silent_ms = self._nodes.outages.silent_ms(node.name, self.leader.context.now_ns())
        waiting = set((tasks - tasks.running()).ids.tolist())
        for record in map(state.service_numbered, tasks.service_numbers() if silent_ms or waiting else ()):
            limit_ms = (record.spec.replace_after_s or self._nodes.default_limit_s()) * 1_000
            own = tasks.of_services([record.number]).by_id().ids
            stranded = own[[task in waiting or silent_ms.get(task, -1) >= limit_ms for task in own.tolist()]]
            if stranded.size and (places := self._count_places(record)):
                reason = f"they do not run on {node.name}, which is broken"
                self.term.explain(f"replace replicas of {record.name}", reason, service=record.name, name=node.name)
                return commands.ServicePlan(service=record.name, retires=pack(collect(stranded[:places]), REPORT))
        return None

    def _count_places(self, record: ServiceRecord) -> int:
        """Count how many more replicas other hosts can take. Replicas with data, and replicas of global services,
        cannot move."""
        state = self.leader.state
        if record.spec.is_global or state.service_table().all[record.number].is_bound_to_data:
            return 0
        held = partial(state.held_by_node, record.name)
        fits = state.room_for(record).fits(needs_of(record.spec))
        return max(0, int(places_left(state.volume_table(), record.located, fits, held).sum()) - record.pending)
