"""Dictionaries, locks and queues of a group whose processes fail, and whose members change, in virtual time.

The answers about each key have one order, a lock has one holder at a time, and each job is done once. RAFTYARD_SEED
repeats one story; RAFTYARD_CAMPAIGN=full tells many.
"""

import os
import random
from contextlib import closing
from itertools import pairwise
from typing import Any

import pytest
from group_faults import hurt, seeds
from simulated_hosts import GroupHosts

from raftyard.actors import ApplyCommand, Promise, ReadState, Replicated, SharedState
from raftyard.actors.member.state_machine import change_members
from raftyard.actors.messages import LinkPolicy, RestoreLink, SetLinkPolicy, link_actor
from raftyard.actors.replicated.group_members import AwaitRemoval
from raftyard.actors.scenarios.checkers.linearizability import check
from raftyard.actors.scenarios.histories import Operation

pytestmark = pytest.mark.release("long-tests")

LEASE_MS = 1_500


class Client:
    """Does one thing after the other, each through any process that runs, and notes what it hears."""

    def __init__(self, number: int, hosts: GroupHosts, chance: random.Random, told: Told) -> None:
        self.name = f"client {number}"
        self._hosts = hosts
        self._chance = chance
        self._told = told
        self._seen: dict[str, Any] = {}
        self._token = 0
        self._job: list[Any] = []
        self._count = 0
        self._now: tuple[str, str, Any, float] = ("", "", None, 0.0)
        self._group: Replicated | None = None
        self._promise: Promise | None = None

    def act(self) -> None:
        promise, groups = self._promise, [*self._hosts.groups.values()]
        if promise is not None:
            if promise.kept:
                self._hear(promise.value, promise.error is None)
            elif self._group in groups:
                return
            else:
                self._hear(None, False)
        self._promise = None
        if groups:
            self._group = self._chance.choice(groups)
            self._promise = self._group.system.ask_later(self._group.actor, self._next())

    def leave(self) -> None:
        """Nobody hears any more what became of the last command."""
        if self._promise is not None:
            self._hear(None, False)

    def _next(self) -> Any:
        self._count += 1
        kind = self._chance.choice(("get", "get", "put", "cas", "lock", "lock", "put job", "job", "job"))
        key, new = self._chance.choice("xy"), f"{self.name}.{self._count}"
        command: list[Any]
        match kind:
            case "get":
                self._now = kind, key, None, self._hosts.now_s
                return ReadState.of(["get", "d", key], 2.0)
            case "put":
                command, argument = ["set", "d", key, new], new
            case "cas":
                old = self._seen.get(key) or "nothing"
                command, argument = ["replace", "d", key, old, new], (old, new)
            case "lock":
                kind = "release" if self._token else "acquire"
                command = ["release", self._token, True] if self._token else ["acquire", "l", LEASE_MS]
                argument = self._token
            case "put job":
                command, argument = ["put", "q", new], new
            case _:
                kind = "done" if self._job else "take"
                command = ["release", self._job[0], True] if self._job else ["take", "q", LEASE_MS]
                argument = self._job
        self._now = kind, key, argument, self._hosts.now_s
        return ApplyCommand.of(command, 2.0)

    def _hear(self, answer: Any, is_known: bool) -> None:
        (kind, key, argument, start), told, now = self._now, self._told, self._hosts.now_s
        if kind in ("get", "put", "cas"):
            result = answer[0] if kind == "get" and answer else None if kind == "get" else answer
            if kind == "get" and is_known:
                self._seen[key] = result
            if kind != "get" or is_known:
                end = now if is_known else None
                noted = {"argument": argument, "result": result, "start": start, "end": end}
                told.history.append(Operation(client=self.name, key=key, kind=kind, **noted))
        elif kind == "acquire" and is_known and answer[0]:
            self._token, self._since = answer[0], now
        elif kind == "release":
            self._token = 0
            if answer is True:
                told.held.append((self._since, start, argument))
        elif kind == "put job" and is_known:
            told.jobs.add(argument)
        elif kind == "take" and is_known and answer:
            self._job = answer
        elif kind == "done":
            self._job = []
            if answer is True:
                told.done.append(argument[1])
            elif not is_known:
                told.perhaps_done.add(argument[1])


