"""Actors that continue long work in several messages do not keep others waiting."""

import threading
from collections.abc import Callable
from typing import Any

import pytest

from raftyard.actors.system import Actor, Live, System, Virtual, long_work


class Done(list[tuple[str, Any]]):
    """What workers have done, in order."""

    def __init__(self) -> None:
        super().__init__()
        self._changed = threading.Condition()

    def append(self, one: tuple[str, Any]) -> None:
        with self._changed:
            super().append(one)
            self._changed.notify_all()

    def becomes(self, expected: list[tuple[str, Any]]) -> bool:
        with self._changed:
            return self._changed.wait_for(lambda: self == expected, 5)


class Worker(Actor):
    """Continues with each message that it receives, and notes when."""

    mailbox_capacity = 4

    def __init__(self, done: Done, piece: Callable[[], object] = lambda: None) -> None:
        self.done = done
        self.piece = piece

    def on_receive(self, message: Any) -> Any:
        if not isinstance(message, tuple):
            self.context.continue_with((message,))
            return "noted"
        self.done.append((self.context.name, message[0]))
        self.piece()
        return None


def test_messages_do_not_wait_for_the_work_of_several_actors() -> None:
    done = Done()
    entered, release = threading.Event(), threading.Event()

    def piece() -> None:
        entered.set()
        release.wait(10)

    with Live(threads=2) as system:
        for name in ("a", "b", "c"):
            system.spawn(Worker, name, done, piece)
        for name in ("a", "b"):
            system.ask(name, 1)
        assert entered.wait(5)
        assert system.ask("c", 1) == "noted"
        assert done == [("a", 1)]
        release.set()

        assert done.becomes([("a", 1), ("b", 1), ("c", 1)])


@pytest.mark.parametrize("make", [Live, lambda: Virtual(seed=1)])
def test_work_is_not_dropped_when_the_mailbox_is_full(make: Callable[[], System]) -> None:
    done = Done()

    class Busy(Worker):
        def on_start(self) -> None:
            for number in range(20):
                self.context.continue_with((number,))

    with make() as system:
        system.spawn(Busy, "a", done)
        if isinstance(system, Virtual):
            system.run(1)
        assert done.becomes([("a", number) for number in range(20)])


def test_others_continue_when_an_actor_ends_or_crashes_in_the_middle_of_its_work() -> None:
    done = Done()

    class Ending(Worker):
        def on_receive(self, message: Any) -> Any:
            if message == "crash":
                self.context.continue_with(("lost",))
                self.context.continue_with(("lost",))
                raise ValueError("on purpose")
            if message == "stop":
                self.context.continue_with(("lost",))
                self.context.continue_with(("lost",))
                self.context.stop()
                return None
            return super().on_receive(message)

    with Live() as system:
        for name in ("crashing", "stopping"):
            system.spawn(Ending, name, Done())
        system.spawn(Worker, "a", done)
        system.send("crashing", "crash")
        system.send("stopping", "stop")
        system.ask("a", 1)
        assert done.becomes([("a", 1)])


def test_a_handler_that_blocks_does_not_hold_up_all_other_work(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(long_work, "PATIENCE_S", 0.0)
    done = Done()
    release = threading.Event()
    with Live(threads=2) as system:
        system.spawn(Worker, "blocked", Done(), lambda: release.wait(10))
        system.spawn(Worker, "a", done)
        system.ask("blocked", 1)
        system.ask("a", 1)
        assert done.becomes([("a", 1)])
        release.set()
