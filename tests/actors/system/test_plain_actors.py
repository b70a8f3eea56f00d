"""Ordinary Pykka classes run unchanged. What Pykka's documentation shows is also run by Pykka, as the reference."""

import asyncio
import logging
import queue
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from unittest.mock import Mock

import pykka
import pytest
from pykka import ActorDeadError, ActorRegistry, ThreadingActor
from pykka.messages import ProxyCall

from raftyard.actors.system import Actor, Live, NameTaken, Probe, Terminated, Virtual


@pytest.fixture(params=["pykka", Virtual, Live])
def runtime(request):
    """Decides where `start` starts actors."""
    with ExitStack() as stack:
        if request.param != "pykka":
            stack.enter_context(stack.enter_context(request.param()).capture_pykka())
        yield
        ActorRegistry.stop_all()


@pytest.fixture(params=[Virtual, Live])
def system(request):
    with request.param(seed=1) as system:
        yield system
    assert ActorRegistry.get_all() == []


class Diary(ThreadingActor):
    """Writes down what happens to it. A function as a message is called with the actor."""

    def __init__(self, notes=None, *, fails_to_start=False):
        super().__init__()
        self.notes = [] if notes is None else notes
        self._fails_to_start = fails_to_start

    def on_start(self):
        self.notes.append("start")
        if self._fails_to_start:
            raise ValueError("no start")

    def on_receive(self, message):
        if callable(message):
            return message(self)
        self.notes.append(message)
        return len(self.notes)

    def on_stop(self):
        self.notes.append("stop")

    def on_failure(self, exception_type, exception_value, traceback):
        self.notes.append(exception_type)


def divide_by_zero(_):
    return 1 / 0


@pykka.traversable
class Drawer:
    colour = "red"

    def open(self):
        return "socks"


class Till(ThreadingActor):
    total = 0
    drawer = Drawer()

    def add(self, amount, times=1):
        self.total += amount * times
        return self.total

    def digits(self):
        return [int(digit) for digit in str(self.total)]


class Countdown(ThreadingActor):
    """Gives itself work from its constructor on."""

    def __init__(self, left, done):
        super().__init__()
        self._done, self._later, self._seen = done, self.actor_ref.proxy(), []
        self._later.count(left)

    def on_start(self):
        self._seen.append("start")

    def count(self, left):
        self._seen.append(left)
        if left:
            self._later.count.defer(left - 1)
        else:
            self._done.set(self._seen)


class Foreman(ThreadingActor):
    """Starts actors in its constructor, its hook and a method."""

    def __init__(self):
        super().__init__()
        self.workers = [Diary.start()]

    def on_start(self):
        self.hire()

    def hire(self):
        self.workers.append(Diary.start())

    def on_stop(self):
        for worker in self.workers:
            worker.stop(block=False)


# -- the same as in Pykka


def test_messages_are_handled_in_order_between_the_hooks(runtime):
    notes = []
    ref = Diary.start(notes)
    ref.tell("told")
    later = ref.ask("later", block=False)
    assert ref.ask("asked", timeout=60) == 4 and later.get() == 3
    assert ref.actor_class is Diary and ref.actor_urn.startswith("urn:uuid:")
    assert ref.stop() is True and ref.stop() is False
    assert notes == ["start", "told", "later", "asked", "stop"] and ref.actor_stopped.is_set()
    for use in (lambda: ref.tell("late"), lambda: ref.ask("late"), ref.proxy):
        with pytest.raises(ActorDeadError):
            use()


def test_a_proxy_calls_methods_and_reads_and_writes_attributes(runtime):
    till = Till.start().proxy()
    till.add(5)
    till.add.defer(1, times=2)
    assert till.total.get() == 7
    till.total = 40
    assert till.actor_ref.ask(ProxyCall(attr_path=("add",), args=(2,), kwargs={})) == 42
    till.drawer.colour = "blue"
    assert (till.drawer.open().get(), till.drawer.colour.get()) == ("socks", "blue")
    assert not hasattr(till, "context")


@pytest.mark.filterwarnings("ignore:asyncio does not follow virtual time")
def test_futures_can_be_combined_and_awaited(runtime):
    tills = [Till.start().proxy() for _ in range(3)]
    assert pykka.get_all([till.add(123 * n) for n, till in enumerate(tills)]) == [0, 123, 246]
    digits = tills[1].digits().filter(lambda digit: digit > 1).reduce(lambda a, b: a * b).map(str)
    assert digits.join(tills[2].total).get(timeout=60) == ["6", 246]

    async def add():
        return await tills[0].add(1)

    assert asyncio.run(add()) == 1


