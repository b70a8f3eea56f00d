"""Events that would be too frequent, combined by the leader: the commit index, and services whose replicas wait."""

from ..messages import ServicesWait
from ..units import NS_PER_S
from .controller import Controller
from .term import Term

EVERY_NS = NS_PER_S
MAX_REASONS = 20
"""How many waiting services are reported at once, because determining each reason examines all nodes. Further services
are reported a second later."""


class ProgressEvents(Controller):
    """Reports each kind of progress at most once per second."""

    def __init__(self, term: Term) -> None:
        super().__init__(term)
        self._committed = 0
        self._committed_ns = self._looked_ns = -EVERY_NS
        self._waited: frozenset[str] = frozenset()
        """Services that already waited a second ago. Most only wait until the next plan, which is not reported."""
        self._reported: dict[str, None] = {}
        self._has_reported = False

    def tick(self) -> None:
        now_ns, raft = self.leader.context.now_ns(), self.leader.raft
        if raft.commit_index > self._committed and now_ns - self._committed_ns >= EVERY_NS:
            self._committed, self._committed_ns = raft.commit_index, now_ns
            self.leader.context.emit(
                "committed",
                cluster=self.leader.cluster,
                node=self.leader.node,
                term=self.term.number,
                index=raft.commit_index,
            )
        if now_ns - self._looked_ns >= EVERY_NS and raft.has_committed_own_term:
            self._looked_ns = now_ns
            self._report_waiting_services(self.term.shown_ms())

    def _report_waiting_services(self, now_ms: int) -> None:
        state = self.leader.state
        names = state.waiting()
        waiting, waited = frozenset(names), self._waited
        self._waited = waiting
        new = [name for name in names if name in waited and name not in self._reported][:MAX_REASONS]
        began = [pending for name in new if (pending := state.pending_of(name, now_ms)) is not None]
        ended = tuple([name for name in self._reported if name not in waiting])
        if not began and not ended and self._has_reported:
            return
        for pending in began:
            self._reported[pending.service] = None
        for name in ended:
            del self._reported[name]
        message = ServicesWait(
            term=self.term.number,
            began=tuple([(pending.service, pending.waiting, pending.reason) for pending in began]),
            ended=ended,
            all=None if self._has_reported else names,
        )
        self._has_reported = True
        self.leader.broadcast(message)
