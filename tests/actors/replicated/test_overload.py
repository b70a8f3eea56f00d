"""Slow links, slow state machines and large commands make a group slower, but never silent. All in virtual time."""

import random
from collections import Counter
from collections.abc import Iterator
from contextlib import closing
from functools import partial

import pytest
from group_faults import seeds
from simulated_hosts import GroupHosts, Text

from raftyard.actors import ApplyCommand, QueueFull, ReadState, Replicated, TimedOut, Virtual
from raftyard.actors.replicated import machine_runner
from raftyard.actors.replicated.machine_runner import MachineRunner, Work
from raftyard.actors.system import Context

pytestmark = pytest.mark.slow
WORK_S = 0.05
MEGABIT = 125_000


class Slow:
    """Each command and each read takes WORK_S. The state is the commands, and the class counts the reads."""

    reads: Counter[int] = Counter()
    spent_s = 0.0

    def __init__(self) -> None:
        self.commands: list[int] = []

    def apply(self, command: int) -> None:
        Slow.spent_s += WORK_S
        self.commands.append(command)

    def read(self, query: int | None) -> list[int] | None:
        if query is None:
            return self.commands
        Slow.spent_s += WORK_S
        self.reads[query] += 1
        return None

    def snapshot(self) -> bytes:
        return b""

    def restore(self, data: bytes) -> None:
        pass


class TimedRunner(MachineRunner):
    """Handlers take no virtual time, so this runner waits for as long as the work of `Slow` would have taken."""

    busy_until_ns = 0

    def on_receive(self, message: object) -> None:
        left_ns = self.busy_until_ns - self.context.now_ns()
        if left_ns > 0 and not isinstance(message, Work):
            self.context.after_ns(left_ns, message)
            return
        Slow.spent_s = 0.0
        super().on_receive(message)
        if Slow.spent_s:
            self.busy_until_ns = self.context.now_ns() + round(Slow.spent_s * 1e9)


@pytest.fixture
def slow(monkeypatch: pytest.MonkeyPatch) -> Iterator[Replicated]:
    def send_later(context: Context, to: str, done: object, may_run: bool) -> None:
        context.deliver(round(Slow.spent_s * 1e9), to, done)

    Slow.reads = Counter()
    monkeypatch.setattr(machine_runner, "MachineRunner", TimedRunner)
    monkeypatch.setattr(machine_runner, "send_reliably", send_later)
    monkeypatch.setattr(machine_runner, "SLICE_NS", -1)  # Each command takes longer than a slice.
    with Virtual(seed=1) as system, Replicated(system, "slow", Slow) as group:
        group.read()
        yield group


def offer(
    group: Replicated, kind: type[ApplyCommand | ReadState], load: float, for_s: float, *, has_sessions: bool = False
) -> list:
    """Send numbered requests at this multiple of the capacity, and return their promises once all are settled."""
    promises = []
    for number in range(round(for_s * load / WORK_S)):
        session = {"session": f"client {number}", "sequence": 1} if has_sessions else {}
        promises.append(group.system.ask_later(group.actor, kind.of(number, **session)))
        group.system.run(WORK_S / load)
    group.system.run(5)
    assert all(promise.kept for promise in promises)
    return promises


@pytest.mark.parametrize("load", [2, 5])
def test_too_many_reads_are_answered_at_the_capacity_and_none_runs_twice_or_late(slow: Replicated, load: int) -> None:
    promises = offer(slow, ReadState, load, 20)
    answered = [number for number, promise in enumerate(promises) if promise.error is None]
    assert len([number for number in answered if number >= len(promises) / 2]) >= 0.95 * 10 / WORK_S
    assert set(Slow.reads.values()) == {1}
    assert len(Slow.reads) <= 1.1 * len(answered)


@pytest.mark.parametrize("has_sessions", [False, True])
@pytest.mark.parametrize("load", [2, 5])
def test_too_many_commands_are_answered_at_the_capacity_and_the_others_are_refused(slow, load, has_sessions) -> None:
    promises = offer(slow, ApplyCommand, load, 20, has_sessions=has_sessions)
    answered = [number for number, promise in enumerate(promises) if promise.error is None]
    assert len([number for number in answered if number >= len(promises) / 2]) >= 0.95 * 10 / WORK_S
    assert {type(promise.error) for promise in promises} == {type(None), QueueFull}
    assert slow.read() == answered


