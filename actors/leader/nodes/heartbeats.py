"""Finds out which nodes answer. Raft contacts its members by itself, and this controller contacts the workers."""

from ...messages import (
    Beat,
    BeatReply,
    Message,
    Report,
)
from ...raft.membership import name_of
from ...units import NS_PER_MS
from ..controller import NOW, Controller
from ..term import Term
from .liveness import SILENT_AFTER_MS, Liveness

MAX_BEATS = 500
"""The maximum number of workers to contact at once."""
BEAT_EVERY_TICKS = 2
RESTING_BEAT_TICKS = 5
"""The interval at rest, if all nodes have a grace period."""


class ControlBeat(Message, frozen=True, kw_only=True, gc=False):
    """Sent by the leader to itself to contact the next batch of workers, from position `start` on."""

    term: int
    start: int


class Heartbeats(Controller):
    """Keeps `liveness` up to date."""

    def __init__(self, term: Term) -> None:
        super().__init__(term)
        self._since_ns = self.leader.context.now_ns()
        self.liveness = Liveness(self._since_ns, self.leader.raft.config.heartbeat_ms)
        self.member_ids: dict[str, str] = {}
        """The IDs that nodes have reported for themselves. A node that lost its disk has a new one."""
        self.id_changes = 0
        self._grace_basis: object = None
        self._all_have_grace = False

    def tick(self) -> None:
        self.liveness.tick(self.leader.context.now_ns(), self.term.ticks.passed)
        ticks = self.term.ticks
        is_resting_beat = ticks.passed > 1 and ticks.count % RESTING_BEAT_TICKS == 0
        if is_resting_beat or ticks.count % BEAT_EVERY_TICKS == 0:
            self.send_beats(0)

    def next_deadline_ns(self) -> int | None:
        """Wake up for the next beats, and before the silence of any node has consequences."""
        state, peers = self.leader.state, self.leader.raft.peers
        nodes, table = state.nodes(), state.node_table()
        if len(nodes) == 1:
            return None
        if self._grace_basis != (nodes, state.settings()):
            self._grace_basis = nodes, state.settings()
            self._all_have_grace = table.has_real and not (table.is_present & ~state.with_grace_period()).any()
        now_ns, limit_ns = self.leader.context.now_ns(), self.liveness.down_after_ms * NS_PER_MS
        if len(nodes) != 1 + len(peers):
            self.record_raft_answers()
            heard_ns = self.liveness.oldest_answer_ns(table.is_present)
            beat_ns = self.term.ticks.next_multiple_ns(RESTING_BEAT_TICKS if self._all_have_grace else BEAT_EVERY_TICKS)
            return NOW if now_ns - heard_ns >= limit_ns else min(beat_ns, self._check_ns(heard_ns))
        heard_ns = min([progress.last_heard_ns for progress in peers.values()])
        return NOW if now_ns - heard_ns >= limit_ns else self._check_ns(heard_ns)

    def _check_ns(self, heard_ns: int) -> int:
        """Return when to check a node that last answered at `heard_ns`. Without a grace period, this is well before the
        node counts as down, so that a late tick reveals if it was this process that stalled. With a grace period, the
        check may be one heartbeat late, which lets the leader rest for two seconds."""
        if self._all_have_grace:
            return heard_ns + (SILENT_AFTER_MS + self.leader.raft.config.heartbeat_ms) * NS_PER_MS
        return heard_ns + self.liveness.down_after_ms * 2 // 3 * NS_PER_MS

    def begin_round(self) -> None:
        self.liveness.set_node_count(self.leader.state.node_table().size, self.leader.context.now_ns())

    def on_report(self, report: Report) -> None:
        self._record_answer(report.node, self.leader.context.now_ns())

    def on_beat_reply(self, reply: BeatReply) -> None:
        """Record the answer and the ID of a node that is not a member, or not known as one."""
        self._record_answer(reply.node, self.leader.context.now_ns())
        if self.member_ids.get(reply.node) != reply.member:
            self.member_ids[reply.node] = reply.member
            self.id_changes += 1

    def record_raft_answers(self) -> None:
        """Record when each member last answered Raft. Requests for votes do not count: their sender hears no leader,
        so it cannot receive assignments."""
        leader = self.leader
        self._record_answer(leader.node, leader.context.now_ns())
        for member in leader.raft.membership.members:
            progress = leader.raft.progress(member)
            if progress is not None and progress.last_heard_ns > self._since_ns:
                self._record_answer(name_of(member), progress.last_heard_ns)

    def _record_answer(self, node: str, at_ns: int) -> None:
        number = self.leader.state.node_table().number(node)
        if number is not None:
            self.liveness.record_answer(number, at_ns)

    def reaches_majority(self) -> bool:
        raft = self.leader.raft
        return raft.membership.is_quorum((raft.member, *self._answering_peers()))

    def send_beats(self, start: int) -> None:
        """Contact the workers starting with this position, in steps, because there may be many."""
        leader, members = self.leader, self._answering_members()
        end = start + MAX_BEATS
        used = leader.state.node_table().used
        for record in leader.state.nodes()[start:end]:
            if record.name not in members:
                load = int(used[record.number])
                beat = Beat(leader=leader.node, term=self.term.number, load=load, capacity=record.capacity)
                leader.send_to_node(record.name, beat)
        if end < len(leader.state.nodes()):
            leader.to_self(ControlBeat(term=self.term.number, start=end))

    def _answering_members(self) -> frozenset[str]:
        """List the nodes that take part in Raft. A member that has returned without its disk is not among them, even if
        its agent reports, because it receives no messages that are addressed to its former ID."""
        return frozenset((self.leader.node, *map(name_of, self._answering_peers())))

    def _answering_peers(self) -> list[str]:
        since_ns = self.leader.context.now_ns() - self.liveness.down_after_ms * NS_PER_MS
        return [member for member, its in self.leader.raft.peers.items() if its.last_heard_ns > since_ns]
