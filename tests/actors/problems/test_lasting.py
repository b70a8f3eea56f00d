"""People are told of what lasts, and a few times of what comes and goes."""

import pytest
from state_rules import new_state

from raftyard.actors.problems.kinds import problem
from raftyard.actors.problems.lasting import LastingProblems, is_well
from raftyard.actors.problems.told import told_problem
from raftyard.actors.responses import HealthView, ProblemView
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.notifications import Notifying, Receiver

CRASHING = problem("crashing", service="web", times="3 times within 1 minute", exit="")
AWAY = problem("nodes-unreachable", nodes=("node_1", "node_2"), what="2 nodes are unreachable", running="")
BACKUP = problem("backup-failed", service="db", volume="data")
UPDATE = problem("update-failed", service="db", version=2)
DOWN = problem("crashing", service="db", times="", exit="") | {"stops": "service"}
LOOK_S = 10


def health(*problems: ProblemView, count: int = 0) -> HealthView:
    shown = list(problems)
    return {"level": "ok", "headline": "", "details": "", "problems": shown, "problem_count": count or len(shown)}


class Watch:
    """Looks every ten seconds, and records what it decides in a log."""

    def __init__(self) -> None:
        self.now_s, self.index = 0, 3
        self.state = new_state()
        self.state.apply(1, 1, c.AddReceiver(name="ops", url="https://ops.test/"))
        self.state.apply(2, 1, c.AddNode(name="node_0", host="localhost", port=None, capacity=1))
        self.state.apply(3, 1, c.PutService(name="db", spec=ServiceSpec()))
        self.problems = LastingProblems(0)
        self.told: list[str] = []

    def see(self, *problems: ProblemView, for_s: int, count: int = 0) -> list[str]:
        """What people are told within this time."""
        before = len(self.told)
        for _ in range(for_s // LOOK_S):
            self.now_s += LOOK_S
            self.problems.look({"0": health(*problems, count=count)}, self.now_s)
            known = self.state.notifying().told
            lasting = self.problems.news(known, self.now_s)
            command = c.TellProblems(
                began=tuple([told_problem(subject, one, str) for subject, one in lasting.items()]),
                over=tuple(self.problems.over(known, self.now_s)),
                at_ms=1_000 * self.now_s,
            )
            self.index += 1
            outcome = self.state.apply(self.index, 1, command)
            self.told += [event.data["text"] for event in outcome.events]
        return self.told[before:]


def test_a_problem_is_told_after_a_minute_and_is_over_after_another() -> None:
    watch = Watch()
    assert watch.see(CRASHING, for_s=60) == []
    assert watch.see(CRASHING, for_s=3_600) == ["web keeps crashing."]
    assert watch.see(for_s=50) == []
    assert watch.see(for_s=3_600) == ["web was removed."]  # There is no such service.


def test_a_moment_without_an_answer_is_not_the_end_of_a_problem() -> None:
    watch = Watch()
    watch.see(CRASHING, for_s=50)
    watch.see(for_s=LOOK_S)
    assert watch.see(CRASHING, for_s=20) == ["web keeps crashing."]


def test_short_problems_are_not_told() -> None:
    watch = Watch()
    for _ in range(100):
        assert watch.see(CRASHING, for_s=50) == watch.see(for_s=30) == []


@pytest.mark.slow
def test_what_comes_and_goes_all_night_is_told_a_few_times() -> None:
    watch = Watch()
    for _ in range(200):
        watch.see(CRASHING, for_s=120)
        watch.see(for_s=120)
    assert len(watch.told) <= 6
    assert watch.see(for_s=3_600)[-1:] == ["web was removed."]
    assert watch.see(for_s=3_600) == []
    assert watch.see(CRASHING, for_s=80) + watch.see(for_s=80) == ["web keeps crashing.", "web was removed."]


def test_a_second_node_that_fails_is_told_too() -> None:
    watch = Watch()
    one = problem("nodes-unreachable", nodes=("node_1",), what="node_1 is unreachable", running="all is well")
    assert len(watch.see(one, for_s=120)) == 1
    assert watch.see(AWAY, for_s=120) == ["2 nodes are unreachable; ."]


def test_nothing_is_over_while_not_everything_is_known() -> None:
    watch = Watch()
    watch.see(CRASHING, for_s=120)
    assert watch.see(problem("no-leader"), for_s=600) == ["The cluster has no leader, so nothing can be changed."]
    assert watch.see(problem("plain-http"), for_s=600, count=101) == []
    assert watch.see(for_s=60) == ["Resolved: The cluster has no leader, so nothing can be changed. And 1 more."]


def test_each_worse_problem_of_a_service_is_told() -> None:
    watch = Watch()
    assert watch.see(BACKUP, for_s=120) == [BACKUP["sentence"]]
    assert watch.see(BACKUP, UPDATE, for_s=120) == [UPDATE["sentence"]]
    assert watch.see(BACKUP, UPDATE | {"stops": "clients"}, for_s=120) == [UPDATE["sentence"]]
    assert watch.see(BACKUP, DOWN, for_s=120) == []
    assert watch.see(for_s=120) == ["db is well again."]


def test_a_lasting_warning_mutes_no_outage_and_its_service_is_not_called_well() -> None:
    watch = Watch()
    watch.see(BACKUP, for_s=120)
    for _ in range(2):
        assert watch.see(BACKUP, DOWN, for_s=50) + watch.see(BACKUP, for_s=50) == []
        assert watch.see(BACKUP, DOWN, for_s=80) == ["db keeps crashing."]
        assert watch.see(BACKUP, for_s=130) == ["Resolved: db keeps crashing."]


def test_a_lesser_problem_is_told_when_the_worse_one_is_over() -> None:
    watch = Watch()
    assert watch.see(BACKUP, DOWN, for_s=300) == ["db keeps crashing."]
    assert watch.see(BACKUP, for_s=120) == [BACKUP["sentence"], "Resolved: db keeps crashing."]


def test_a_second_certificate_that_expires_is_told_too() -> None:
    watch = Watch()
    first, second = (problem("certificate-expired", name=name, domains=name) for name in ("a.test", "b/c.test"))
    assert watch.see(first, for_s=120) == [first["sentence"]]
    assert watch.see(first, second, for_s=120) == [second["sentence"]]
    assert watch.see(first, for_s=120) == [f"Resolved: {second['sentence']}"]


def test_what_an_older_version_has_told_is_not_repeated_and_mutes_nothing() -> None:
    watch = Watch()
    watch.index += 1
    watch.state.apply(watch.index, 1, c.TellProblems(began=(told_problem("0/service/db", BACKUP, str),)))
    assert watch.see(BACKUP, for_s=120) == []
    assert watch.see(BACKUP, DOWN, for_s=120) == ["db keeps crashing."]
    assert watch.see(for_s=120) == ["db is well again."]


def test_heartbeats_stop_for_warnings_but_not_for_their_own_failures() -> None:
    away = problem("receiver-away", receiver="monitor")
    monitor, other = [Notifying(receivers=(Receiver(name=n, url="", is_heartbeat=True),)) for n in ("monitor", "other")]
    assert is_well({"0": health(away, problem("plain-http"))}, monitor)
    assert not is_well({"0": health(away)}, other)
    assert not is_well({"0": health(), "big": health(BACKUP)}, monitor)