def test_an_exception_reaches_the_caller_and_the_actor_continues(runtime):
    ref = Diary.start()
    with pytest.raises(ZeroDivisionError):
        ref.ask(divide_by_zero)
    assert ref.proxy().notes.get() == ["start"]


def test_an_exception_without_a_caller_ends_the_actor(runtime):
    def queue_both(diary):
        """Pykka itself never answers a question that arrives just as its actor ends."""
        diary.actor_ref.tell(divide_by_zero)
        return [diary.actor_ref.ask("behind it", block=False)]

    ref = Diary.start([])
    [behind] = ref.ask(queue_both, timeout=60)
    with pytest.raises(ActorDeadError):
        behind.get(timeout=60)
    assert not ref.is_alive() and ActorRegistry.get_all() == []


def test_an_actor_that_fails_to_start_ends_without_hooks(runtime):
    notes = []
    with pytest.raises(ActorDeadError):
        Diary.start(notes, fails_to_start=True).ask("anybody?", timeout=60)
    assert notes == ["start"]


def test_an_actor_stops_itself_after_the_messages_that_wait(runtime):
    def stop_later(diary):
        diary.actor_ref.tell("before")
        diary.stop()
        return diary.actor_ref.ask("after", block=False), diary.actor_ref.stop(block=False)

    notes = []
    too_late, stopped = Diary.start(notes).ask(stop_later)
    with pytest.raises(ActorDeadError):
        too_late.get()
    assert stopped.get() is True and notes == ["start", "before", "stop"]


def test_an_actor_uses_its_own_proxy_and_sets_a_future_of_the_program(runtime):
    done = pykka.ThreadingFuture()
    Countdown.start(2, done)
    assert done.get(timeout=60) == ["start", 2, 1, 0]


def test_the_registry_finds_reaches_and_stops_actors(runtime):
    notes = []
    diary, till = Diary.start(notes), Till.start()
    assert ActorRegistry.get_all() == [diary, till]
    assert ActorRegistry.get_by_class(Till) == ActorRegistry.get_by_class_name("Till") == [till]
    assert ActorRegistry.get_by_urn(diary.actor_urn) is diary
    ActorRegistry.broadcast("news", Diary)
    assert ActorRegistry.stop_all() == [True, True]
    assert notes == ["start", "news", "stop"] and ActorRegistry.get_all() == []


def test_an_actor_polls_a_future_and_uses_a_mock(runtime):
    def poll(diary):
        for future in (diary.actor_ref.ask("later", block=False), pykka.ThreadingFuture()):
            with pytest.raises(pykka.Timeout):
                future.get(timeout=0)

    notes = Mock()
    Diary.start(notes).ask(poll)
    notes.append.assert_any_call("start")


def test_a_message_without_a_handler_is_logged(runtime, caplog):
    assert Till.start().ask("what?") is None
    assert "Unexpected message received by Till" in caplog.text


def wait_for_queue(other):
    results = queue.Queue()
    other.tell(lambda _: results.put(1))
    return results.get(timeout=60)


WAITS = (
    lambda other: other.ask("x"),
    lambda other: other.stop(),
    lambda other: other.proxy().notes.map(len).join(other.ask("x", block=False)).get(timeout=60),
    lambda other: pykka.get_all([other.ask(n, block=False) for n in range(3)]),
    lambda other: other.stop(block=False) and other.actor_stopped.wait(),
    lambda _: Till.start().proxy().add(1).get(),
    lambda _: Countdown.start(1, done := pykka.ThreadingFuture()) and done.get(),
    wait_for_queue,
)


@pytest.mark.parametrize("wait", WAITS)
def test_a_handler_waits_for_other_actors(runtime, wait):
    other = Diary.start()
    assert Diary.start().ask(lambda _: wait(other))


def test_hooks_wait_for_other_actors(runtime):
    class Parent(ThreadingActor):
        def on_start(self):
            self.child = Diary.start(notes)
            self.child.ask("hello")

        def on_stop(self):
            notes.append(self.child.stop())

    notes = []
    assert Parent.start().stop()
    assert notes == ["start", "hello", "stop", True]


def test_the_exception_of_an_answer_reaches_the_handler_that_waits(runtime):
    other = Diary.start()
    with pytest.raises(ZeroDivisionError):
        Diary.start().ask(lambda _: other.ask(divide_by_zero))


