"""Random faults in a group of several processes, in virtual time: nothing acknowledged is lost or applied twice.

RAFTYARD_SEED repeats one story; RAFTYARD_CAMPAIGN=full tells many.
"""

import os
import random
from contextlib import closing

import pytest
from group_faults import hurt, seeds
from simulated_hosts import GroupHosts, Text

from raftyard.actors import ApplyCommand, LinkPolicy, Promise, RaftyardError, Replicated
from raftyard.actors.messages import RestoreLink, SetLinkPolicy, link_actor

pytestmark = pytest.mark.release("long-tests")


class PaddedText(Text):
    """Commands can be padded with spaces, to make them large."""

    def apply(self, command: str) -> int:
        return super().apply(command.rstrip())


class Client:
    """Sends one word after the other, each from any process that is up; a word whose answer is lost is not repeated."""

    def __init__(self, number: int, hosts: GroupHosts, chance: random.Random, paddings: list[int]) -> None:
        self.number = number
        self.sent = 0
        self.acknowledged: dict[str, int] = {}
        """Words, with their places in the text."""
        self._hosts = hosts
        self._chance = chance
        self._paddings = paddings
        self._word = ""
        self._group: Replicated | None = None
        self._promise: Promise | None = None

    def act(self) -> None:
        promise, groups = self._promise, [*self._hosts.groups.values()]
        if promise is not None and promise.kept and promise.error is None:
            self.acknowledged[self._word] = promise.value
        elif promise is not None and promise.kept:
            assert isinstance(promise.error, RaftyardError)
        elif promise is not None and self._group in groups:
            return  # Else the process was killed, and nobody will ever know.
        self._promise = None
        if groups:
            self.sent += 1
            self._word = f"{self.number}.{self.sent}"
            self._group = group = self._chance.choice(groups)
            command = self._word + " " * self._paddings[self.sent % len(self._paddings)]
            self._promise = group.system.ask_later(group.actor, ApplyCommand.of(command, 2.0))


def story(hosts: GroupHosts, seed: int, faults: int, paddings: tuple[int, ...] = (0,)) -> None:
    chance = random.Random(f"hosts/{seed}")
    clients = [Client(number, hosts, chance, [*paddings]) for number in range(4)]
    hosts.start()
    hosts.call(hosts.names[0], "begin")
    told = []
    for _ in range(faults):
        told.append(hurt(hosts, chance))
        until_s = hosts.now_s + chance.uniform(0.05, 0.8)
        while hosts.now_s < until_s:
            hosts.step()
            for client in clients:
                client.act()
    hosts.paused.clear()
    for name in hosts.names:
        if name not in hosts.groups:
            hosts.start(name)
    for name, group in hosts.groups.items():
        for other in hosts.names:
            if other != name:
                group.system.send(link_actor("jobs", name, other), RestoreLink())
                group.system.send(link_actor("jobs", name, other), SetLinkPolicy(policy=LinkPolicy()))
    hosts.run_until(hosts.is_whole, within_s=20)
    hosts.run(3)  # What nobody waits for any more may still be applied.
    texts = [hosts.read(name, name) for name in hosts.names]
    detail = f"RAFTYARD_SEED={seed}: {', '.join(told)}"
    assert texts[0] == texts[1] == texts[2], detail
    assert len(set(texts[0])) == len(texts[0]), f"applied twice; {detail}"
    for client in clients:
        for word, place in client.acknowledged.items():
            assert texts[0][place - 1 : place] == [word], f"{word} is lost; {detail}"
    assert sum(len(client.acknowledged) for client in clients) > 4 * faults, detail


@pytest.mark.parametrize("seed", [*seeds(2)])
def test_nothing_acknowledged_is_lost_or_applied_twice(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    with closing(GroupHosts(monkeypatch)) as hosts:
        story(hosts, seed, faults=12)


@pytest.mark.parametrize("seed", [*seeds(2)])
def test_the_same_with_slow_links_and_large_commands(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    with closing(GroupHosts(monkeypatch, machine=PaddedText)) as hosts:
        hosts.bytes_per_s = 5_000_000
        story(hosts, seed, faults=12, paddings=(*[0] * 20, 100_000, *[0] * 20, 2_000_000))


@pytest.mark.campaign
@pytest.mark.timeout(7_200)
def test_the_same_with_many_seeds(monkeypatch: pytest.MonkeyPatch) -> None:
    for seed in seeds(200 if os.environ.get("RAFTYARD_CAMPAIGN") == "full" else 3):
        with closing(GroupHosts(monkeypatch)) as hosts:
            story(hosts, seed, faults=30)
