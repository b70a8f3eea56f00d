"""The timers, threads, clocks and loops of a Pykka program follow virtual time, or say that they do not."""

import asyncio
import logging
import queue
import random
import socket
import subprocess
import threading
import time
import warnings
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import suppress
from datetime import UTC, date, datetime
from time import monotonic as read_clock, sleep

import pykka
import pytest

from raftyard.actors.system import AskTimeout, Deadlock, Virtual, other_threads, stack, waits
from raftyard.actors.system.one_clock import polling

pytestmark = pytest.mark.filterwarnings("error::RuntimeWarning")
SECOND_NS = 10**9


class Doer(pykka.ThreadingActor):
    def on_receive(self, message):
        return message()


class Sessions(pykka.ThreadingActor):
    """Polls for logins, each of which expires after a minute."""

    def __init__(self, logins):
        super().__init__()
        self._logins, self.expired = logins, []

    def on_start(self):
        self.actor_ref.tell("poll")

    def on_receive(self, message):
        if message != "poll":
            self.expired.append(time.time() - message)
            return
        while self._logins:
            threading.Timer(60, self.actor_ref.tell, [self._logins.pop()]).start()
        self.actor_ref.tell("poll")


@pytest.fixture(autouse=True)
def _short_limits(monkeypatch):
    monkeypatch.setattr(polling, "SECOND_PHASE_NS", 2_000_000)
    monkeypatch.setattr(other_threads, "MAX_PATIENCE_NS", 0)  # Other tests may have left threads.
    monkeypatch.setattr(polling, "FREE_ROUNDS", 50)
    monkeypatch.setattr(polling, "FREE_ROUNDS_ON_ONE_CLOCK", 50)


@pytest.fixture
def _impatient(monkeypatch):
    monkeypatch.setattr(stack, "MAX_IDLE_S", 0.1)
    monkeypatch.setattr(stack, "process_time", float)


@pytest.fixture
def system():
    with Virtual(seed=1, one_clock=True) as system, system.capture_pykka():
        yield system


def start(target):
    thread = threading.Thread(target=target)
    thread.start()
    return thread


def log_in_for(seconds, seed):
    def client():
        while True:
            logins.append(time.time())
            sleep(random.uniform(5, 15))
            sessions.expired.get(timeout=0.001)

    with Virtual(seed, shuffle_seed=seed, one_clock=True) as system, system.capture_pykka():
        logins = []
        sessions = Sessions.start(logins).proxy()
        start(client)
        time.sleep(seconds)
        return sessions.expired.get(), system.digest()


@pytest.mark.parametrize(
    "seconds", [pytest.param(120, marks=pytest.mark.slow), pytest.param(3600, marks=pytest.mark.release("long-tests"))]
)
def test_a_timer_a_polling_actor_and_a_client_thread_are_replayed(seconds):
    expired, digest = log_in_for(seconds, seed=1)

    assert len(expired) >= (seconds - 60) // 15 and all(60 <= age_s <= 60.11 for age_s in expired)
    assert log_in_for(seconds, seed=1) == (expired, digest) != log_in_for(seconds, seed=2)


def test_a_timer_expires_in_virtual_time_unless_it_is_cancelled(system):
    fired = []
    timers = [threading.Timer(60, lambda: fired.append((threading.current_thread(), system.now_ns))) for _ in range(2)]
    for timer in timers:
        timer.start()
    system.run(59)
    assert timers[1].is_alive()
    timers[1].cancel()
    system.run(3600)
    assert fired == [(timers[0], 60 * SECOND_NS)] and not any(timer.is_alive() for timer in timers)


def test_a_timer_finds_its_deadline_in_the_past(system):
    deadline, is_late = time.time() + 60, []
    threading.Timer(60, lambda: is_late.append(time.time() > deadline)).start()
    system.run(60)
    assert is_late == [True]


