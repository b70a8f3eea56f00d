"""A dictionary, a lock and a queue for all processes of a group. What an ended process held is soon available."""

from collections.abc import Iterator
from pathlib import Path
from threading import Thread
from typing import Any

import pytest

from raftyard.actors import (
    Answered,
    Conflict,
    InvalidRequest,
    Live,
    MachineRaised,
    Probe,
    RaftConfig,
    ReadState,
    Replicated,
    SharedDict,
    SharedLock,
    SharedQueue,
    SharedState,
    TimedOut,
    Virtual,
)
from raftyard.actors.member.state_machine import answered


@pytest.fixture
def group() -> Iterator[Replicated]:
    small = RaftConfig(snapshot_entries=5, keep_entries=2)
    with Virtual(seed=1) as system, Replicated(system, "app", SharedState, raft=small) as started:
        yield started
        started.check_members()


def lose_process(group: Replicated) -> None:
    """As far as the others can tell: nobody renews what it holds."""
    group.system.kill(f"{group.actor}/leases")


def test_a_shared_dictionary_is_a_mapping(group: Replicated) -> None:
    shared, plain = SharedDict(group, "settings"), dict[str, Any]()
    for both in (shared, plain):
        both["a"] = 1
        both["none"] = None
        both.update({"b": [1, {"x": b"y"}]}, c="d")
        assert both.setdefault("a", 5) == 1
        assert both.setdefault("e") is None
        assert both.pop("c") == "d"
        assert both.pop("c", 7) == 7
        assert both.popitem() == ("e", None)
        del both["a"]
        for fail in (both.__getitem__, both.pop, both.__delitem__):
            with pytest.raises(KeyError):
                fail("a")
    assert shared == plain == {"none": None, "b": [1, {"x": b"y"}]}
    assert (list(shared), len(shared), "b" in shared, shared.get("z", 3)) == (["none", "b"], 2, True, 3)
    assert shared.replace("none", None, 1) and not shared.replace("none", None, 2)
    with pytest.raises(TypeError, match="keys of a SharedDict are text, not int"):
        shared[1] = 1  # type: ignore[index]
    assert SharedDict(group, "other") == {}
    shared.clear()
    assert not shared


@pytest.mark.slow
def test_a_lock_has_one_holder_whose_token_is_the_greatest(group: Replicated) -> None:
    first, second = SharedLock(group, "printer"), SharedLock(group, "printer")
    with first as token:
        assert first.is_held()
        assert second.acquire(timeout_s=60) is None, "its lease is renewed"
        assert SharedLock(group, "scanner").acquire(timeout_s=0)
    later = second.acquire(timeout_s=0)
    assert later is not None and later > token
    with pytest.raises(Conflict, match="not held by this object"):
        first.release()


def test_a_lock_is_free_after_its_lease_if_its_process_is_gone(group: Replicated) -> None:
    first, second = SharedLock(group, "printer", lease_s=5), SharedLock(group, "printer")
    assert first.acquire()
    lose_process(group)
    start_s = group.system.now_ns / 1e9
    group.crash(group.leader())
    assert second.acquire()
    assert 4 < group.system.now_ns / 1e9 - start_s < 8
    assert not first.is_held()
    with pytest.raises(Conflict, match="its lease of 5 s had ended"):
        first.release()
    assert second.is_held()


@pytest.mark.slow
def test_a_job_belongs_to_its_process_until_that_is_gone(group: Replicated) -> None:
    jobs = SharedQueue(group, "jobs", lease_s=5)
    for name in "abc":
        jobs.put({"name": name})
    first, second = jobs.get(), jobs.get()
    assert first is not None and second is not None
    assert (first.item, first.attempt, len(jobs)) == ({"name": "a"}, 1, 1)
    group.system.run(for_s=60)  # type: ignore[attr-defined]
    jobs.ack(first)
    jobs.put_back(second)
    again, last = jobs.get(), jobs.get()
    assert again is not None and last is not None
    assert (again.item, again.attempt, last.item) == ({"name": "b"}, 2, {"name": "c"})
    lose_process(group)
    third = jobs.get(timeout_s=30)
    assert third is not None
    assert (third.item, third.attempt) == ({"name": "b"}, 3)
    with pytest.raises(Conflict, match="was no longer held"):
        jobs.ack(again)
    jobs.ack(third)
    assert jobs.get(timeout_s=0) is not None
    assert jobs.get(timeout_s=1) is None


@pytest.mark.slow
@pytest.mark.parametrize("lease_s", [5.0, 10.0, 30.0])
def test_taking_other_locks_and_jobs_never_delays_a_renewal(group: Replicated, lease_s: float) -> None:
    migration, jobs = SharedLock(group, "migration", lease_s), SharedQueue(group, "jobs", lease_s)
    for number in range(70):
        jobs.put(number)
    token, slow = migration.acquire(), jobs.get()
    assert slow is not None
    for number in range(1, 60):
        with SharedLock(group, "other"):
            job = jobs.get()
            assert job is not None and job.item == number
            jobs.ack(job)
        group.system.run(for_s=1)  # type: ignore[attr-defined]
    assert migration.is_held() and migration.token == token
    jobs.ack(slow)


