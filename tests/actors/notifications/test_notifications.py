"""People are told of a problem once, and once that it is over, whoever leads."""

import json
from typing import Any

import pytest
from checked_yard import CheckedYard
from cluster_hosts import ClusterHosts
from engine_yard import EngineYard

from raftyard.actors.errors import RaftyardError
from raftyard.actors.frontdoor.status import notifications
from raftyard.actors.messages import NOTIFIER, ORCHESTRATOR, Deliver, cluster_actor
from raftyard.actors.notifications.notifier import Notifier
from raftyard.actors.requests import (
    AddNodeRequest,
    AddReceiver,
    AskNode,
    ChangeService,
    CreateClusterRequest,
    DescribeHealth,
    DescribeReceivers,
    RemoveReceiver,
    RemoveService,
    SendTestMessage,
)
from raftyard.actors.state.values.commands import TellProblems
from raftyard.actors.state.values.notifications import Notifying, ToldProblem

pytestmark = pytest.mark.slow

SECRET = "T0P-SECRET"
URL = f"https://hooks.test/{SECRET}"
CRASHES = {"simulate": {"run_s": 5, "exit_code": 1}, "restart": {"delay_s": 5}}
MINUTE_S = 60
REST = {"waiting": 0, "problem": "", "is_heartbeat": False}


class Receiver:
    """Records what arrives. While it has a `problem`, nothing does."""

    def __init__(self) -> None:
        self.tried: list[dict[str, Any]] = []
        self.got: list[dict[str, Any]] = []
        self.beats = 0
        self.problem = ""

    def deliver(self, message: Deliver) -> str:
        self.beats += message.is_heartbeat and not self.problem
        if message.title:
            (self.tried if self.problem else self.got).append(json.loads(message.json))
        return self.problem

    @property
    def titles(self) -> list[str]:
        return [one["title"] for one in self.got]


class Both:
    """Two receivers, by the first part of their hosts."""

    def __init__(self, **receivers: Receiver) -> None:
        self._receivers = receivers

    def deliver(self, message: Deliver) -> str:
        return next(one for name, one in self._receivers.items() if f"//{name}." in message.url).deliver(message)


def crash_loop(phase_s: float) -> None:
    """Three phases of crashes, each with a new leader, and a new front door that remembers nothing."""
    receiver = Receiver()
    with CheckedYard(nodes=3, sender=receiver) as yard:
        yard.begin()
        yard.ask(AddReceiver(url=URL))
        change(yard, **CRASHES)
        yard.run(phase_s)
        for _ in range(2):
            leader = yard.leader()
            yard.crash_node(leader)
            yard.crash(cluster_actor("0"))
            yard.run(phase_s)
            assert yard.leader() != leader
        assert receiver.titles == ["web keeps crashing."]

        change(yard)
        yard.run(2 * MINUTE_S)

        assert receiver.titles == ["web keeps crashing.", "web is well again."]
        assert len({one["id"] for one in receiver.got}) == 2


@pytest.mark.release("long-tests")
def test_a_crash_loop_with_two_changes_of_leaders_is_two_messages() -> None:
    crash_loop(1.6 * MINUTE_S)


@pytest.mark.campaign
def test_an_hour_of_crashes_is_two_messages() -> None:
    crash_loop(20 * MINUTE_S)


@pytest.mark.parametrize("cluster", ["0", "big"])
def test_output_arrives_without_the_secrets_of_the_service(cluster: str) -> None:
    receiver = Receiver()
    with EngineYard(nodes=1, sender=receiver) as yard:
        yard.begin()
        yard.ask(AddReceiver(url=URL))
        if cluster != "0":
            yard.ask(CreateClusterRequest(cluster=cluster, nodes=(AddNodeRequest(),)), ORCHESTRATOR)
        body = {"image": "web", "restart": {"delay_s": 0}, "env": {"DB_PASSWORD": "correct-horse"}}
        yard.ask(ChangeService(service="web", body=body), cluster)
        while not receiver.got:
            yard.until(yard.running_ids)
            yard.engine.kill(yard.system.now_ns, why="exit code 1\ncannot log in with correct-horse", exit_code=1)
            yard.run(10)

        (told,) = receiver.got
        assert told["title"] == f"{'' if cluster == '0' else 'Cluster big: '}web keeps crashing."
        assert "cannot log in with <hidden>" in told["text"]
        assert "correct-horse" not in json.dumps(told)


