"""What all controllers of a leader share: the leading node, its clocks, and the record of its decisions."""

from ..state.values.commands import OLDEST_RULES
from ..units import NS_PER_MS, NS_PER_S
from .leading_node import LeadingNode
from .sent_assignments import SentAssignments
from .ticks import Ticks

REPEAT_NS = 60 * NS_PER_S
"""The minimum interval between records of the same decision about the same subject, as in a crash loop."""
MAX_SUBJECTS = 1_000


class Term:
    """The time from a leader's election until it steps down."""

    def __init__(self, leader: LeadingNode, number: int) -> None:
        self.leader = leader
        self.number = number
        self.first_index = leader.raft.last_index
        self.ticks = Ticks(leader.context, number)
        self.sent_assignments = SentAssignments()
        self._clock_began_ms: int | None = None
        self._explained: dict[tuple[str, ...], tuple[str, str, int]] = {}
        """The last action, reason and time for each subject."""

    @property
    def has_applied_log(self) -> bool:
        """Whether the leader has applied its own first entry, and therefore everything that was committed before."""
        return self.leader.applied >= self.first_index

    @property
    def is_caught_up(self) -> bool:
        """Whether the leader can act on its state, which also needs rules that this version works with."""
        return self.leader.applied >= self.first_index and self.leader.state.rules >= OLDEST_RULES

    def now_ms(self) -> int:
        """Read this node's own monotonic clock, whose times mean nothing to another leader."""
        return self.leader.context.now_ns() // NS_PER_MS

    def clock_ms(self) -> int:
        """Read the cluster clock: the latest time in the log, plus the time since this leader started."""
        now_ms = self.leader.context.now_ns() // NS_PER_MS
        if self._clock_began_ms is None:
            self._clock_began_ms = now_ms - self.leader.state.clock_ms()
        return now_ms - self._clock_began_ms

    def shown_ms(self) -> int:
        """Read the cluster clock without starting it. Before the first round, this is the time in the log."""
        return self.leader.state.clock_ms() if self._clock_began_ms is None else self.clock_ms()

    def wall_ms(self) -> int:
        """Read the time of day, in milliseconds since 1970."""
        return self.leader.context.wall_ns() // NS_PER_MS

    def assign_again(self, *nodes: str) -> None:
        """Make the next round send these nodes their assignments and jobs. Each node answers with a report."""
        for node in nodes:
            number = self.leader.state.node_table().number(node)
            if number is not None:
                self.sent_assignments.forget(number)

    def explain(self, action: str, reason: str, **subjects: str) -> None:
        """Record a decision as "Decided to ACTION: REASON". Subjects are `service`, `volume`, and `name` for a node."""
        key, now_ns = tuple(subjects.values()), self.leader.context.now_ns()
        last = self._explained.get(key)
        if last is not None and last[:2] == (action, reason) and now_ns < last[2] + REPEAT_NS:
            return
        if len(self._explained) >= MAX_SUBJECTS:
            self._explained.clear()
        self._explained[key] = action, reason, now_ns
        leader, decision = self.leader, {"action": action, "reason": reason, **subjects}
        leader.context.emit("decision", cluster=leader.cluster, node=leader.node, term=self.number, **decision)