@pytest.mark.slow
def test_waiting_callers_continue_as_soon_as_an_item_or_lock_is_available() -> None:
    with Live(seed=1) as system, Replicated(system, "app", SharedState) as group:
        jobs, done, lock = SharedQueue(group, "jobs"), SharedQueue(group, "done"), SharedLock(group, "one")

        def work() -> None:
            while (job := jobs.get()) is not None and job.item is not None:
                with SharedLock(group, "one"):
                    done.put(job.item)
                jobs.ack(job)

        threads = [Thread(target=work) for _ in range(3)]
        for thread in threads:
            thread.start()
        with lock:
            for item in [*range(6), None, None, None]:
                jobs.put(item)
            assert len(done) == 0
        found = [job.item for _ in range(6) if (job := done.get(timeout_s=20)) is not None]
        for thread in threads:
            thread.join(20)
        assert sorted(found) == list(range(6))


def test_without_a_leader_nobody_waits_longer_than_intended(group: Replicated) -> None:
    assert group.read(["waiting", "jobs"]) == 0
    for member in group.members:
        group.isolate(member)
    start_ns = group.system.now_ns
    assert SharedLock(group, "printer").acquire(timeout_s=1) is None
    assert SharedQueue(group, "jobs").get(timeout_s=0) is None
    assert group.system.now_ns - start_ns < 4e9
    group.heal()


def test_a_repeated_ack_is_not_called_a_lost_lease(group: Replicated) -> None:
    jobs = SharedQueue(group, "jobs")
    jobs.put("a")
    job = jobs.get()
    assert job is not None
    for member in group.members:
        group.isolate(member)
    with pytest.raises(TimedOut):
        jobs.ack(job)
    group.heal()
    with pytest.raises(Conflict, match="was already released by the earlier attempt"):
        jobs.ack(job)


def test_a_job_that_is_acknowledged_twice_is_not_called_lost(group: Replicated) -> None:
    jobs = SharedQueue(group, "jobs")
    jobs.put(1)
    job = jobs.get()
    assert job is not None
    jobs.ack(job)
    for again in (jobs.ack, jobs.put_back):
        with pytest.raises(Conflict, match="already released"):
            again(job)


@pytest.mark.parametrize("kind", [SharedDict, SharedLock, SharedQueue])
def test_shared_objects_do_not_write_into_other_state_machines(kind: type[SharedDict]) -> None:
    class Stock:
        def apply(self, command: Any) -> None: ...
        def read(self, query: Any) -> None: ...
        def snapshot(self) -> bytes:
            return b""

        def restore(self, data: bytes) -> None: ...

    with Virtual(seed=1) as system:
        stock = Replicated(system, "stock", Stock)
        with pytest.raises(InvalidRequest, match="stock runs Stock, not SharedState"):
            kind(stock, "x")


def test_mistakes_are_named(group: Replicated) -> None:
    for command in (["add", "d", 1], "set", [], ["set", "key", 1], ["put"], [{"add": 1}]):
        with pytest.raises(MachineRaised, match="SharedState has no command .* change it through SharedDict"):
            group.call(command)
    with pytest.raises(MachineRaised, match="unknown query key; read a SharedState through SharedDict"):
        group.read("key")
    for timeout_s in (-1, float("nan")):
        with pytest.raises(InvalidRequest, match="a timeout of .* s is not possible"):
            group.call(["put", "jobs", 1], timeout_s)


def test_empty_dictionaries_and_queues_are_forgotten() -> None:
    state = SharedState()
    empty = state.snapshot()
    for number in range(100):
        assert state.apply(["put", f"answer {number}", 1]) is None
        assert state.apply(["take", f"answer {number}", 1000])[1:] == [1, 1]
        assert state.apply(["take", f"answer {number}", 1000]) == []
        assert state.apply(["release", number + 1, True]) is True
        state.apply(["set", f"d{number}", "a", 1])
        assert state.apply(["pop", f"d{number}", "a"]) == ["a", 1]
        state.apply(["update", f"d{number}", {}])
        assert state.apply(["pop any", f"d{number}"]) == []
    assert len(state.snapshot()) == len(empty)


def test_a_query_is_answered_once_for_all_who_wait_for_it() -> None:
    asked: list[Any] = []

    class Counting(SharedState):
        def read(self, query: list[str]) -> Any:
            asked.append(query)
            return super().read(query)

    with Virtual(seed=1) as system, Replicated(system, "app", Counting) as group:
        probe = Probe(system)
        group.call(["put", "jobs", 1])
        for ref in range(50):
            waits = ReadState.of(["waiting", "other"], 60.0, unless=answered(0), reply_to=probe.name, ref=ref)
            probe.send(group.actor, waits)
        system.run(for_s=0.1)
        asked.clear()
        group.call(["put", "jobs", 2])
        assert len(asked) <= 2, "once after the command, and once after the time was recorded"
        group.call(["put", "other", 2])
        assert {probe.expect(Answered, within_s=1).ref for _ in range(50)} == set(range(50))


@pytest.mark.slow
@pytest.mark.parametrize("clock", [Virtual, Live])
def test_a_closed_group_can_be_opened_again_at_once(tmp_path: Path, clock: type[Virtual | Live]) -> None:
    with clock(seed=1) as system:
        for number in range(4):
            with Replicated(system, "app", SharedState, data=tmp_path) as group:
                with SharedLock(group, "one"):
                    SharedDict(group, "settings")[str(number)] = number
                system.run(for_s=60) if isinstance(system, Virtual) else None
            again = Replicated(system, "app", SharedState, data=tmp_path)
            group.close()  # It was closed before, and has no effect on the next one.
            assert len(SharedDict(again, "settings")) == number + 1
            again.close()


def test_a_lease_that_is_too_short_is_refused(group: Replicated) -> None:
    with pytest.raises(InvalidRequest, match="at least 1 s"):
        SharedLock(group, "printer", lease_s=0.1)
