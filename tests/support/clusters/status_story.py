"""A random story of outages, judged by what people are told."""

import json
import random
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

from cluster_hosts import STEP_S
from failing_hosts import FailingHosts

from raftyard.actors import Virtual
from raftyard.actors.messages import NOTIFIER, Deliver
from raftyard.actors.notifications.notifier import Notifier
from raftyard.actors.other_hosts.host_table import HostTable
from raftyard.actors.requests import (
    AddReceiver,
    ChangeService,
    DescribeHealth,
    RemoveService,
    UpdateNodeRequest,
)

HOSTS = "abc"
LONG_STEP_S = 0.025
"""The time that messages take. These stories last for minutes."""
WELL_S = 30
TOLD_S = 90
"""The delay of a minute, and the time to notice the problem."""
HELPED_S = 70
"""The time until the last host has tried to send what the leader's host could not."""
WEB = {"image": "web", "replicas": 3, "restart": {"delay_s": 1}}


class Outbox:
    """Sends the messages of one host, unless that cannot reach the receiver."""

    def __init__(self, hosts: NotifyingHosts, name: str) -> None:
        self._hosts, self._name = hosts, name

    def deliver(self, message: Deliver) -> str:
        if self._name in self._hosts.offline:
            return "it cannot be reached"
        if message.title:
            self._hosts.got.append(json.loads(message.json))
        return ""


class NotifyingHosts(FailingHosts):
    """Three hosts with a receiver. They lose the fraction `loss` of their messages to each other."""

    def __init__(self, chance: random.Random) -> None:
        self.chance, self.loss = chance, 0.0
        self.got: list[dict[str, Any]] = []
        self.offline: list[str] = []
        super().__init__()
        self.ask("a", AddReceiver(url="https://hooks.test/"))

    def start(self, name: str, table: HostTable | None = None) -> None:
        super().start(name, table)
        self.system(name).spawn(Notifier, NOTIFIER, Outbox(self, name))

    def step(self) -> None:
        self.now_s += LONG_STEP_S - STEP_S
        self.under_way = [one for one in self.under_way if self.chance.random() >= self.loss]
        super().step()

    def _run_host(self, name: str, system: Virtual) -> None:
        system.run(LONG_STEP_S)

    @contextmanager
    def full_disk(self, name: str) -> Iterator[None]:
        """The node notices it with the next change."""
        with self.broken_disk(name, "exhausted"):
            self.later(name, ChangeService(service="idle", body={"replicas": 0, "force_update": int(self.now_s)}))
            yield

    def leading(self) -> str:
        return HOSTS[int(self.until(lambda: self.leader("a")).removeprefix("node_"))]

    def headlines(self) -> list[str]:
        """Those of the hosts that do not say that all is well."""
        asked = [self.later(name, DescribeHealth()) for name in HOSTS]
        self.until(lambda: all(one.kept for one in asked))
        return [one.result()["headline"] for one in asked if one.result()["level"] != "ok"]

    def told(self, state: str = "problem") -> list[dict[str, Any]]:
        return [problem for message in self.got if message["state"] == state for problem in message["problems"]]


class StatusStory:
    """Short faults, which only the status shows, and then an outage that has to be told."""

    def __init__(self, seed: int) -> None:
        self.chance = random.Random(f"status story/{seed}")
        self.hosts = NotifyingHosts(self.chance)
        self.hosts.ask("a", ChangeService(service="web", body=WEB))

    def tell(self) -> None:
        with self.hosts:
            self.recover()
            for _ in range(2):
                with self.failing(self.chance.choice((1, 1, 2)), self.hosts.stopped_engine, self.hosts.frozen_engine):
                    self.hosts.run(self.chance.uniform(1, 14))
                self.recover()
            self.chance.choice((self.lost_host, self.lost_majority, self.crashes_after_a_warning))()
            self.recover()

    @contextmanager
    def failing(self, count: int, *more: Any) -> Iterator[list[str]]:
        """So many hosts fail in different ways, often that of the leader. The others lose some messages. `more` are
        further faults, with which a host keeps its vote."""
        hosts = self.hosts
        names = list(dict.fromkeys([self.chance.choice((hosts.leading(), *HOSTS)), *self.chance.sample(HOSTS, 3)]))
        hosts.loss = self.chance.choice((0, 0.02, 0.1))
        with ExitStack() as faults:
            for name in names[:count]:
                fault = self.chance.choice((hosts.cut_off, hosts.dead_server, hosts.dead_host, hosts.full_disk, *more))
                print(f"{hosts.now_s:.0f} s: {fault.__name__} of {name}, losing {hosts.loss} of all messages")
                faults.enter_context(fault(name))
            yield names[count:]
        hosts.run(self.chance.uniform(0, 2))  # What says that it is over can be lost, too.
        hosts.loss = 0

    def recover(self) -> None:
        end_s = self.hosts.now_s + WELL_S
        self.hosts.run(2)
        while headlines := self.hosts.headlines():
            assert self.hosts.now_s < end_s, f"{WELL_S} s after the recovery: {headlines}"
            self.hosts.run(1)

    def expect(self, *kinds: str, within_s: float = TOLD_S) -> None:
        end_s = self.hosts.now_s + within_s
        while not any(one["kind"] in kinds for one in self.hosts.told()):
            assert self.hosts.now_s < end_s, f"{kinds} is not told within {within_s} s: {self.hosts.got}"
            self.hosts.run(1)

    # -- outages

    def lost_host(self) -> None:
        """Only one of the others can reach the receiver."""
        with self.failing(1, self.hosts.stopped_engine, self.hosts.frozen_engine) as others:
            self.hosts.offline = [name for name in HOSTS if name != others[0]]
            self.expect("nodes-unreachable", "disk-full", "engine-away", within_s=TOLD_S + HELPED_S)

    def lost_majority(self) -> None:
        """The last host may restart, too."""
        with self.failing(2) as (last,):
            self.hosts.offline = [name for name in HOSTS if name != last]
            self.hosts.run(2)
            if self.chance.random() < 0.5:
                with self.hosts.dead_server(last):
                    self.hosts.run(1)
            self.expect("no-leader", within_s=TOLD_S + 15)

    def crashes_after_a_warning(self) -> None:
        """The replica continues on a node that is no longer suitable."""
        misplaced = WEB | {"replicas": 1, "placement": {"constraints": ["node.labels.disk == ssd"]}}
        self.label("ssd")
        self.hosts.ask("a", ChangeService(service="db", body=misplaced))
        self.recover()
        self.label("slow")
        self.expect("misplaced")
        self.label("ssd")
        self.hosts.loss = self.chance.choice((0, 0.02))
        crashes = {"simulate": {"run_s": 6, "exit_code": 1}}
        self.hosts.ask("a", ChangeService(service="db", body=misplaced | crashes))
        self.expect("crashing", "update-failed", within_s=TOLD_S + 25)
        self.hosts.loss = 0
        self.hosts.ask("a", RemoveService(service="db"))

    def label(self, disk: str) -> None:
        self.hosts.ask("a", UpdateNodeRequest(node="node_0", body={"labels": {"disk": disk}}))
