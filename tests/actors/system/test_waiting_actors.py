"""Ordinary Pykka actors wait in virtual time: timeouts, order, faults, deadlocks, real threads, and the end."""

import gc
import queue
import threading
import time
import weakref
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress

import pykka
import pytest
from pykka import ActorDeadError, ActorRegistry, ThreadingActor, ThreadingFuture

from raftyard.actors.system import AskInHandler, AskTimeout, Deadlock, Probe, Virtual, other_threads, stack

HOUR_NS = 3600 * 10**9


class Doer(ThreadingActor):
    """Calls its messages, and the functions that it is given as hooks."""

    def __init__(self, start=None, stop=None, failure=None):
        super().__init__()
        self._hooks = start, stop, failure

    def on_receive(self, message):
        return message()

    def on_start(self):
        self._hooks[0] and self._hooks[0]()

    def on_stop(self):
        self._hooks[1] and self._hooks[1]()

    def on_failure(self, exception_type, exception_value, traceback):
        self._hooks[2] and self._hooks[2]()


def forever():
    ThreadingFuture().get()


def stacks():
    return [thread for thread in threading.enumerate() if isinstance(thread, stack.Stack)]


@pytest.fixture(autouse=True)
def _no_other_threads(request, monkeypatch):
    """Other tests may have left threads, for which a system would wait in real time."""
    if "thread" not in request.node.name:
        monkeypatch.setattr(other_threads, "_list_others", list)


@pytest.fixture
def system():
    before = stacks()
    with Virtual(seed=1) as system, system.capture_pykka():
        yield system
    assert stacks() == before and ActorRegistry.get_all() == []


# -- time

TIMEOUTS = {
    "future": lambda: ThreadingFuture().get(timeout=3600),
    "mapped": lambda: ThreadingFuture().map(str).get(timeout=3600),
    "event": lambda: threading.Event().wait(3600),
    "queue": lambda: queue.Queue().get(timeout=3600),
    "semaphore": lambda: threading.Semaphore(0).acquire(timeout=3600),
    "concurrent": lambda: Future().result(3600),
    "sleep": lambda: time.sleep(3600),
}


@pytest.mark.parametrize("kind", TIMEOUTS)
def test_a_timeout_in_a_handler_passes_in_virtual_time(system, kind):
    with suppress(pykka.Timeout, queue.Empty, TimeoutError):
        assert not Doer.start().ask(TIMEOUTS[kind])
    assert system.now_ns == HOUR_NS


def test_a_slow_actor_makes_its_caller_time_out(system):
    slow = Doer.start()
    with pytest.raises(pykka.Timeout):
        Doer.start().ask(lambda: slow.ask(lambda: time.sleep(7200), timeout=3600))
    assert system.now_ns == HOUR_NS


def test_an_answer_cancels_the_timeout(system):
    other = Doer.start()
    assert Doer.start().ask(lambda: other.ask(lambda: 1, timeout=3600)) == 1
    assert not system.step() and system.now_ns == 0


def test_a_timeout_follows_the_clock_of_its_actor(system):
    system.set_clock("Doer-1", rate=2.0)
    Doer.start().ask(lambda: threading.Event().wait(7200))
    assert system.now_ns == HOUR_NS


def test_a_handler_asks_the_system(system):
    system.spawn(Doer, "other")
    ref = Doer.start()
    assert ref.ask(lambda: system.ask("other", lambda: 1)) == 1
    with pytest.raises(AskTimeout):
        ref.ask(lambda: system.ask("other", forever, timeout_s=3600))
    assert system.now_ns == HOUR_NS


def test_one_of_our_actors_starts_the_first_pykka_actor():
    with Virtual() as system:
        probe = Probe(system)
        probe.do(lambda context: context.spawn(Doer, "child", lambda: time.sleep(3600)))
        probe.send("child", lambda: system.send(probe.name, system.now_ns))
        system.run(7200)
        assert probe.received == (HOUR_NS,)


@pytest.mark.parametrize("wait", [forever, lambda: ActorRegistry.get_all()[0].ask(int)])
def test_our_own_actors_still_cannot_wait(wait):
    with Virtual(raise_crashes=True) as system, system.capture_pykka():
        Doer.start()
        Probe(system).do(lambda _: wait())
        with pytest.raises(AskInHandler, match="blocking on a future"):
            system.run(1)


# -- order