def test_a_waiting_actor_handles_no_other_message(runtime):
    notes, go_on = [], pykka.ThreadingFuture()
    ref = Diary.start(notes)
    ref.tell(lambda _: notes.append(go_on.get()))
    ref.tell("second")
    Diary.start().ask(lambda _: go_on.set("first"))
    assert ref.stop() and notes == ["start", "first", "second", "stop"]


def test_two_actors_wait_for_one_mapped_future(runtime):
    source, calls = pykka.ThreadingFuture(), []
    mapped = source.map(lambda value: calls.append(value) or value + 1)
    answers = [Diary.start().ask(lambda _: mapped.get(), block=False) for _ in range(2)]
    Diary.start().tell(lambda _: source.set(1))
    assert pykka.get_all(answers) == [2, 2] and calls == [1]


def test_a_hook_that_is_set_during_a_wait_gets_the_remaining_time():
    future = pykka.ThreadingFuture()

    def set_hook_later(_):
        threading.Event().wait(4)
        future.set_get_hook(lambda timeout: timeout)

    with Virtual() as system, system.capture_pykka():
        Diary.start().tell(set_hook_later)
        assert future.get(timeout=10) == 6


def test_each_actor_has_its_own_thread_local_data(runtime):
    data = threading.local()
    refs = [Diary.start() for _ in range(2)]
    for ref in refs:
        ref.ask(lambda diary: setattr(data, "urn", diary.actor_urn))
    assert [ref.ask(lambda _: data.urn) for ref in refs] == [ref.actor_urn for ref in refs]


def test_the_program_waits_for_an_event_that_an_actor_sets(runtime):
    done = threading.Event()
    Diary.start().tell(lambda _: done.set())
    assert done.wait(60)


@pytest.mark.filterwarnings("ignore:ThreadPoolExecutor does not follow")
def test_a_handler_waits_for_a_thread_that_asks_another_actor(runtime):
    def delegate(_):
        with ThreadPoolExecutor(1) as pool:
            return pool.submit(other.ask, "from a thread").result(timeout=60)

    other = Diary.start()
    assert Diary.start().ask(delegate, timeout=60) == 2


# -- in a system


def test_a_spawned_class_is_reached_by_name_and_by_reference_in_order(system):
    system.spawn(Diary, "diary", ["mine"])
    system.ref("diary").tell("told")
    system.send("diary", "sent")
    with pytest.raises(ZeroDivisionError):
        system.ask("diary", divide_by_zero)
    assert system.ask("diary", "asked") == 5
    assert type(system.peek("diary")) is Diary
    assert system.peek("diary").notes == ["mine", "start", "told", "sent", "asked"]
    with pytest.raises(NameTaken):
        system.spawn(Diary, "diary")
    assert ActorRegistry.get_all() == [system.ref("diary")]


def test_actors_that_it_starts_run_in_the_same_system(system):
    system.spawn(Foreman, "foreman")
    foreman = system.ref("foreman").proxy()
    foreman.hire().get()
    assert system.names() == ("Diary-1", "foreman", "Diary-2", "Diary-3")
    assert system.ref("Diary-3") is foreman.workers.get()[2]


def test_a_spawned_class_is_restarted_and_a_started_one_is_not(system):
    notes, probe = [], Probe(system)
    system.spawn(Diary, "diary", notes)
    with system.capture_pykka():
        Diary.start()
    old = system.ref("diary")
    for name, reason in (("diary", "crashed"), ("Diary-2", "gave-up")):
        probe.watch(name)
        system.ask(probe.name, None)
        system.send(name, divide_by_zero)
        assert probe.expect(Terminated, 60).reason == reason
    system.ask("diary", "again")
    assert notes == ["start", ZeroDivisionError, "start", "again"]
    assert not old.is_alive() and ActorRegistry.get_all() == [system.ref("diary")]


def test_one_of_our_actors_spawns_one_as_its_child(system):
    class Parent(Actor):
        def on_start(self):
            self.context.spawn(Diary, "child", notes)

    notes = []
    system.spawn(Parent, "parent")
    system.ask("parent", None)
    system.ask("child", "hello")
    system.ref("parent").stop()
    system.close()
    assert notes == ["start", "hello", "stop"]


def test_outside_of_a_system_pykka_still_starts_threads(system):
    system.spawn(Diary, "diary")
    ref = Diary.start()
    assert ref.ask(lambda _: threading.current_thread().name).startswith("Diary-")
    assert system.names() == ("diary",) and ref.stop()


