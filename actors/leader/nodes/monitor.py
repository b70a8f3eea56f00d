"""Collects the facts about each node, and proposes the status that `status.py` decides on."""

from __future__ import annotations

from collections.abc import Sequence

from ...messages import (
    Report,
)
from ...state.values import commands
from ...state.values.records import NodeRecord
from ...units import NS_PER_MS
from ..controller import NOW, Controller
from ..term import Term
from .heartbeats import Heartbeats
from .liveness import SILENT_AFTER_MS
from .reports import confirms_running
from .status import REPLACE_AFTER_S, WITHOUT_SERVER_S, NodeFacts, Silence, decide_status

DOUBT_MS = 10_000
"""For how long a node's report is waited for after an election or a silence. Its engine may not answer."""
ASK_EVERY_TICKS = 2
MAX_EXPLAINED = 20
"""If more simulated nodes change at once, their reasons would crowd out all other events."""


class NodeMonitor(Controller):
    """Marks nodes as ready or down, and tells other controllers which nodes are in a grace period."""

    proposes_alone = True

    def __init__(self, term: Term, heartbeats: Heartbeats) -> None:
        super().__init__(term)
        self._heartbeats = heartbeats
        self._liveness = heartbeats.liveness
        self.silent: dict[str, float] = {}
        """The nodes that do not answer but are not down yet, each with its limit in seconds."""
        self.awaited: tuple[tuple[str, str], ...] = ()
        """(service, node) where the node is down, but the limit of the service has not passed."""
        self.in_doubt: tuple[str, ...] = ()
        """The nodes whose replicas may have ended unnoticed, because they have not reported since the election, or
        since they were silent."""
        self.without_engine: dict[str, None] = {}
        """The nodes that have reported that their own container engine does not answer."""
        self._reported: set[str] = set()
        self._doubted_until_ns: dict[str, int] = {}

    def tick(self) -> None:
        """Ask the nodes in doubt which of their replicas still run."""
        if self.in_doubt and self.term.ticks.count % ASK_EVERY_TICKS == 0:
            self.term.assign_again(*[node for node in self.in_doubt if node not in self.silent])

    def next_deadline_ns(self) -> int | None:
        table = self.leader.state.node_table()
        return NOW if self.in_doubt or table.count(table.ready) != len(table.present()) else None

    def on_report(self, report: Report) -> None:
        self._reported.add(report.node)
        if report.has_lost_engine:
            self.without_engine[report.node] = None
            self.term.ticks.wake()
        else:
            self.without_engine.pop(report.node, None)
        if report.node in self.in_doubt and confirms_running(report, self.leader.state):
            self._doubted_until_ns[report.node] = 0
            self.leader.look_again()

    def due_commands(self) -> Sequence[commands.Command]:
        table, now_ns = self.leader.state.node_table(), self.leader.context.now_ns()
        self._heartbeats.record_raft_answers()
        self._follow_grace_periods(now_ns)
        quiet, returned = self._liveness.changed_nodes(now_ns, table.is_present, table.ready)
        if not (quiet or returned or self.without_engine):
            return ()
        answers = {node.number: True for node in map(table.find, self.without_engine) if node is not None}
        answers |= dict.fromkeys(returned, True) | dict.fromkeys(quiet, False)
        has_grace, has_majority = self.leader.state.with_grace_period(), self._heartbeats.reaches_majority()
        changes = []
        for number in sorted(answers):
            node = table.records[number]
            is_unknown = node.runtimes and node.name not in self._reported
            facts = NodeFacts(
                is_ready=node.status == "ready",
                answers=answers[number],
                silence=self._silence_of(node, now_ns),
                grace_s=self._shortest_limit_s(node) if has_grace[number] else None,
                engine="lost" if node.name in self.without_engine else "unknown" if is_unknown else "working",
                leader_has_majority=has_majority,
            )
            if change := decide_status(facts):
                if has_grace[number] or len(answers) <= MAX_EXPLAINED:
                    self.term.explain(f"mark {node.name} as {change.status}", change.reason, name=node.name)
                changes.append(commands.SetNodeStatus(name=node.name, status=change.status, term=self.term.number))
        return changes

    def _follow_grace_periods(self, now_ns: int) -> None:
        """Update `silent`, `awaited` and `in_doubt`."""
        self.silent, self.awaited, self.in_doubt = {}, (), ()
        table, has_grace = self.leader.state.node_table(), self.leader.state.with_grace_period()
        if not table.count(has_grace):
            return
        is_quiet = self._liveness.silent_nodes(now_ns, self._liveness.down_after_ms) | ~table.ready
        for node in table.among(has_grace & table.is_present & is_quiet):
            silence = self._silence_of(node, now_ns)
            if node.status == "ready" and silence.server_ms >= SILENT_AFTER_MS:
                limit_s = silence.extend_limit_s(self._shortest_limit_s(node))
                self.silent[node.name] = max(limit_s, WITHOUT_SERVER_S if silence.replicas_answer else 0)
                self._doubted_until_ns.pop(node.name, None)
            elif node.status != "ready" and node.name not in self.without_engine:
                for service, limit_s in self._service_limits_s(node).items():
                    if not silence.exceeds_limit(limit_s):
                        self.awaited += ((service, node.name),)
        ready, until_ns = table.among(has_grace & table.ready), now_ns + DOUBT_MS * NS_PER_MS
        self.in_doubt = tuple(
            [node.name for node in ready if now_ns < self._doubted_until_ns.setdefault(node.name, until_ns)]
        )

    def _silence_of(self, node: NodeRecord, now_ns: int) -> Silence:
        sign = None if node.engine else self.leader.replica_sign(node.host_id)
        return Silence(
            server_ms=self._liveness.silence_ms(now_ns, node.number),
            replicas_ms=None if sign is None else (now_ns - sign.heard_ns) // NS_PER_MS,
            replicas_answer=sign is not None and sign.is_current,
            is_restart_announced=node.is_restarting,
        )

    def _default_limit_s(self) -> float:
        return self.leader.state.settings().replace_after_s or REPLACE_AFTER_S

    def _service_limits_s(self, node: NodeRecord) -> dict[str, float]:
        """Return the grace period of each service with replicas on a node."""
        state, default_s = self.leader.state, self._default_limit_s()
        services = map(state.service_table().all.__getitem__, state.tasks_on(node.name).desired().service_numbers())
        return {service.name: service.spec.replace_after_s or default_s for service in services}

    def _shortest_limit_s(self, node: NodeRecord) -> float:
        return min([self._default_limit_s(), *self._service_limits_s(node).values()])
