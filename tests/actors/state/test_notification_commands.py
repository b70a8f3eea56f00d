"""What the log remembers about notifications: each problem is told once, and forgotten when it is over."""

from state_rules import new_state

from raftyard.actors.state import ClusterState
from raftyard.actors.state.notification_commands import MOST_WAITING
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.notifications import Notification, Notifying, ToldProblem

WEB = "0/service/web"
CRASHES = ToldProblem(subject=WEB, sentence="web keeps crashing.", name="web", reason="It crashed 3 times.")


class Log:
    """A log with two receivers."""

    def __init__(self) -> None:
        self.state, self.index = new_state(), 0
        for name in ("anna", "ops"):
            assert self.add(c.AddReceiver(name=name, url=f"https://{name}.test/"))

    def add(self, command: c.Command) -> bool:
        self.index += 1
        outcome = self.state.apply(self.index, 1, command)
        return outcome.ok and not outcome.duplicate

    def tell(self, *began: ToldProblem, over: tuple[str, ...] = ()) -> bool:
        return self.add(c.TellProblems(began=began, over=over, at_ms=1_000 * self.index))

    def waiting(self) -> tuple[Notification, ...]:
        return self.state.notifying().waiting


def test_a_problem_is_told_once_whoever_notices_it() -> None:
    log = Log()
    assert log.tell(CRASHES)
    assert not log.tell(CRASHES)
    assert [(one.state, one.receivers) for one in log.waiting()] == [("problem", ("anna", "ops"))]


def test_a_problem_that_is_over_is_forgotten_and_can_be_told_again() -> None:
    log = Log()
    assert not log.tell(over=(WEB,))
    assert log.tell(CRASHES) and log.tell(over=(WEB,)) and log.tell(CRASHES)
    assert [one.state for one in log.waiting()] == ["problem", "resolved", "problem"]
    assert len({one.id for one in log.waiting()}) == 3


def test_what_everybody_has_got_is_forgotten() -> None:
    log = Log()
    log.tell(CRASHES)
    (told,) = log.waiting()
    assert log.add(c.ReportDelivery(receiver="anna", notification=told.id))
    assert [one.receivers for one in log.waiting()] == [("ops",)]
    assert not log.add(c.ReportDelivery(receiver="anna", notification=told.id))
    assert log.add(c.ReportDelivery(receiver="ops", notification=told.id))
    assert log.waiting() == ()

    restored = ClusterState()
    restored.restore(log.state.snapshot())
    assert restored.notifying() == log.state.notifying() != Notifying()


def test_a_receiver_that_never_answers_does_not_fill_the_log() -> None:
    log = Log()
    for _ in range(MOST_WAITING):
        log.tell(CRASHES)
        log.tell(over=(WEB,))
    assert len(log.waiting()) == MOST_WAITING
    assert log.waiting()[-1].state == "resolved"


def test_stored_receivers_with_and_without_heartbeats_can_be_read() -> None:
    """The first entry is from before there were heartbeats."""
    log = Log()
    assert log.add(c.decode(b"\x93\xacadd-receiver\xa3old\xa8http://a"))
    assert log.add(c.decode(b"\x94\xacadd-receiver\xa4beat\xa8http://b\xc3"))
    assert log.tell(CRASHES)
    assert [one.receivers for one in log.waiting()] == [("anna", "old", "ops")]