def test_a_receiver_that_does_not_answer_is_tried_less_and_less_often_and_the_status_says_so() -> None:
    receiver, well = Receiver(), Receiver()
    with CheckedYard(nodes=1, sender=Both(away=receiver, well=well)) as yard:
        yard.begin()
        yard.ask(AddReceiver(url="https://away.test/T0P-SECRET"))
        yard.ask(AddReceiver(url="https://well.test/T0P-SECRET"))
        receiver.problem = "it answers with status 500"
        change(yard, replicas=2, reservations={"gpus": 1})
        yard.run(10 * MINUTE_S)

        assert 4 <= len(receiver.tried) <= 8
        assert len({one["id"] for one in receiver.tried}) == 1
        assert well.titles == ["2 replicas of web cannot be placed: no node is suitable."]
        (problem,) = [one for one in yard.ask(DescribeHealth())["problems"] if one["kind"] == "receiver-away"]
        assert problem["sentence"] == "Notifications do not reach away.test."
        assert "status 500" in problem["reason"]

        receiver.problem = ""
        yard.ask(SendTestMessage(receiver="away.test"))
        yard.run(15)

        assert [one["id"] for one in receiver.got[1:]] == [receiver.tried[0]["id"]]
        assert "receiver-away" not in [one["kind"] for one in yard.ask(DescribeHealth())["problems"]]


def test_a_corrected_url_is_used_at_once() -> None:
    wrong, right = Receiver(), Receiver()
    with CheckedYard(nodes=1, sender=Both(wrong=wrong, right=right)) as yard:
        yard.begin()
        yard.ask(AddReceiver(name="ops", url="https://wrong.test/"))
        wrong.problem = "it answers with status 404"
        tell(yard.front(), "web keeps crashing.")
        yard.run(10 * MINUTE_S)
        yard.ask(RemoveReceiver(receiver="ops"))
        yard.ask(AddReceiver(name="ops", url="https://right.test/"))
        tell(yard.front(), "db keeps crashing.")
        yard.run(1)

        assert right.titles == ["db keeps crashing."]


