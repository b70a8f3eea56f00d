"""Visitors with sticky sessions, as HAProxy brings them to the proxies of two hosts on loopback."""

import re
import select
import socket
from collections import Counter
from collections.abc import Iterator

import msgspec
import pytest
from replica import WITHIN_S, published
from yard_process import free_base

from raftyard.actors.ingress.ports.backend import Backend
from raftyard.actors.ingress.ports.proxy_process import ProxyProcess
from raftyard.actors.messages import Gate
from raftyard.actors.programs.proxy import next_replica
from raftyard.actors.programs.proxy.agreed import GROUPS, SOURCES
from raftyard.actors.programs.proxy.sticky import replica_of

REQUEST, ANSWER = b"POST / HTTP/1.1\r\n\r\n", b"HTTP/1.1 204 No Content\r\n\r\n"
FIRST, SECOND = "127.0.0.1", "127.0.0.2"


class Hosts:
    """Two proxies with the same published port, and four replicas for them."""

    def __init__(self) -> None:
        self._port = free_base()
        self.proxies = {host: ProxyProcess(None, host) for host in (FIRST, SECOND)}
        for host, proxy in self.proxies.items():
            proxy.admit(host, 0, ("other",))
        self._listeners = [socket.create_server((FIRST, 0)) for _ in range(4)]
        self._accepted: dict[socket.socket, int] = {}

    def serve(self, host: str, replicas: list[int], *others: Gate) -> Gate:
        backends = [Backend(host=FIRST, port=self._listeners[one].getsockname()[1]) for one in replicas]
        port = msgspec.structs.replace(published(*backends, published=self._port), elsewhere=others)
        gate = self.proxies[host].serve((port,), True).gate
        assert gate is not None
        return gate

    def connect(self, host: str, group: int) -> socket.socket:
        return socket.create_connection((host, self._port), WITHIN_S, (f"{SOURCES}{group}", 0))

    def who_answers(self, visitor: socket.socket) -> int:
        visitor.sendall(REQUEST)
        while True:
            ready = select.select([*self._listeners, *self._accepted], [], [], WITHIN_S)[0][0]
            if ready in self._listeners:
                self._accepted[ready.accept()[0]] = self._listeners.index(ready)
            elif ready.recv(1000):
                ready.sendall(ANSWER)
                assert re.sub(rb"x-raftyard-replica: @[0-9.]+\r\n", b"", visitor.recv(1000)) == ANSWER
                return self._accepted[ready]
            else:
                del self._accepted[ready]
                ready.close()

    def replicas_at(self, host: str) -> list[int]:
        """Which replica some groups get with new connections."""
        return [self.who_answers(self.connect(host, group)) for group in range(1, 41)]


@pytest.fixture
def hosts() -> Iterator[Hosts]:
    made = Hosts()
    yield made
    for proxy in made.proxies.values():
        proxy.close()


@pytest.mark.slow
def test_a_group_gets_the_same_replica_at_every_host(hosts: Hosts) -> None:
    hosts.proxies[SECOND].routes = {SECOND: "0.0.0.0"}
    hosts.proxies[FIRST].routes = {SECOND: "127.0.0.3"}  # As from another network.
    second = hosts.serve(SECOND, [2, 3])
    hosts.serve(SECOND, [2, 3], hosts.serve(FIRST, [0, 1], second))
    assert hosts.replicas_at(FIRST) == hosts.replicas_at(SECOND) == hosts.replicas_at(FIRST)


@pytest.mark.slow
def test_open_connections_follow_their_group_and_others_stay(hosts: Hosts) -> None:
    hosts.serve(FIRST, [0, 1])
    visitors = [hosts.connect(FIRST, group) for group in range(1, 41)]
    before = [hosts.who_answers(one) for one in visitors]
    hosts.serve(FIRST, [0, 1, 2])
    after = [hosts.who_answers(one) for one in visitors]
    assert after == hosts.replicas_at(FIRST)
    assert all(new in (old, 2) for old, new in zip(before, after, strict=True))


def test_all_replicas_get_a_share_of_the_groups() -> None:
    replicas = [next_replica.Replica((f"10.0.0.{number}", 80, False), None, None) for number in range(2, 6)]
    shares = Counter(replica_of(f"{SOURCES}{group}", replicas, ("", 0), {}) for group in range(1, GROUPS + 1))
    assert min(shares[one] for one in replicas) > GROUPS / 8
