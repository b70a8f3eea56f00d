"""Measures what replicas use, in rounds. The results are only stored in the leader's memory, by service and node.

A round asks every ready node that runs relevant replicas, a part of them per tick. It ends when all have answered, or
after a second. All agents receive the same numbers of running replicas, so their answers can be added up. If more
replicas have started in the meantime, the next round follows soon, as it does if no replicas were running yet.
Without measured services, no node is asked.
"""

from collections import deque
from collections.abc import Sequence
from typing import Any

import msgspec

from ...messages import MeasureUsage, ServiceUsage, UsageReport
from ...responses import MetricUsage, UsageHistoryView
from ...scheduling.placement.measured_usage import Measured
from ...state.values.records import Assignments
from ...units import NS_PER_MS, ns_from_s
from ..controller import NOW, Controller
from ..term import Term
from ..ticks import TICK_MS
from .usage_history import UsageHistory

ROUND_S = 15.0
"""The interval between rounds. Shorter if an autoscaler decides more often."""
ANSWER_S = 1.0
NEVER = -1 << 62
MAX_WORK_PER_TICK = 100
"""The maximum number of nodes to ask, and of replicas of services to count, per tick. 5,000 nodes and 1,000 services
take 6 s."""


class Used(msgspec.Struct, kw_only=True):
    """The total usage of a service's replicas by metric, and the number of measured ones."""

    replicas: int = 0
    totals: dict[str, float] = {}

    def add(self, used: ServiceUsage) -> None:
        self.replicas += used.replicas
        for metric, total in used.totals:
            self.totals[metric] = self.totals.get(metric, 0.0) + total

    @property
    def means(self) -> dict[str, float]:
        return {metric: total / self.replicas for metric, total in self.totals.items()} if self.replicas else {}

    def view(self) -> dict[str, MetricUsage]:
        """The usage, ready for JSON."""
        means = self.means
        return {
            metric: {"mean": round(means[metric], 6), "total": round(total, 6), "replicas": self.replicas}
            for metric, total in sorted(self.totals.items())
        }


class UsageShown:
    """The last reported usage of a node's replicas, while the leader asks for it."""

    def __init__(self) -> None:
        self._reported: tuple[ServiceUsage, ...] = ()
        self._at_ns = 0
        self._here: frozenset[str] = frozenset()

    def reported(self, services: tuple[ServiceUsage, ...], now_ns: int) -> None:
        """Record the latest answer of the agent."""
        self._reported, self._at_ns = services, now_ns

    def assigned(self, assignments: Assignments) -> None:
        """Drop the usage of services that are no longer assigned to the node."""
        self._here = frozenset(run.service for run in assignments.runs)

    def at(self, now_ns: int) -> dict[str, float]:
        """The usage by metric of services that are still here. Empty if it is more than three rounds old."""
        if now_ns - self._at_ns > 3 * ROUND_S * 1e9:
            return {}
        return total_of([used for used in self._reported if used.service in self._here])


