"""Notifies receivers when cluster 0 loses its leader, and when it has one again. The log cannot record this, so each
voting host decides for itself, and remembers it until its server stops."""

from functools import partial

from ...leader import VOTERS
from ...messages import AskReceivers
from ...problems.lasting import LastingProblems
from ...problems.told import told_problem
from ...state.values.notifications import Notification, Receiver, State, ToldProblem
from ...units import NS_PER_MS
from ..base.part import PartContext
from ..base.questions import Answers
from .deliveries import Deliveries

NO_LEADER = "0/no-leader//error"
"""The subject of the problem that cluster 0 has no leader."""
_CAUSES = ("disk-full", "storage-failed")
"""The kinds of problems that are reported together with a missing leader. Problems of services are left out, because
only a leader knows which secrets to remove from them."""


class LostMajority:
    """Notifies the receivers while cluster 0 has no leader.

    `receivers` are the last known ones. They are kept, because a node with a full disk does not answer."""

    def __init__(self, shared: PartContext, deliveries: Deliveries) -> None:
        self._shared, self._deliveries = shared, deliveries
        self.receivers: tuple[Receiver, ...] = ()
        self._told: tuple[ToldProblem, ...] = ()
        self._has_got: dict[str, None] = {}
        """The names of the receivers whose last message says that there is no leader."""
        self._newest: Notification | None = None

    def ask_nodes(self) -> None:
        """Learn the receivers from the most complete log on this host."""
        directory = self._shared.directory
        nodes = self._shared.voters() or [spec.name for spec in directory.here()[:VOTERS]]

        def answered(answers: Answers) -> None:
            if answers:
                self.receivers = max([answer.value for answer in answers.values()], key=lambda value: value[0])[1]

        here = tuple(filter(directory.is_here, nodes))
        self._shared.questions.ask(here, AskReceivers).then(answered)

    def tell(self, problems: LastingProblems, *, has_leader: bool) -> None:
        """Send the notifications that are due. A receiver that could not be reached in time hears neither of the
        problem nor of its end, because this host was probably cut off, and the other hosts have reported that."""
        now_s = self._shared.door.context.now()
        if not self._told and NO_LEADER in (lasting := problems.news((), now_s)):
            causes = [subject for subject, problem in lasting.items() if problem["kind"] in _CAUSES]
            self._told = tuple([told_problem(subject, lasting[subject], str) for subject in (NO_LEADER, *causes)])
            self._newest = self._notification("problem", self._told)
        elif NO_LEADER in problems.over(self._told, now_s):
            self._newest, self._told = self._notification("resolved", self._told[:1]), ()
        if self._newest is None or (self._told and has_leader):
            return
        for receiver in self.receivers:
            if not receiver.is_heartbeat and (receiver.name in self._has_got) != bool(self._told):
                self._deliveries.attempt(receiver, self._newest, partial(self._delivered, receiver, self._newest))

    def _delivered(self, receiver: Receiver, notification: Notification, problem: str) -> None:
        if not problem and notification.state == "problem":
            self._has_got[receiver.name] = None
        elif not problem:
            self._has_got.pop(receiver.name, None)

    def _notification(self, state: State, problems: tuple[ToldProblem, ...]) -> Notification:
        at_ms = self._shared.door.context.wall_ns() // NS_PER_MS
        id = f"{at_ms}-{self._shared.directory.hosts.me or 'alone'}-{state}"
        return Notification(id=id, state=state, at_ms=at_ms, problems=problems, receivers=())
