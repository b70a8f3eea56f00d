"""Mistakes of the program around a system affect only that program."""

import threading
from collections.abc import Iterator
from queue import SimpleQueue
from typing import Any

import pykka
import pytest

from raftyard.actors import (
    Actor,
    Answered,
    AskTimeout,
    ChangeService,
    DescribeService,
    Event,
    Live,
    NoSuchActor,
    System,
    UnknownService,
    Virtual,
    cluster_actor,
    start_orchestrator,
)
from raftyard.actors.system import subscription


class Account(Actor):
    balance = 0

    def add(self, amount: int) -> None:
        if self.balance + amount < 0:
            raise ValueError("not enough money")
        self.balance += amount
        self.context.emit("booked", amount=amount)

    def on_receive(self, message: Any) -> Any:
        if message == "later":
            self.promised = self.context.promise()
            return self.promised
        if message == "now":
            return self.promised.keep()
        self.add(message)
        return self.balance


class Inbox(pykka.ThreadingActor):
    use_daemon_thread = True

    def __init__(self, received: SimpleQueue[Any]) -> None:
        super().__init__()
        self.on_receive = received.put


@pytest.fixture(params=[Live, Virtual])
def system(request: pytest.FixtureRequest) -> Iterator[System]:
    with request.param() as system:
        system.spawn(Account, "account")
        yield system


def test_a_subscriber_that_raises_affects_nobody_else(system: System, caplog: pytest.LogCaptureFixture) -> None:
    seen: list[Event] = []
    system.events.subscribe(lambda event: event.data.pop("amount") / 0)
    system.events.subscribe(seen.append)
    assert [system.ask("account", 1) for _ in range(20)][-1] == 20
    system.close()
    assert [event.data for event in seen] == [{"amount": 1}] * 20
    assert caplog.text.count("a subscriber raised") == 10


def test_a_stopped_pykka_actor_is_unsubscribed(system: System, caplog: pytest.LogCaptureFixture) -> None:
    inbox = Inbox.start(SimpleQueue())
    system.events.subscribe(inbox.tell)
    inbox.stop()
    assert [system.ask("account", 1) for _ in range(3)] == [1, 2, 3]
    system.close()
    assert caplog.text.count("its actor has stopped") == 1


def test_a_stopped_pykka_actor_is_reported_once_while_its_subscription_closes(caplog: pytest.LogCaptureFixture) -> None:
    inbox = Inbox.start(SimpleQueue())
    inbox.stop()
    closing = subscription.Subscription(inbox.tell, lambda: None, has_thread=True)
    for event in range(3):
        closing.put(event)
    closing.close(60)
    assert caplog.text.count("its actor has stopped") == 1


def test_a_blocked_subscriber_loses_only_its_own_oldest_events(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(subscription, "MAX_WAITING", 3)
    is_blocked, may_continue, seen = threading.Event(), threading.Event(), []
    threads = set(threading.enumerate())
    with Live() as system:
        system.spawn(Account, "account")
        system.events.subscribe(lambda event: (is_blocked.set(), may_continue.wait(), seen.append(event.seq)))
        for _ in range(10):
            system.ask("account", 1)
            is_blocked.wait()
        may_continue.set()
    assert seen == [1, 8, 9, 10]
    assert set(threading.enumerate()) <= threads


def test_a_subscriber_that_would_never_run_is_refused(system: System) -> None:
    async def on_event(event: Event) -> None: ...

    for subscriber in (on_event, system.ref("account")):
        with pytest.raises(TypeError, match="pass an ordinary function"):
            system.events.subscribe(subscriber)


def test_the_callback_of_an_answer_cannot_crash_the_actor(system: System) -> None:
    system.ask_later("account", "later").on_settled(lambda _: 1 / 0)
    assert system.ask("account", "now")


def test_errors_reach_the_caller_of_a_proxy_and_only_crash_without_one(system: System) -> None:
    reference = system.ref("account")
    account = reference.proxy()
    account.add(100)
    for future in (account.add(-500), reference.ask(-500, block=False)):
        with pytest.raises(ValueError, match="not enough money"):
            future.get(timeout=5)
    assert account.balance.get(timeout=5) == 100
    if isinstance(system, Virtual):
        account.add.defer(-500)
        system.run(for_s=1)
        assert system.ask("account", 0) == 0


def test_a_plain_pykka_actor_gets_its_answer_as_a_message(system: System) -> None:
    received: SimpleQueue[Any] = SimpleQueue()
    inbox = Inbox.start(received)
    system.request("account", 5, reply_to=inbox, ref=7)
    system.ask("account", 0)
    assert received.get(timeout=5) == Answered(ref=7, result=5)
    inbox.stop()
    system.request("account", 5, reply_to=inbox)
    assert system.ask("account", 0) == 10


def test_an_actor_gets_one_answer_for_each_request_to_a_cluster() -> None:
    answers: list[Answered] = []

    class Operator(Actor):
        def on_start(self) -> None:
            self.context.request(cluster_actor("0"), ChangeService(service="web", body={"replicas": 3}), ref=0)
            self.context.request(cluster_actor("0"), DescribeService(service="db"), ref=1)
            self.context.request(cluster_actor("9"), DescribeService(service="db"), ref=2)
            self.context.request("account", "later", ref=3, timeout_s=1)

        def on_receive(self, message: Answered) -> None:
            answers.append(message)

    with Virtual(seed=1) as system:
        start_orchestrator(system)
        system.run(for_s=1)
        system.spawn(Account, "account")
        system.spawn(Operator, "operator")
        system.run(for_s=1.5)
        system.ask("account", "now")
        system.run(for_s=0.1)
    created, *failed = sorted(answers, key=lambda answer: answer.ref)
    assert created.result["replicas"] == 3
    assert [type(answer.error) for answer in failed] == [UnknownService, NoSuchActor, AskTimeout]