def test_all_clocks_measure_a_sleep(system):
    def measure():
        clocks = (time.time, time.monotonic, time.perf_counter, read_clock)
        before = [clock() for clock in clocks]
        sleep(3600)
        return [clock() - began for clock, began in zip(clocks, before, strict=True)]

    assert measure() == Doer.start().ask(measure) == [3600] * 4


def test_a_loop_that_only_reads_the_clock_ends(system):
    deadline = time.monotonic() + 0.001
    while time.monotonic() < deadline:
        pass
    assert system.now_ns == pytest.approx(1_000_000, abs=20_000)


def test_a_thread_that_polls_a_queue_lets_time_pass(system):
    def poll():
        while not taken:
            with suppress(queue.Empty):
                taken.append(jobs.get_nowait())

    jobs, taken = queue.Queue(), []
    threading.Timer(0.001, jobs.put, ["job"]).start()
    start(poll).join()
    assert taken == ["job"]


@pytest.mark.slow
def test_a_timeout_names_the_actor_that_polls(system):
    def wait_in_vain():
        pykka.ThreadingFuture().get(timeout=0.01)

    Sessions.start([])
    doer = Doer.start()
    waits_that_time_out = [
        wait_in_vain,
        lambda: doer.ask(wait_in_vain),
        lambda: doer.ask(lambda: sleep(1), timeout=0.01),
    ]
    for wait in waits_that_time_out:
        with pytest.raises(pykka.Timeout, match="Sessions-1 has not slept .* counts as polling"):
            wait()
    with pytest.raises(AskTimeout, match="counts as polling"):
        system.ask("Doer-1", int, 0.01)
    with pytest.warns(RuntimeWarning, match="has timed out; Sessions-1 has not slept"):
        assert not threading.Event().wait(0.01)


def test_a_timeout_does_not_blame_a_loop_that_has_ended(system):
    Doer.start().ask(lambda: [time.time() for _ in range(100)])
    with pytest.raises(pykka.Timeout, match="^1 seconds$"):
        pykka.ThreadingFuture().get(timeout=1)


@pytest.mark.parametrize("kind", ["Lock", "RLock"])
def test_the_workers_of_a_pool_take_turns_at_a_lock(system, kind):
    def work():
        with lock:
            time.sleep(600)
            return system.now_ns // SECOND_NS

    lock = getattr(threading, kind)()
    with ThreadPoolExecutor(3) as pool:
        results = as_completed([pool.submit(work) for _ in range(3)], timeout=3600)
        assert [future.result() for future in results] == [600, 1200, 1800]


def test_closing_ends_the_threads_and_restores_the_standard_library(caplog):
    def list_parts():
        return time.time, sleep, read_clock, threading.Lock, threading.Thread.start, random.random

    before = list_parts()
    with Virtual(one_clock=True) as system, system.capture_pykka():
        pool = ThreadPoolExecutor(2)
        threads = [start(threading.Event().wait), pool.submit(threading.current_thread).result(), start(pytest.fail)]
    assert list_parts() == before and not any(thread.is_alive() for thread in threads) and not caplog.text


def test_other_threads_and_logging_keep_real_time():
    def read_time():
        return time.time()

    with ThreadPoolExecutor(1) as older:
        real_s = older.submit(read_time).result()
        with Virtual(one_clock=True, epoch_ns=0) as system, system.capture_pykka():
            system.run(1)
            elsewhere = older.submit(read_time)
            older.shutdown()
            assert time.time() == 1
            assert min(elsewhere.result(), logging.makeLogRecord({}).created) >= real_s


@pytest.mark.parametrize(
    ("name", "use"),
    [
        ("time.time", lambda: time.time() + 1),
        ("datetime.now", lambda: datetime.now(UTC)),
        ("date.today", lambda: str(date.today())),  # noqa: DTZ011
        ("time.strftime", lambda: time.strftime("%Y")),
        ("time.monotonic", lambda: read_clock() + 1),
        ("sleep that is imported by name", lambda: sleep(0)),
        ("threading.Timer", lambda: threading.Timer(0, int).start()),
        ("threading.Thread", lambda: start(int)),
    ],
)
def test_by_default_real_time_causes_a_warning_that_names_the_argument(name, use):
    with pytest.warns(RuntimeWarning, match=f"{name} .* one_clock=True"), Virtual() as system, system.capture_pykka():
        Doer.start().ask(use)
    with warnings.catch_warnings(action="error"), Virtual(one_clock=False) as system, system.capture_pykka():
        Doer.start().ask(use)