class UsageRounds(Controller):
    """The measurements of a leader in one term."""

    def __init__(self, term: Term) -> None:
        super().__init__(term)
        self.is_being_evaluated = False
        """Whether the autoscaler is evaluating the results. No round begins meanwhile, because that would change
        them."""
        self.measured = Measured()
        """The latest usage by node and replica, for placement."""
        self.history = UsageHistory()
        self.round = 0
        self._forget_all()

    def _forget_all(self) -> None:
        self.has_ended = True
        """Whether all nodes have answered in this round, or its time is over."""
        self.began_ns = NEVER
        self._to_ask: deque[str] = deque()
        self._awaited: dict[str, None] = {}
        self._sharing: dict[str, int] = {}
        self._is_extra = False
        """Whether this round was started early."""
        # Totals by service, for the current and the previous round. Nothing is ever subtracted.
        self._sums: dict[str, Used] = {}
        self._sums_before: dict[str, Used] = {}
        self._by_node: dict[str, UsageReport] = {}
        self.measured.clear()

    def next_deadline_ns(self) -> int | None:
        if not self.has_ended or self.is_being_evaluated:
            return NOW
        return None if self.began_ns == NEVER else self._next_round_ns()

    def tick(self) -> None:
        """Start a round if it is due, or continue with the current one."""
        state = self.leader.state
        if self.is_being_evaluated or not self.term.is_caught_up:
            return
        if not (state.is_watched() and state.has_loads()):
            if self.began_ns != NEVER:
                self._forget_all()
            return
        now_ns = self.leader.context.now_ns()
        if self.has_ended and now_ns >= self._next_round_ns():
            self._is_extra = self._needs_extra_round()
            self._begin_measuring(now_ns)
        self._ask_nodes()
        is_late = now_ns - self.began_ns >= ANSWER_S * 1e9
        if not self.has_ended and not self._to_ask and (not self._awaited or is_late):
            self.has_ended = True
            self.history.add(now_ns, {service: used.totals for service, used in self._sums.items()})

    def _needs_extra_round(self) -> bool:
        says_little = not self._sums or any(self.has_new_replicas(service) for service in self._sums)
        return says_little and not self._is_extra

    def _next_round_ns(self) -> int:
        wait_s = min([ANSWER_S if self._needs_extra_round() else ROUND_S, *self.leader.state.autoscaled().values()])
        return self.began_ns + ns_from_s(wait_s) - TICK_MS * NS_PER_MS // 2

    def _begin_measuring(self, now_ns: int) -> None:
        self.round += 1
        self.measured.begin(self.round, self._sums)
        self.has_ended, self.began_ns = False, now_ns
        self._sums_before, self._sums = self._sums, {}
        self._sharing, self._awaited = {}, {}
        ready = [record.name for record in self.leader.state.nodes() if record.status == "ready"]
        self._to_ask = deque(ready)
        for node in [node for node, report in self._by_node.items() if report.round < self.round - 1]:
            self._forget_node(node)

    def _ask_nodes(self) -> None:
        """Ask the next nodes about their services, and tell them how many replicas share each demand."""
        state, work, now_ms = self.leader.state, MAX_WORK_PER_TICK, self.term.clock_ms()
        while self._to_ask and work > 0:
            node = self._to_ask.popleft()
            work -= 1
            loads = []
            for service, demand_ms in state.loaded_on(node):
                if service not in self._sharing:
                    self._sharing[service] = state.running_count(service)
                    work -= 1
                since_ms = 0 if demand_ms is None else max(0, now_ms - demand_ms)
                loads.append((service, self._sharing[service], since_ms))
            if loads:
                self._awaited[node] = None
                message = MeasureUsage(
                    leader=self.leader.node, term=self.term.number, round=self.round, loads=tuple(loads)
                )
                self.leader.send_to_node(node, message)
            else:
                self._forget_node(node)

    def _forget_node(self, node: str) -> None:
        self._by_node.pop(node, None)
        self.measured.forget(node)

    def on_usage_report(self, report: UsageReport) -> None:
        """Record the answer of a node. Answers to earlier rounds are ignored."""
        if report.round != self.round or report.node not in self._awaited:
            return
        del self._awaited[report.node]
        self._by_node[report.node] = report
        for used in report.services:
            if used.service not in self._sums:
                self._sums[used.service] = Used()
            self._sums[used.service].add(used)
            self.measured.one_uses(used.service, self._sums[used.service].means)
        self.measured.node_uses(report.node, total_of(report.services))

    def has_new_replicas(self, service: str) -> bool:
        """Whether more replicas answered than were running at the start of the round. The total would be wrong."""
        measured = self._sums.get(service)
        return measured is not None and measured.replicas > self._sharing.get(service, 0)

    def of_service(self, service: str) -> Used | None:
        """The usage of a service's replicas in the last complete round. None without any answers."""
        return (self._sums if self.has_ended else self._sums_before).get(service)

    def history_view(self, last: int) -> UsageHistoryView:
        """Describe what services have used over the last minutes, with at most this many measurements."""
        return self.history.view(self.leader.context.now_ns(), last)

    def show_in(self, services: list[dict[str, Any]]) -> None:
        for view in services:
            used = self.of_service(view["name"])
            if used is not None:
                view["usage"] = used.view()

    def of_node(self, node: str) -> dict[str, float]:
        """The total usage of everything that is still on a node, according to the latest answer."""
        report = self._by_node.get(node)
        if report is None:
            return {}
        here = {service for service, _ in self.leader.state.loaded_on(node)}
        return total_of([used for used in report.services if used.service in here])


def total_of(services: Sequence[ServiceUsage]) -> dict[str, float]:
    """Add up the usage by metric."""
    totals: dict[str, float] = {}
    for used in services:
        for metric, total in used.totals:
            totals[metric] = totals.get(metric, 0.0) + total
    return {metric: round(total, 6) for metric, total in sorted(totals.items())}