def test_a_message_that_never_arrives_does_not_hold_up_the_others_forever(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(notifications, "OLDEST_MS", 60_000)
    receiver = Receiver()
    with CheckedYard(nodes=1, sender=receiver) as yard:
        yard.begin()
        yard.ask(AddReceiver(url=URL))
        receiver.problem = "it answers with status 400"
        tell(yard.front(), "web keeps crashing.")
        tell(yard.front(), "db keeps crashing.")
        yard.run(1.5 * MINUTE_S)
        receiver.problem = ""
        yard.run(2 * MINUTE_S)

        assert receiver.titles[0] == "db keeps crashing."


def tell(front: Any, sentence: str) -> None:
    """As if this front door had noticed the problem."""
    problem = ToldProblem(subject=f"0/service/{sentence.split()[0]}", sentence=sentence)
    front._requests[DescribeReceivers].__self__._change(TellProblems(began=(problem,)))


def test_the_next_host_that_leads_sends_what_the_last_one_may_have_sent_with_the_same_id() -> None:
    with ClusterHosts() as hosts:
        receivers = {name: Receiver() for name in "abc"}
        for name, receiver in receivers.items():
            hosts.system(name).spawn(Notifier, NOTIFIER, receiver)
        hosts.run(3)
        hosts.ask("a", AddReceiver(url=URL))
        first = next(name for name in "abc" if hosts.node(name, hosts.leader(name) or "") is not None)
        receivers[first].problem = "it does not answer"
        tell(hosts.system(first).peek(cluster_actor("0")), "web keeps crashing.")
        hosts.until(lambda: receivers[first].tried)
        hosts.kill(first)
        others = [receiver for name, receiver in receivers.items() if name != first]

        hosts.until(lambda: any(receiver.got for receiver in others), within_s=30)

        assert [one["id"] for receiver in others for one in receiver.got] == [receivers[first].tried[0]["id"]]


def test_heartbeats_are_sent_while_all_is_well() -> None:
    monitor = Receiver()
    with CheckedYard(nodes=1, sender=monitor) as yard:
        yard.begin()
        assert yard.ask(AddReceiver(url=URL, is_heartbeat=True))["name"] == "heartbeat-hooks.test"
        yard.run(65)
        assert monitor.beats == 2

        change(yard, reservations={"gpus": 1})
        yard.run(1.5 * MINUTE_S)
        assert (monitor.beats, monitor.got) == (2, [])

        change(yard)
        yard.run(12)
        assert monitor.beats == 3
        with pytest.raises(RaftyardError, match="only be sent to a web server"):
            yard.ask(AddReceiver(url="ntfy://example.com/topic", is_heartbeat=True))


def test_a_warning_only_stops_heartbeats_until_it_has_reached_somebody_and_an_error_always_does() -> None:
    monitor, chat = Receiver(), Receiver()
    with CheckedYard(nodes=1, sender=Both(monitor=monitor, chat=chat)) as yard:

        def count_beats(for_s: float) -> int:
            before = monitor.beats
            yard.run(for_s)
            return monitor.beats - before

        yard.begin()
        yard.ask(AddReceiver(url="https://monitor.test/ping", is_heartbeat=True))
        yard.ask(AddReceiver(url="https://chat.test/hook"))
        chat.problem = "it answers with status 500"
        change(yard, "report", mode="cron", schedule="*/5 * * * * *")
        yard.run(80)
        assert yard.ask(DescribeHealth())["level"] == "warning"
        assert count_beats(90) == 0

        chat.problem = ""
        yard.until(lambda: chat.got, 120)
        assert count_beats(65) >= 2

        change(yard, reservations={"gpus": 1})
        yard.run(15)
        assert count_beats(2 * MINUTE_S) == 0


def test_a_monitor_that_does_not_answer_is_a_problem_until_it_does(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(notifications, "REPORTED_AFTER_S", 15)
    monitor = Receiver()
    monitor.problem = "it answers with status 404"
    with CheckedYard(nodes=1, sender=monitor) as yard:
        yard.begin()
        yard.ask(AddReceiver(name="monitor", url=URL, is_heartbeat=True))
        yard.run(35)
        assert yard.ask(DescribeHealth())["headline"] == "Notifications do not reach monitor."

        monitor.problem = ""
        yard.run(12)

        assert yard.ask(DescribeHealth())["level"] == "ok"


def test_the_url_is_nowhere_in_full() -> None:
    with CheckedYard(nodes=1, sender=Receiver()) as yard:
        yard.begin()
        added = yard.ask(AddReceiver(url=URL))
        listed = yard.ask(DescribeReceivers())["results"]
        yard.run(1)

        assert listed == [added] == [{"name": "hooks.test", "url": "https://hooks.test/<hidden>"} | REST]
        log = yard.ask(AskNode(node=yard.leader(), log=(None, None)))["log"]
        assert {"type": "AddReceiver", "receiver": "hooks.test"}.items() <= next(
            entry for entry in log if entry["type"] == "AddReceiver"
        ).items()
        events = [event.line() for event in yard.system.events.since(0)]
        assert SECRET not in f"{log} {events}"


def test_errors_about_a_url_do_not_contain_it() -> None:
    receiver = Receiver()
    receiver.problem = "apprise does not support this URL"
    with CheckedYard(nodes=1, sender=receiver) as yard:
        yard.begin()
        for url in (URL, f"https://[{SECRET}", f"{SECRET}", f"https://x.test/{SECRET * 300}", f"https:///{SECRET}"):
            with pytest.raises(RaftyardError) as error:
                yard.ask(AddReceiver(url=url))
            assert SECRET not in f"{error.value!r} {error.value}"


def test_after_the_last_receiver_nothing_is_remembered() -> None:
    receiver = Receiver()
    with CheckedYard(nodes=1, sender=receiver) as yard:
        yard.begin()
        yard.ask(AddReceiver(url=URL))
        change(yard, reservations={"gpus": 1})
        yard.run(1.5 * MINUTE_S)
        yard.ask(RemoveReceiver(receiver="hooks.test"))
        assert yard.state().notifying() == Notifying()

        yard.ask(AddReceiver(url=URL))
        yard.run(1.5 * MINUTE_S)
        yard.ask(RemoveService(service="web"))
        yard.run(1.5 * MINUTE_S)

        assert receiver.titles == 2 * ["1 replica of web cannot be placed: no node is suitable."] + ["web was removed."]


def change(yard: CheckedYard, service: str = "web", **spec: Any) -> None:
    yard.ask(ChangeService(service=service, body={"replicas": 1, **spec}))
