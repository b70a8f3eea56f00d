"""The checkers raise no false alarm, and report a broken promise without blocking others."""

import contextlib
import threading
from queue import Queue
from types import SimpleNamespace
from typing import Any

import pytest

from raftyard.actors.raft.events import Apply, BecameLeader, Ready
from raftyard.actors.scenarios import ScenarioFailed, Simulation
from raftyard.actors.scenarios.checkers import calls
from raftyard.actors.scenarios.checkers.base import PromiseBroken
from raftyard.actors.scenarios.checkers.calls import CallsExecutedOnce, Retold
from raftyard.actors.scenarios.checkers.committed import CommittedNeverLost
from raftyard.actors.scenarios.histories import History
from raftyard.actors.system import Event


def test_a_paused_leader_of_an_old_term_may_lack_entries_committed_in_later_terms():
    """A node votes for itself in term 3, and is paused; term 4 commits an entry of term 2 that it never had."""

    def core(term: int, terms: list[int]) -> Any:
        log = SimpleNamespace(term_at=lambda index: terms[index - 1])
        return SimpleNamespace(
            cluster="0", member=f"in {term}", term=term, first_index=1, last_index=len(terms), log=log
        )

    def step(checker: CommittedNeverLost, at: Any, applies: int | None = None, leads: int | None = None) -> None:
        apply = None if applies is None else Apply(first_index=applies, terms=(2,), payloads=(b"x",))
        changes = () if leads is None else (BecameLeader(term=leads),)
        checker.stepped(at, None, Ready(apply=apply, changes=changes, deadline_ns=0))

    slept, led = core(3, [1]), core(4, [1, 2, 4])
    for committer, is_right in ((led, True), (core(2, [1, 2]), False)):
        checker = CommittedNeverLost(SimpleNamespace(), SimpleNamespace())  # type: ignore[arg-type]
        step(checker, committer, applies=2)
        with contextlib.nullcontext() if is_right else pytest.raises(PromiseBroken, match="without entry 2"):
            step(checker, slept, leads=3)


def test_calls_that_are_executed_while_the_log_is_retold_raise_no_alarm(monkeypatch: pytest.MonkeyPatch):
    """Live, clients' last calls go on when a scenario ends."""
    history = History()
    history.call_made()

    def retold_slowly(*_: Any) -> Retold:
        retold = Retold(())
        retold.executed["late"] = 1
        history.call_answered("late", {}, executed=True)
        history.call_made()
        history.call_answered("later still", {}, executed=True)
        return retold

    monkeypatch.setattr(calls, "Retold", retold_slowly)
    checker = CallsExecutedOnce(SimpleNamespace(), history)  # type: ignore[arg-type]
    checker.ended()
    assert list(history.executed) == ["late", "later still"]
    assert history.open_calls == 0
    monkeypatch.setattr(calls, "Retold", Retold)
    with pytest.raises(PromiseBroken, match="call late was reported as executed, and is not in the agreed log"):
        checker.ended()


def test_a_broken_promise_is_told_without_the_lock_that_every_event_needs():
    """Who emits another event meanwhile holds the log's lock and waits for that of the watch."""
    with Simulation(nodes=1, seed=1, clock="live") as sim:
        free: Queue[bool] = Queue()

        def is_free() -> None:
            has_it = sim.watch._lock.acquire(timeout=1.0)
            if has_it:
                sim.watch._lock.release()
            free.put(has_it)

        def heard(event: Event) -> None:
            if event.kind == "promise-broken":
                other = threading.Thread(target=is_free)
                other.start()
                other.join()

        def broken(*_: object) -> None:
            raise PromiseBroken("raft", "as told")

        sim.system.events.subscribe(heard)
        sim.watch._stepped = {"0": [broken]}
        with pytest.raises(ScenarioFailed, match="raft: as told"):
            sim.wait("5s")
        assert free.get(timeout=10.0)
        sim.watch.broken = None  # it has been told
        sim.watch._stepped = {}
