"""How messages and answers pass between threads with few switches: borrowed threads, and asyncio's event loops."""

import asyncio
import gc
import threading
import weakref
from collections.abc import Iterator
from typing import Any

import pytest

from raftyard.actors.system import Actor, AskInHandler, AskTimeout, Live, Promise


class Recorder(Actor):
    """Records the thread of each message, and calls messages that are functions."""

    def __init__(self, threads: list[int]) -> None:
        self.threads = threads

    def on_receive(self, message: Any) -> Any:
        self.threads.append(threading.get_ident())
        return message() if callable(message) else message


class Borrower(Recorder):
    borrows_threads = True


@pytest.fixture
def system() -> Iterator[Live]:
    with Live(threads=1) as system:
        system.spawn(Recorder, "other", [])
        yield system


def wait_until_idle(system: Live) -> None:
    """Return once the only thread has ended the turns of all other actors."""
    system.ask("other", None)
    system.ask("other", None)


@pytest.mark.parametrize(("kind", "runs_here"), [(Borrower, True), (Recorder, False)])
def test_only_an_actor_that_borrows_threads_runs_in_the_senders(system: Live, kind: type, runs_here: bool) -> None:
    threads: list[int] = []
    system.spawn(kind, "a", threads)
    system.ask("a", None)
    wait_until_idle(system)
    system.send_and_run("a", None)
    system.ask("a", None)
    assert (threads[1] == threading.get_ident()) == runs_here


def test_a_busy_actor_keeps_its_thread(system: Live) -> None:
    threads: list[int] = []
    release = threading.Event()
    system.spawn(Borrower, "a", threads)
    system.send("a", release.wait)
    system.send_and_run("a", None)
    release.set()
    system.ask("a", None)
    assert len(threads) == 3
    assert threading.get_ident() not in threads


def test_a_handler_that_has_lent_its_thread_still_may_not_wait(system: Live) -> None:
    def lend_and_ask() -> None:
        system.send_and_run("a", None)
        with pytest.raises(AskInHandler):
            system.ask("a", None)

    system.spawn(Borrower, "a", [])
    wait_until_idle(system)
    system.ask("other", lend_and_ask)


def test_an_event_loop_is_woken_once_for_many_answers(system: Live, monkeypatch: pytest.MonkeyPatch) -> None:
    wake_ups = []

    async def ask_many() -> list[int]:
        promises = [Promise() for _ in range(50)]
        tasks = [asyncio.create_task(system.ask_async("other", promise)) for promise in promises]
        await asyncio.sleep(0)
        wait_until_idle(system)
        loop = asyncio.get_running_loop()
        wake = loop.call_soon_threadsafe
        monkeypatch.setattr(loop, "call_soon_threadsafe", lambda *call: wake_ups.append(wake(*call)))
        tasks.pop(0).cancel()
        for number, promise in enumerate(promises):
            promise.keep(number)
        return await asyncio.gather(*tasks)

    assert asyncio.run(ask_many()) == list(range(1, 50))
    assert len(wake_ups) == 1


@pytest.mark.slow
def test_an_answer_after_the_timeout_neither_fails_nor_keeps_the_closed_loop(
    system: Live, caplog: pytest.LogCaptureFixture
) -> None:
    promise = Promise()

    async def ask_in_vain() -> weakref.ref[Any]:
        with pytest.raises(AskTimeout):
            await system.ask_async("other", promise, timeout_s=0.001)
        return weakref.ref(asyncio.get_running_loop())

    loop = asyncio.run(ask_in_vain())
    wait_until_idle(system)
    promise.keep()
    gc.collect()
    assert loop() is None
    assert not caplog.records