def continue_three(shuffle_seed):
    with Virtual(shuffle_seed=shuffle_seed) as system, system.capture_pykka():
        order, go_on = [], threading.Event()
        for number in range(3):
            Doer.start().tell(lambda number=number: go_on.wait() and order.append(number))
            system.run(1)
        go_on.set()
        system.run(1)
        return tuple(order), system.digest()


@pytest.mark.slow
def test_the_seed_decides_which_waiting_handler_continues_first():
    runs = [continue_three(seed) for seed in range(40)]
    assert len({order for order, _ in runs}) == 6
    assert runs[:5] == [continue_three(seed) for seed in range(5)]


def test_the_handler_that_waited_first_can_finish_first(system):
    first, second = ThreadingFuture(), ThreadingFuture()
    answers = [Doer.start().ask(future.get, block=False) for future in (first, second)]
    system.run(1)
    first.set(1)
    assert answers[0].get() == 1
    second.set(2)
    assert answers[1].get() == 2


# -- faults


def catch_everything():
    with suppress(BaseException):
        forever()
    with suppress(BaseException):
        forever()
    return "survived"


@pytest.mark.parametrize("handler", [forever, catch_everything])
def test_a_waiting_actor_is_crashed_and_restarted(system, handler):
    notes = []
    log = Doer.start()
    system.spawn(Doer, "a", lambda: notes.append("start"), None, lambda: log.ask(lambda: notes.append("failure")))
    answers = [system.ref("a").ask(message, block=False) for message in (handler, int)]
    system.run(1)
    system.crash("a")
    for answer in answers:
        with pytest.raises(ActorDeadError):
            answer.get()
    assert system.ask("a", lambda: 1) == 1 and notes == ["start", "failure", "start"]


@pytest.mark.parametrize("hook", ["start", "stop", "failure"])
def test_an_actor_is_killed_while_a_hook_waits(system, hook):
    system.spawn(Doer, "a", **{hook: forever})
    system.run(1)
    {"start": str, "stop": system.stop, "failure": system.crash}[hook]("a")
    system.run(1)
    assert system.names() == ("a",)
    system.kill("a")
    assert system.names() == ()


def test_a_paused_actor_keeps_waiting_although_its_answer_has_come(system):
    notes, future, ref = [], ThreadingFuture(), Doer.start()
    ref.tell(lambda: notes.append(future.get(timeout=10)))
    ref.tell(lambda: notes.append("before"))
    system.run(1)
    system.pause("Doer-1")
    future.set("answer")
    ref.tell(lambda: notes.append("during"))
    system.run(60)
    assert notes == []
    system.resume("Doer-1")
    system.run(0)
    assert notes == ["answer", "before", "during"]


def test_a_caller_learns_that_the_actor_was_killed(system):
    other = Doer.start()
    answer = Doer.start().ask(lambda: other.ask(forever), block=False)
    system.run(1)
    system.kill("Doer-1")
    with pytest.raises(ActorDeadError, match="Doer-1"):
        answer.get()


def test_an_actor_that_ignores_every_interruption_is_reported():
    def stubborn():
        while is_stubborn:
            with suppress(BaseException):
                forever()

    is_stubborn = True
    with Virtual() as system, system.capture_pykka():
        ref = Doer.start()
        its_stack = ref.ask(threading.current_thread)
        ref.tell(stubborn)
        system.run(1)
        with pytest.raises(Deadlock, match="Doer-1 cannot be ended, because it waits again in forever"):
            system.kill("Doer-1")
        assert ref.actor_stopped.wait()
    is_stubborn = False
    its_stack.end()


# -- deadlocks


def test_a_cycle_fails_at_once_and_names_who_waits_for_whom(system):
    def close_the_cycle():
        with suppress(Exception):
            a.ask(int)

    a, b, c = (Doer.start() for _ in range(3))
    a.tell(lambda: b.ask(lambda: c.proxy().on_receive(close_the_cycle).map(str).get()))
    with pytest.raises(Deadlock) as caught:
        system.run(60)
    assert system.now_ns == 0
    assert [wait.split(" at test_waiting_actors.py:")[0] for wait in str(caught.value).split("; ")] == [
        "a deadlock: Doer-1 waits for Doer-2 in <lambda>",
        "Doer-2 waits for Doer-3 in <lambda>",
        "Doer-3 waits for Doer-1 in close_the_cycle",
    ]