def test_classes_that_cannot_run_are_refused_with_the_reason(system):
    class Forgetful(ThreadingActor):
        def __init__(self):
            pass

    class Picky(ThreadingActor):
        _create_actor_inbox = staticmethod(queue.PriorityQueue)

    for cls, reason in ((Forgetful, r"super\(\).__init__"), (Picky, "own _create_actor_inbox"), (dict, "subclass")):
        with pytest.raises(TypeError, match=reason):
            system.spawn(cls, "refused")
    assert system.names() == ()


@pytest.mark.parametrize("hook", ["_stop", "_actor_loop_setup", "_actor_loop_teardown", "_create_future"])
def test_a_class_with_a_hook_that_no_system_calls_is_refused(system, hook):
    cls = type("Custom", (ThreadingActor,), {hook: lambda *_: None})
    with system.capture_pykka(), pytest.raises(TypeError, match=f"Custom has its own {hook}"):
        cls.start()


@pytest.mark.parametrize("calls_super", [False, True])
def test_a_class_that_makes_its_own_reference_is_refused(system, calls_super):
    class Named(ThreadingActor):
        def __init__(self):
            if calls_super:
                super().__init__()
            else:
                self.actor_inbox, self.actor_stopped = self._create_actor_inbox(), threading.Event()
            self.actor_urn = "named"
            self._actor_ref = pykka.ActorRef(self)

    with system.capture_pykka(), pytest.raises(TypeError, match="Named cannot run in a system"):
        Named.start()
    with pytest.raises(TypeError, match="Named cannot run in a system"):
        system.spawn(Named, "named")


class Survivor(Diary):
    """Only an exception of the class KeyError stops it."""

    def _handle_failure(self, exception_type, exception_value, traceback):
        self.notes.append("handled")
        if exception_type is KeyError:
            super()._handle_failure(exception_type, exception_value, traceback)


@pytest.mark.usefixtures("runtime")
def test_a_class_that_handles_its_failures_survives_them():
    notes = []
    ref = Survivor.start(notes, fails_to_start=True)
    ref.tell(divide_by_zero)
    ref.ask("alive")
    assert ref.stop()
    assert notes == ["start", "handled", "handled", ZeroDivisionError, "alive", "stop"]


@pytest.mark.expect_crash(raises=KeyError)
@pytest.mark.usefixtures("runtime")
def test_a_class_that_handles_its_failures_can_still_let_one_stop_it(caplog):
    notes = []
    ref = Survivor.start(notes)
    ref.tell(lambda _: {}["missing"])
    with pytest.raises(ActorDeadError):
        ref.ask("alive")
    assert notes[:2] == ["start", "handled"] and notes.count("handled") == 1
    assert caplog.text.count("Unhandled exception") == 1


def test_a_timeout_passes_in_virtual_time():
    with Virtual() as system, system.capture_pykka():
        ref = Diary.start()
        system.pause("Diary-1")
        system.schedule(10**15, lambda: None)
        with pytest.raises(pykka.Timeout):
            ref.ask("there?", timeout=3600)
        assert system.now_ns == 3600 * 10**9


def race(shuffle_seed):
    with Virtual(seed=1, shuffle_seed=shuffle_seed) as system, system.capture_pykka():
        judge = Diary.start()
        for _ in range(4):
            Diary.start().tell(lambda runner: judge.tell(runner.actor_urn))
        system.run(1)
        return tuple(judge.proxy().notes.get()), system.digest()


def test_seeds_decide_races_reproducibly():
    assert race(1) == race(1)
    assert len({race(seed)[0] for seed in range(5)}) > 1


@pytest.mark.expect_crash(raises=SystemExit)
def test_an_exit_in_a_handler_stops_all_actors(runtime):
    notes = []
    bystander = Diary.start()
    Diary.start(notes).tell(lambda _: sys.exit())
    assert bystander.actor_stopped.wait(10)
    assert notes == ["start", "stop"]


@pytest.mark.expect_crash(raises=ZeroDivisionError)
def test_exceptions_are_logged_as_by_pykka(runtime, caplog):
    caplog.set_level(logging.INFO)
    diary = Diary.start()
    with pytest.raises(ZeroDivisionError):
        diary.ask(lambda _: 1 / 0)
    diary.tell(lambda _: 1 / 0)
    assert diary.actor_stopped.wait(10)
    assert [(record.name, record.getMessage()) for record in caplog.records] == [
        ("pykka", f"Exception returned from {diary} to caller:"),
        ("pykka", f"Unhandled exception in {diary}:"),
    ]
