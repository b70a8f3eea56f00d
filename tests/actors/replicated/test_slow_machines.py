"""State machines that take long: their members take part in the consensus all the same."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from threading import Event
from time import monotonic

import pytest

from raftyard.actors import Live, Replicated
from raftyard.actors.messages import node_actor

pytestmark = pytest.mark.slow

PATIENCE_S = 20.0


class Gate:
    """The command `wait` and the query `wait` take until the test lets them go on."""

    began = Event()
    goes_on = Event()

    def __init__(self) -> None:
        self.words: list[str] = []

    def apply(self, word: str) -> list[str]:
        self._wait(word)
        self.words.append(word)
        return self.words

    def read(self, query: str) -> int:
        self._wait(query)
        return len(self.words)

    def _wait(self, word: str) -> None:
        if word == "wait":
            self.began.set()
            assert self.goes_on.wait(PATIENCE_S)

    def snapshot(self) -> bytes:
        return " ".join(self.words).encode()

    def restore(self, data: bytes) -> None:
        self.words = data.decode().split()


@pytest.fixture
def gate() -> Iterator[type[Gate]]:
    Gate.began, Gate.goes_on = Event(), Event()
    yield Gate
    Gate.goes_on.set()


@pytest.mark.parametrize("verb", ["call", "read"])
def test_a_leader_commits_further_commands_while_one_takes_long(gate: type[Gate], verb: str) -> None:
    elected = Event()
    with (
        Live() as system,
        Replicated(system, "slow", gate) as group,
        ThreadPoolExecutor() as threads,
    ):
        group.call("first", PATIENCE_S)
        leader = system.peek(node_actor("slow", group.leader()))
        known = leader.raft.commit_index
        system.events.subscribe(lambda event: elected.set() if event.kind == "leader-elected" else None)
        waiting = threads.submit(getattr(group, verb), "wait", PATIENCE_S)
        assert gate.began.wait(PATIENCE_S)
        after = threads.submit(group.call, "after", PATIENCE_S)
        until_s = monotonic() + PATIENCE_S
        while leader.raft.commit_index <= known + (verb == "call"):
            assert not after.done() and monotonic() < until_s
            Event().wait(0.001)
        gate.goes_on.set()
        expected = ["first", "wait"] if verb == "call" else 1
        assert waiting.result(PATIENCE_S) == expected
        assert after.result(PATIENCE_S)[-1] == "after"
        assert not elected.is_set()