class Told:
    """What all clients have heard."""

    def __init__(self) -> None:
        self.history: list[Operation] = []
        self.held: list[tuple[float, float, int]] = []
        """From when until when somebody certainly had the lock, and the token."""
        self.jobs: set[str] = set()
        self.done: list[str] = []
        self.perhaps_done: set[str] = set()


def story(hosts: GroupHosts, seed: int, faults: int) -> None:
    chance, told, done = random.Random(f"shared/{seed}"), Told(), list[str]()
    clients = [Client(number, hosts, chance, told) for number in range(4)]
    everybody, hosts.names = hosts.names, hosts.names[:3]

    def run(until: Any, within_s: float = 30.0) -> None:
        end_s = hosts.now_s + within_s
        while not until():
            assert hosts.now_s < end_s, f"RAFTYARD_SEED={seed}: {', '.join(done)}"
            hosts.step()
            for client in clients:
                client.act()

    def ask(message: Any) -> None:
        name = chance.choice(hosts.names)
        promise = hosts.groups[name].system.ask_later(hosts.groups[name].actor, message)
        run(lambda: promise.kept)
        assert not promise.result(), promise.result()

    def mend() -> None:
        hosts.paused.clear()
        for name in hosts.names:
            if name not in hosts.groups:
                hosts.start(name)
            for other in hosts.names:
                hosts.groups[name].system.send(link_actor("jobs", name, other), RestoreLink())
                hosts.groups[name].system.send(link_actor("jobs", name, other), SetLinkPolicy(policy=LinkPolicy()))
        run(hosts.is_whole)

    def change_somebody() -> None:
        """While all work: one more, or one less."""
        name = chance.choice(everybody)
        if name not in hosts.names:
            ask(ApplyCommand(command=change_members("add", name), within_s=20))
            hosts.names = tuple(sorted({*hosts.names, name}))
            hosts.start(name)
        elif len(hosts.names) > 3:
            ask(ApplyCommand(command=change_members("remove", name), within_s=20))
            ask(AwaitRemoval(member=name, within_s=20))
            hosts.names = tuple(other for other in hosts.names if other != name)
            hosts.kill(name, wipe=True)
        done.append(f"now {' '.join(hosts.names)}")

    hosts.start()
    run(hosts.is_whole)
    for number in range(faults):
        if number % 4 == 3:
            mend()
            change_somebody()
        else:
            done.append(hurt(hosts, chance))
        until_s = hosts.now_s + chance.uniform(0.05, 0.8)
        run(lambda until_s=until_s: hosts.now_s >= until_s)
    mend()
    for client in clients:
        client.leave()
    clients.clear()
    hosts.run(3)
    detail = f"RAFTYARD_SEED={seed}: {', '.join(done)}"
    left = []
    while job := hosts.ask(hosts.names[0], ApplyCommand.of(["take", "q", LEASE_MS * 1_000], 5.0)):
        left.append(job[1])
    assert len({*left, *told.done}) == len(left) + len(told.done), f"a job was done twice; {detail}"
    assert told.jobs <= {*left, *told.done, *told.perhaps_done}, f"a job is lost; {detail}"
    for (_, end, token), (start, _, later) in pairwise(sorted(told.held)):
        assert end <= start and token < later, f"two had the lock; {detail}"
    assert len(told.held) > faults / 4 and len(told.done) > faults / 4 and len(told.history) > 4 * faults, detail
    try:
        check(told.history)
    except AssertionError as error:
        raise AssertionError(f"{detail}: {error}") from None


def test_shared_objects_survive_faults_and_changes_of_members(monkeypatch: pytest.MonkeyPatch) -> None:
    with closing(GroupHosts(monkeypatch, 5, SharedState)) as hosts:
        story(hosts, seeds(1)[0], faults=8)


@pytest.mark.parametrize("seed", [5036, 20008])
def test_a_member_that_lost_its_data_while_others_changed_gets_its_vote_back(
    seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Of a member that was added again, and of one that was replaced before the log said who the members are."""
    with closing(GroupHosts(monkeypatch, 5, SharedState)) as hosts:
        story(hosts, seed, faults=24)


@pytest.mark.campaign
@pytest.mark.timeout(7_200)
def test_the_same_with_many_seeds(monkeypatch: pytest.MonkeyPatch) -> None:
    for seed in seeds(200 if os.environ.get("RAFTYARD_CAMPAIGN") == "full" else 3):
        with closing(GroupHosts(monkeypatch, 5, SharedState)) as hosts:
            story(hosts, seed, faults=24)
