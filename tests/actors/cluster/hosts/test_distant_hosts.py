"""Hosts that are far apart, lose packets or lack a processor keep their leader, and can elect another."""

import random
from collections import deque
from typing import Any

import pytest
from failing_hosts import FailingHosts

from raftyard.actors.requests import ChangeService, DescribeHealth
from raftyard.server.assembly import RAFT_BETWEEN_HOSTS

pytestmark = pytest.mark.slow

LOSS = 0.02
TCP_TIMEOUT_S = 0.2
"""What Linux waits in addition to the round trip before it sends a packet again."""


class DistantHosts(FailingHosts):
    """As with TCP, a lost packet is sent again after a growing pause, and holds up those behind it."""

    raft = RAFT_BETWEEN_HOSTS

    def __init__(self, seed: int) -> None:
        self.delay_s = 0.0
        self._losses = random.Random(seed)
        self._streams: dict[tuple[str, str], deque[tuple[float, Any]]] = {}
        super().__init__()
        self.ask("a", ChangeService(service="web", body={"image": "web", "replicas": 3}))
        self.until(lambda: self.node("a", "node_0").state.running_count("web") == 3)

    def step(self) -> None:
        for item in self.under_way:
            delay_s, pause_s = self.delay_s, 2 * self.delay_s + TCP_TIMEOUT_S
            while self.delay_s and self._losses.random() < LOSS:
                delay_s, pause_s = delay_s + pause_s, 2 * pause_s
            self._streams.setdefault(item[:2], deque()).append((self.now_s + delay_s, item))
        self.under_way = []
        for stream in self._streams.values():
            while stream and stream[0][0] <= self.now_s:
                self.under_way.append(stream.popleft()[1])
        super().step()

    def stays_calm(self, for_s: int) -> None:
        """There is no election, no replica is replaced, and no problem is shown."""
        node = self.node("b", "node_1")
        before = node.raft.term, node.raft.commit_index
        for _ in range(for_s):
            self.run(1)
            assert self.ask("b", DescribeHealth())["problems"] == []
        assert (node.raft.term, node.raft.commit_index) == before


def test_100_ms_between_hosts_and_lost_packets_change_nothing() -> None:
    with DistantHosts(seed=0) as hosts:
        hosts.run(1)
        hosts.delay_s = 0.1
        hosts.stays_calm(30)


@pytest.mark.parametrize("name", ["a", "c"])
def test_a_server_that_rarely_gets_the_processor_changes_nothing(name: str) -> None:
    with DistantHosts(seed=0) as hosts:
        hosts.run(1)
        with hosts.slow_server(name, every_s=0.8):
            hosts.stays_calm(10)


@pytest.mark.parametrize("delay_s", [0.1, 0.2])
@pytest.mark.parametrize("closes_connections", [True, False])
def test_distant_hosts_replace_their_leader(delay_s: float, closes_connections: bool) -> None:
    with DistantHosts(seed=1) as hosts:
        hosts.delay_s = delay_s
        hosts.run(1)
        hosts.kill("a", closes_connections=closes_connections)
        hosts.until(lambda: hosts.leader("b") == hosts.leader("c") in ("node_1", "node_2"), 5)
