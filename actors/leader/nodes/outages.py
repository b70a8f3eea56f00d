"""Tracks engines that do not respond, as reported by their nodes, and how long their replicas have been silent."""

from dataclasses import dataclass, field

from ...messages import EngineOutage, Report
from ...state.tables.tasks import Tasks
from ...units import NS_PER_MS, NS_PER_S

RELAPSE_S = 120
STEADY_S = 15
"""An engine that fails again within RELAPSE_S has to work for this long before its outage is over."""


@dataclass(kw_only=True)
class _Outage:
    report: EngineOutage
    is_listed: bool
    """Whether the node has seen its engine's list. Otherwise, it knows nothing of its replicas."""
    is_relapse: bool
    works_since_ns: int | None = None
    silent_since_ns: dict[int, int] = field(default_factory=dict)
    """Since when each silent task has not answered, by task ID."""


class EngineOutages:
    """The outages of one term, by node."""

    def __init__(self) -> None:
        self._outages: dict[str, _Outage] = {}
        self._newest: dict[str, tuple[int, int]] = {}
        """For each node, the incarnation and the change number of its newest report on the state of its engine."""
        self._ended_ns: dict[str, int] = {}

    @property
    def nodes(self) -> tuple[str, ...]:
        return tuple(self._outages)

    def is_known(self, node: str) -> bool:
        """Whether a node has said how its engine is. A restarted node first has to find that out."""
        return node in self._newest

    def find(self, node: str) -> EngineOutage | None:
        outage = self._outages.get(node)
        return None if outage is None else outage.report

    def record_report(self, report: Report, now_ns: int) -> None:
        """Record a node's report, unless a newer one has overtaken it."""
        order, node = (report.incarnation, report.change), report.node
        if order < self._newest.get(node, order):
            return
        if report.outage is None and report.version < 0:
            self._newest.pop(node, None)
            return
        self._newest[node], known = order, self._outages.get(node)
        if report.outage is None:
            if known is not None and known.works_since_ns is None:
                known.works_since_ns = now_ns
                self.end_outages(now_ns)
        elif known is None:
            is_relapse = node in self._ended_ns and now_ns < self._ended_ns[node] + RELAPSE_S * NS_PER_S
            self._outages[node] = _Outage(report=report.outage, is_listed=report.version >= 0, is_relapse=is_relapse)
        else:
            known.report, known.is_listed, known.works_since_ns = report.outage, report.version >= 0, None

    def end_outages(self, now_ns: int) -> None:
        """End the outages of engines that have worked for long enough."""
        for node, outage in tuple(self._outages.items()):
            steady_ns = STEADY_S * NS_PER_S if outage.is_relapse else 0
            if outage.works_since_ns is not None and now_ns >= outage.works_since_ns + steady_ns:
                del self._outages[node]
                self._ended_ns[node] = now_ns

    def forget_node(self, node: str) -> None:
        """Forget what a node has said, because it has fallen silent or left."""
        self._outages.pop(node, None)
        self._newest.pop(node, None)

    def follow_replicas(self, node: str, tasks: Tasks, now_ns: int, *, may_move: bool, has_sign: bool) -> None:
        """Record which of a node's tasks do not answer.

        Silence only counts while the tasks `may_move` to another host. `has_sign` is whether other hosts still hear
        from replicas on the node."""
        outage = self._outages[node]
        alive = {*outage.report.answering, *outage.report.unknown}
        counts = may_move and outage.works_since_ns is None and (outage.is_listed or not has_sign)
        silent = [task for task in tasks.ids.tolist() if task not in alive] if counts else []
        outage.silent_since_ns = {task: outage.silent_since_ns.get(task, now_ns) for task in silent}

    def silent_ms(self, node: str, now_ns: int) -> dict[int, int]:
        """Return for how long each silent task of a node has not answered."""
        outage = self._outages.get(node)
        since_ns = {} if outage is None else outage.silent_since_ns
        return {task: (now_ns - at_ns) // NS_PER_MS for task, at_ns in since_ns.items()}