def test_a_burst_that_fits_into_its_timeout_is_not_refused(slow: Replicated) -> None:
    slow.call(-1)
    promises = [slow.system.ask_later(slow.actor, ApplyCommand.of(number)) for number in range(80)]
    slow.system.run(5)
    assert [promise.result() for promise in promises] == [None] * 80


@pytest.mark.parametrize("seed", [*seeds(2)])
def test_faults_during_an_overload_lose_nothing_and_leave_no_backlog(slow: Replicated, seed: int) -> None:
    chance, commands, reads = random.Random(seed), [], []
    faults = [partial(slow.isolate, "leader"), partial(slow.loss, "20%"), partial(slow.delay, "80ms")]
    for number in range(400):
        if number % 80 == 0:
            chance.choice(faults)(for_=chance.uniform(0.2, 1.5))
        acknowledged = [other for other, promise in enumerate(commands) if promise.kept and promise.error is None]
        commands.append(slow.system.ask_later(slow.actor, ApplyCommand.of(number, chance.choice([0.5, 3]))))
        reads.append((acknowledged, slow.system.ask_later(slow.actor, ReadState.of(None, 3))))
        slow.system.ask_later(slow.actor, ReadState.of(number, 3))
        slow.system.run(WORK_S / 2)
    slow.system.run(6)
    applied = slow.read(timeout_s=0.5)
    assert applied == sorted(set(applied)), f"RAFTYARD_SEED={seed}"
    for number, promise in enumerate(commands):
        assert isinstance(promise.error, TimedOut) or (number in applied) == (promise.error is None)
    assert all(set(known) <= set(read.value) for known, read in reads if read.error is None)
    assert len([promise for promise in commands if promise.error is None]) > 60


def test_the_hint_only_advises_a_repeat_in_a_session(slow: Replicated) -> None:
    for caller, advice in ((slow, "may apply it twice"), (slow.session("teller"), "it is applied once")):
        with pytest.raises(TimedOut) as raised:
            caller.call(1, WORK_S / 2)
        assert advice in raised.value.hint


class Lengths(Text):
    def apply(self, command: str) -> int:
        return super().apply(str(len(command)))


@pytest.fixture
def hosts(monkeypatch: pytest.MonkeyPatch) -> Iterator[GroupHosts]:
    with closing(GroupHosts(monkeypatch, machine=Lengths)) as started:
        started.start()
        started.call("a:1", "a")
        yield started


def find_follower(hosts: GroupHosts) -> str:
    return next(name for name, group in hosts.groups.items() if group.leader() not in (None, name))


def list_terms(hosts: GroupHosts) -> list[int]:
    return [group.system.peek(group.actor)._claims.current.term for group in hosts.groups.values()]


@pytest.mark.parametrize("sizes", [[(16 << 20) - 5], [1 << 20] * 30], ids=["one", "many"])
def test_large_commands_cross_each_slow_link_once_and_cause_no_election(hosts: GroupHosts, sizes: list[int]) -> None:
    hosts.bytes_per_s, terms, group = 100 * MEGABIT, list_terms(hosts), hosts.groups[find_follower(hosts)]
    promises = [group.system.ask_later(group.actor, ApplyCommand.of("x" * size, 30)) for size in sizes]
    hosts.run_until(lambda: all(promise.kept for promise in promises))
    assert [promise.result() for promise in promises] == list(range(2, len(sizes) + 2))
    assert list_terms(hosts) == terms
    assert hosts.sent_bytes < 3.1 * sum(sizes)


def test_a_large_command_is_not_repeated_for_a_caller_that_has_left(hosts: GroupHosts) -> None:
    follower = find_follower(hosts)
    hosts.bytes_per_s = 100 * MEGABIT
    with pytest.raises(TimedOut):
        hosts.call(follower, "x" * 5_000_000, within_s=0.1)
    hosts.kill(hosts.groups[follower].leader())
    hosts.sent_bytes = 0
    assert hosts.call(follower, "later") == 2
    assert hosts.sent_bytes < 100_000
