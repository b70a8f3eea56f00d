"""What the log says of dropped messages, and of actors that end with their system."""

import logging
import threading

import pytest
from waiting import until

from raftyard.actors.system import Actor, Live, Restart, Virtual


class Small(Actor):
    mailbox_capacity = 2

    def on_receive(self, message: object) -> None:
        pass


class Fails(Actor):
    """Each crash comes a moment after its start."""

    def on_start(self) -> None:
        self.context.after(0.1, "fail")

    def on_receive(self, message: object) -> None:
        raise ValueError(message)


def test_dropped_messages_are_logged_at_once_and_then_at_intervals(caplog: pytest.LogCaptureFixture) -> None:
    with Virtual(seed=1) as system:
        system.spawn(Small, "small")
        for _ in range(11):
            for number in range(5):
                system.send("small", number)
            system.run(for_s=1)
    assert [record.getMessage() for record in caplog.records] == [
        "messages dropped, mailbox full name=small dropped=1",
        "messages dropped, mailbox full name=small dropped=31",
    ]


def test_an_actor_that_crashes_while_the_system_closes_is_not_reported_as_given_up(
    caplog: pytest.LogCaptureFixture,
) -> None:
    class FailsLate(Actor):
        def on_receive(self, message: object) -> None:
            began.set()
            until(lambda: self.context.system._is_closed)
            raise ValueError(message)

    began = threading.Event()
    with Live() as system:
        system.spawn(FailsLate, "late", restart=Restart(limit=0))
        system.send("late", "at the end")
        began.wait()
    assert "ValueError: at the end" in caplog.text
    assert "given up" not in caplog.text


def test_an_actor_that_crashes_too_often_is_reported_as_given_up(caplog: pytest.LogCaptureFixture) -> None:
    with Virtual(seed=1) as system:
        system.spawn(Fails, "often", restart=Restart(limit=1))
        system.run(for_s=1)
    given_up = [record for record in caplog.records if "given up" in record.getMessage()]
    assert [(record.levelno, record.getMessage()) for record in given_up] == [
        (logging.ERROR, "actor given up name=often crashes=2")
    ]


def test_faults_on_purpose_log_no_errors(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO, "raftyard")
    with Virtual() as system:
        system.spawn(Actor, "a")
        system.crash("a")
        system.kill("a")
    assert {record.levelno for record in caplog.records} == {logging.INFO}