def test_an_actor_that_stops_all_actors_waits_for_itself(system):
    Doer.start().tell(ActorRegistry.stop_all)
    with pytest.raises(Deadlock, match="Doer-1 waits for Doer-1"):
        system.run(1)


def test_a_timeout_breaks_a_cycle(system):
    a, b = Doer.start(), Doer.start()
    with pytest.raises(pykka.Timeout):
        a.ask(lambda: b.ask(lambda: a.ask(int), timeout=3600))
    assert b.ask(lambda: system.now_ns) == HOUR_NS


def test_an_actor_whose_answer_has_come_is_no_part_of_a_cycle(system):
    a, b = Doer.start(), Doer.start()

    def ask_first():
        answer = b.ask(int, block=False)
        asked_back = b.ask(lambda: a.ask(lambda: "back"), block=False)
        answer.get()
        return asked_back

    assert a.ask(ask_first).get() == "back"


def test_waiting_for_what_nobody_provides_names_all_who_wait(system):
    with pytest.raises(Deadlock, match="waits for Doer-1, and nothing is left.*Doer-1 waits for a future in forever"):
        Doer.start().ask(forever)


@pytest.mark.slow
def test_a_lock_that_a_waiting_actor_holds_is_reported(system, monkeypatch):
    def hold():
        with lock:
            forever()

    monkeypatch.setattr(stack, "MAX_IDLE_S", 0.2)
    monkeypatch.setattr(stack, "process_time", float)
    lock = threading.Lock()
    Doer.start().tell(hold)
    with pytest.raises(Deadlock, match="Doer-2 blocks all actors in hold.*Doer-1 waits for a future"):
        Doer.start().ask(hold)


# -- real threads


@pytest.mark.filterwarnings("ignore:ThreadPoolExecutor does not follow")
def test_a_timeout_waits_for_the_threads_of_the_program(system):
    def work():
        assert system_is_idle.acquire(timeout=60)
        return "done"

    def hold_clock(*arguments, **options):
        with suppress(RuntimeError):
            system_is_idle.release()
        return real_hold_clock(*arguments, **options)

    system_is_idle, real_hold_clock = threading.Lock(), other_threads.OtherThreads.hold_clock
    system_is_idle.acquire()
    with ThreadPoolExecutor(1) as pool, pytest.MonkeyPatch.context() as patch:
        patch.setattr(other_threads.OtherThreads, "hold_clock", hold_clock)
        assert Doer.start().ask(lambda: pool.submit(work).result(timeout=60), timeout=60) == "done"
    assert system.now_ns == 0


def test_a_thread_that_is_older_than_the_system_has_time_to_answer(monkeypatch):
    monkeypatch.setattr(other_threads, "MAX_PATIENCE_NS", 60 * 10**9)
    with ThreadPoolExecutor(1) as pool:
        pool.submit(int).result()
        with Virtual() as system, system.capture_pykka():
            assert Doer.start().ask(lambda: pool.submit(sum, range(10**5)).result()) > 0


# -- the end


def test_closing_interrupts_handlers_and_lets_on_stop_wait():
    notes = []

    def handler():
        try:
            forever()
        finally:
            notes.append("interrupted")

    with Virtual() as system, system.capture_pykka():
        log = Doer.start(stop=lambda: notes.append("log stops"))
        ref = Doer.start(stop=lambda: log.ask(lambda: notes.append("goodbye")), failure=lambda: notes.append("failure"))
        answer = ref.ask(handler, block=False)
        system.run(1)
    assert notes == ["interrupted", "goodbye", "log stops"]
    with pytest.raises(ActorDeadError):
        answer.get()


@pytest.mark.slow
def test_closing_leaves_nothing_behind(caplog):
    real, before = (threading.Condition.wait, time.sleep), stacks()
    with Virtual() as system, system.capture_pykka():
        for hooks in ({"start": forever}, {"stop": forever}, {}):
            Doer.start(**hooks).tell(catch_everything)
        system.run(1)
        system.pause("Doer-3")
        Doer.start()
    assert "actor does not stop name=Doer-2" in caplog.text
    assert stacks() == before and ActorRegistry.get_all() == [] and (threading.Condition.wait, time.sleep) == real
    closed = weakref.ref(system)
    del system
    gc.collect()
    assert closed() is None


def test_the_stack_of_an_actor_ends_with_it(system):
    before = stacks()
    assert Doer.start().stop() and stacks() == before