@pytest.mark.parametrize("one_clock", [True, False])
def test_an_actor_joins_a_thread_that_asks_another_actor(one_clock):
    with Virtual(one_clock=one_clock) as system, system.capture_pykka():
        other, answers = Doer.start(), []
        Doer.start().ask(lambda: start(lambda: answers.append(other.ask(int))).join())
        assert answers == [0]


@pytest.mark.slow
def test_a_wait_that_only_sees_polling_fails(monkeypatch):
    monkeypatch.setattr(waits, "MAX_STEPS_OF_WAIT", 100)
    monkeypatch.setattr(polling, "MAX_PAUSE_NS", 600 * SECOND_NS)
    with Virtual(one_clock=False) as system, system.capture_pykka():
        Sessions.start([])
        with pytest.raises(Deadlock, match="has waited for a future for"):
            pykka.ThreadingFuture().get()


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:the thread")
def test_a_server_with_a_real_socket_answers_with_warnings(system):
    def serve():
        while data := server.recv(1):
            server.send(doer.ask(data.upper))

    doer, (client, server) = Doer.start(), socket.socketpair()
    thread = start(serve)
    client.send(b"a")
    with pytest.warns(RuntimeWarning, match="is not simulated"), client:
        answer = client.recv(1)
    thread.join()
    server.close()
    assert answer == b"A"


@pytest.mark.slow
@pytest.mark.usefixtures("_impatient")
def test_a_test_gets_a_real_lock_that_a_sleeping_actor_holds():
    def hold():
        with lock:
            time.sleep(0.05)

    lock = threading.Lock()
    with Virtual() as system, system.capture_pykka():
        Doer.start().tell(hold)
        system.run(0)
        with pytest.warns(RuntimeWarning, match="waits for a lock"):
            assert lock.acquire(timeout=60)


@pytest.mark.slow
@pytest.mark.usefixtures("_impatient")
def test_a_pending_timer_does_not_hide_an_actor_that_blocks_at_a_real_lock():
    lock, timer = threading.Lock(), threading.Timer(3600, int)
    timer.daemon = True
    with Virtual(one_clock=False) as system, system.capture_pykka():
        timer.start()
        with lock, pytest.raises(Deadlock, match="this lock or SimpleQueue is not simulated"):
            Doer.start().ask(lambda: lock.acquire(timeout=60))
        timer.cancel()


@pytest.mark.parametrize("one_clock", [None, True])
def test_asyncio_is_named_as_real(one_clock):
    with Virtual(one_clock=one_clock) as system, system.capture_pykka(), pytest.warns(RuntimeWarning, match="^asyncio"):
        assert Doer.start().ask(lambda: asyncio.run(asyncio.sleep(0, "done"))) == "done"


@pytest.mark.slow
@pytest.mark.usefixtures("_impatient")
def test_an_event_loop_in_a_thread_is_named_and_does_not_hang(system):
    def use_loop():
        loop = asyncio.new_event_loop()
        thread = start(loop.run_forever)
        assert asyncio.run_coroutine_threadsafe(asyncio.sleep(0, "done"), loop).result() == "done"
        loop.call_soon_threadsafe(loop.stop)
        thread.join()
        loop.close()

    with pytest.warns(RuntimeWarning, match="^asyncio|is not simulated") as given:
        use_loop()
    assert str(given[0].message).startswith("asyncio")


@pytest.mark.slow
def test_a_process_is_named_as_real(system):
    with pytest.warns(RuntimeWarning, match="^subprocess"):
        assert Doer.start().ask(lambda: subprocess.call(["true"])) == 0
