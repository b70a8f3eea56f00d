"""The control loop of a leader: compares desired and observed state for one term, and corrects the differences.

Each round asks the controllers (`controllers.py`) for commands, proposes them, and ends. The next round follows when
the proposal has been applied, when something else has changed, or at the next tick. Everything that controllers know
besides the state ends with the term, and the next leader determines it again.
"""

from collections.abc import Sequence

from ..messages import Report
from ..raft import sessions
from ..raft.events import Accepted, Propose, Refused
from ..state.values import commands
from .controller import NOW, Controller
from .controllers import Controllers
from .leading_node import LeadingNode
from .nodes.removal_requests import RemovalRequests
from .term import Term

MAX_UNREPORTED = 16
"""After this many entries, the leader lets the state drop the events that have been reported."""
MAX_CLOCK_LAG_MS = 1_000
"""By how much the time of a client's command may be too early."""


class ControlLoop:
    """Drives the controllers of the leading node, with at most one proposal in progress."""

    def __init__(self, leader: LeadingNode, term: int) -> None:
        self.term = Term(leader, term)
        self.controllers = Controllers(self.term)
        self.removal_requests = RemovalRequests(self.term)
        self._overriding = self.controllers.overriding
        self._leader = leader
        self._proposal = 0
        """The `ref` of the proposal in progress, or 0."""
        self._proposal_index: int | None = None
        """The index of the proposal's last entry, once Raft has accepted it."""
        self._logged_index = 0
        self._updated_ms = 0
        """The time that `update_clock` has last proposed."""

    def start(self) -> None:
        self.term.ticks.wait_until(NOW)

    def tick(self) -> None:
        """Tell the controllers that time has passed, and request a round."""
        self.term.ticks.count_tick()
        for controller in self._overriding[Controller.tick]:
            controller.tick()
        self._leader.look_again(is_news=False)
        self.term.ticks.wait_until(self._next_deadline_ns(), may_doze=self._leader.state.node_table().has_real)

    def _next_deadline_ns(self) -> int | None:
        if self._proposal or not (self.term.ticks.is_calm and self.term.is_caught_up):
            return NOW
        deadlines = [controller.next_deadline_ns() for controller in self._overriding[Controller.next_deadline_ns]]
        return min([deadline_ns for deadline_ns in deadlines if deadline_ns is not None], default=None)

    def on_report(self, report: Report) -> None:
        """Pass a report to the controllers, unless its node has been removed."""
        if self._leader.state.node(report.node) is not None:
            for controller in self._overriding[Controller.on_report]:
                controller.on_report(report)

    def on_events_logged(self, index: int) -> None:
        """Note that the events of all entries up to this one are in the event log."""
        self._logged_index = max(self._logged_index, index)

    # -- one round -------------------------------------------------------------------------------------------

    def reconcile(self) -> None:
        """Run a round. It proposes nothing while the last proposal is in progress."""
        if not self.term.is_caught_up:
            self._set_up()
            return
        for controller in self._overriding[Controller.begin_round]:
            controller.begin_round()
        if self._proposal_index is not None and self._leader.applied >= self._proposal_index:
            self._end_proposal(is_applied=True)
        if not self._proposal and (due := self._collect_commands()):
            self._propose_commands(due)
        for controller in self._overriding[Controller.end_round]:
            controller.end_round()

    def _set_up(self) -> None:
        """Put rules into effect for a new cluster, or for the data of an older version. No other controller knows
        older rules, so none may run before that."""
        if self._proposal_index is not None and self._leader.applied >= self._proposal_index:
            self._end_proposal(is_applied=True)
        if self.term.has_applied_log and not self._proposal:
            self._propose_commands(self.controllers.setup.due_commands())

    def _collect_commands(self) -> list[commands.Command]:
        """Ask the controllers for their commands, in order, and advance the cluster clock before those."""
        due: list[commands.Command] = []
        for controller in self._overriding[Controller.due_commands]:
            due += controller.due_commands()
            if due and controller.proposes_alone:
                return due
        state, now_ms = self._leader.state, self.term.clock_ms()
        if now_ms > state.clock_ms() and (due or state.waits_for_time(now_ms)):
            due.insert(0, commands.PassTime(term=self.term.number, clock_ms=now_ms))
        if extension := state.volumes.plan_extension(now_ms):
            due.insert(0, extension)  # It has to precede the time at which the records would expire.
        if due and len(state.unreported) >= MAX_UNREPORTED and self._logged_index > state.unreported.floor:
            # Added only to other proposals, so that an idle cluster causes no log entries.
            due.append(commands.Told(index=self._logged_index))
        return due

    def update_clock(self) -> None:
        """Advance the clock in the log before a client's command, which would otherwise get the time of the last
        change. This is separate from the loop's proposal, because nothing waits for it."""
        if not self.term.is_caught_up:
            return
        now_ms = self.term.clock_ms()
        if now_ms - max(self._leader.state.clock_ms(), self._updated_ms) > MAX_CLOCK_LAG_MS:
            self._updated_ms = now_ms
            command = commands.PassTime(term=self.term.number, clock_ms=now_ms)
            self._leader.step(Propose(payloads=(_encode(command),), ref=self._leader.new_ref()))

    # -- the proposal ----------------------------------------------------------------------------------------

    @property
    def has_proposed(self) -> bool:
        """Whether a proposal of this loop is in progress. Its result matters even if it changes nothing."""
        return self._proposal != 0

    def _propose_commands(self, due: Sequence[commands.Command]) -> None:
        """Propose the commands that all hosts understand."""
        allowed = [command for command in due if commands.rules_for(command) <= self._leader.state.rules]
        if allowed:
            self._proposal = self._leader.new_ref()
            self._leader.step(Propose(payloads=tuple(map(_encode, allowed)), ref=self._proposal))

    def on_accepted(self, accepted: Accepted) -> None:
        """Note where in the log the proposal ends. The next proposal waits until that entry is applied."""
        if self._proposal and accepted.ref == self._proposal:
            self._proposal_index = accepted.index + accepted.count - 1

    def on_refused(self, refusal: Refused) -> None:
        """Give up a proposal that Raft has refused. The next tick tries again."""
        if refusal.ref == self._proposal:
            self._end_proposal(is_applied=False)

    def _end_proposal(self, *, is_applied: bool) -> None:
        self._proposal, self._proposal_index = 0, None
        for controller in self._overriding[Controller.on_proposal_ended]:
            controller.on_proposal_ended(is_applied=is_applied)


def _encode(command: commands.Command) -> bytes:
    return sessions.encode("", 0, commands.encode(command))
