"""Hosts and replicas that stop answering. The loops of the proxies, and the rounds of probes, are turned by hand."""

import select
import socket
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from replica import Replica, client

from raftyard.actors.ingress.ports.gate_certificate import new_certificate
from raftyard.actors.programs.proxy import control, dialing
from raftyard.actors.programs.proxy.budget import Budget
from raftyard.actors.programs.proxy.connections import Shared
from raftyard.actors.programs.proxy.listeners import GONE_S, UNANSWERED_S
from raftyard.actors.programs.proxy.loop import Loop
from raftyard.actors.programs.proxy.probes import ROUND_S, SILENT_ROUNDS

pytestmark = pytest.mark.slow
GET, POST = (b"%b / HTTP/1.1\r\n\r\n" % method for method in (b"GET", b"POST"))
OK = b"HTTP/1.1 204 No Content\r\n\r\n"


class Host:
    """A proxy with one published port."""

    def __init__(self) -> None:
        self.loop = Loop()
        self.shared = Shared(self.loop, Budget(self.loop, limit=100))
        self.ports = control.OpenPorts(self.shared)
        self.certificate, self._private_key = new_certificate()
        self.runs = True
        self.number = 0
        self.gate: list[Any] = []

    def serve(
        self, *replicas: tuple[str, int], to: tuple[Host, ...] = (), protocol: str = "tcp", rank: str = ""
    ) -> None:
        port = {"hosts": ["127.0.0.1"], "port": self.number, "protocol": protocol, "name": "web", "preferred": 0}
        port |= {"replicas": [(*one, False) for one in replicas], "elsewhere": [one.gate for one in to], "rank": rank}
        port |= {"names": [], "versions": [], "has_canary": False, "siv_gates": []}
        gate = {"host": "127.0.0.1", "port": 0, "key": "key"}
        gate |= {"certificate": self.certificate, "private_key": self._private_key}
        question = {"ask": "serve", "is_complete": True, "ports": [port], "gate": gate}
        answer = self.ports.answer(question | {"memo": "", "packages": [], "known_as": {}})
        self.number, self.gate = answer["ports"][0]["port"], [*answer["gate"], "key", self.certificate]

    def cut(self) -> None:
        """Not even its kernel answers, because the queue of the gate is full."""
        self.runs = False
        self.ports._gate._acceptor._listener.listen(0)
        self._queued = client(self.gate[1])

    def heal(self) -> None:
        self.runs = True
        self.ports._gate._acceptor._listener.listen(100)


class Hosts:
    """`door` has no replica, and forwards to `first` and `second`, in this order."""

    def __init__(self) -> None:
        self.all = self.door, self.first, self.second = Host(), Host(), Host()
        self.on_first, self.on_second = Replica(), Replica()
        self.first.serve(address(self.on_first))
        self.second.serve(address(self.on_second))
        self.door.serve(to=(self.second, self.first))

    def turn(self) -> None:
        for host in self.all:
            if host.runs:
                host.loop.after(0, lambda: None)
                host.loop.turn()

    def until(self, condition: Callable[[], object]) -> None:
        for _ in range(50_000):
            if condition():
                return
            self.turn()
        raise AssertionError("it did not happen")

    def rounds(self, count: float) -> None:
        for _ in range(int(count)):
            self.door.ports.probe()
            for _ in range(20):
                self.turn()

    def read(self, connection: socket.socket) -> bytes:
        self.until(lambda: is_readable(connection))
        return connection.recv(1000)

    def arrives(self, replica: Replica, beginning: bytes) -> socket.socket:
        """The next connection of the replica, which has to begin like this."""
        self.until(replica.is_asked)
        accepted = replica.accept()
        assert self.read(accepted).startswith(beginning)
        return accepted

    def ask(self, data: bytes) -> socket.socket:
        asking = client(self.door.number)
        asking.sendall(data)
        return asking

    def answered(self, question: bytes, answer: bytes) -> tuple[socket.socket, socket.socket]:
        """Both ends of a connection to the replica on `first`."""
        asking = self.ask(question)
        accepted = self.arrives(self.on_first, question[:4])
        accepted.sendall(answer)
        assert self.read(asking) == answer
        return asking, accepted


def address(replica: Replica) -> tuple[str, int]:
    return replica.backend.host, replica.backend.port


def is_readable(connection: socket.socket) -> bool:
    return bool(select.select([connection], [], [], 0)[0])


@pytest.fixture
def hosts(monkeypatch: pytest.MonkeyPatch) -> Iterator[Hosts]:
    monkeypatch.setattr(control, "ROUND_S", 3600)
    monkeypatch.setattr(control, "_SWEEP_S", 3600)
    monkeypatch.setattr(dialing, "FORWARD_S", 3600)
    monkeypatch.setattr("raftyard.actors.programs.proxy.connections._PAUSE_S", 0)
    made = Hosts()
    yield made
    for host in made.all:
        host.ports.answer({"ask": "end"})


def test_a_silent_host_gets_no_clients_until_it_answers_again(hosts: Hosts) -> None:
    hosts.first.cut()
    asking = [hosts.ask(POST)]
    hosts.rounds(SILENT_ROUNDS + 1)
    hosts.arrives(hosts.on_second, b"POST")
    for _ in range(3):
        asking.append(hosts.ask(POST))
        hosts.arrives(hosts.on_second, b"POST")
    hosts.first.heal()
    hosts.rounds(2)
    asking += [hosts.ask(POST), hosts.ask(POST)]
    hosts.arrives(hosts.on_first, b"POST")


def test_a_host_that_answers_late_or_misses_some_probes_keeps_its_clients(hosts: Hosts) -> None:
    asking, accepted = hosts.answered(GET, OK)
    for _ in range(5):
        hosts.first.runs = False
        hosts.rounds(SILENT_ROUNDS - 1)
        hosts.first.runs = True
        for _ in range(20):
            hosts.turn()
    asking.sendall(POST)
    assert hosts.read(accepted).startswith(b"POST")


def test_a_kept_connection_to_a_silent_host_moves_with_its_next_request(hosts: Hosts) -> None:
    asking, _accepted = hosts.answered(GET, OK)
    hosts.first.cut()
    hosts.rounds(SILENT_ROUNDS)
    asking.sendall(POST)
    hosts.arrives(hosts.on_second, b"POST")


def test_a_request_that_only_reads_is_repeated_when_its_host_falls_silent(hosts: Hosts) -> None:
    asking, _accepted = hosts.answered(GET, OK)
    hosts.first.cut()
    asking.sendall(GET)
    hosts.rounds(SILENT_ROUNDS)
    hosts.arrives(hosts.on_second, b"GET").sendall(OK)
    assert hosts.read(asking) == OK


@pytest.mark.parametrize(("request_", "limit_s"), [(POST, UNANSWERED_S), (b"", GONE_S)])
def test_other_clients_of_an_unreachable_host_are_reset(hosts: Hosts, request_: bytes, limit_s: float) -> None:
    asking, _accepted = hosts.answered(GET, OK)
    hosts.first.cut()
    asking.sendall(request_)
    hosts.rounds(limit_s / ROUND_S - 1)
    assert not is_readable(asking)
    hosts.rounds(1)
    with pytest.raises(ConnectionResetError):
        hosts.read(asking)
    assert not hosts.on_second.is_asked()


@pytest.mark.parametrize("is_local", [False, True])
def test_idle_clients_of_a_primary_are_reset_as_soon_as_there_is_a_later_one(hosts: Hosts, is_local: bool) -> None:
    if is_local:
        hosts.door.serve(address(hosts.on_first), rank="2")
    else:
        hosts.door.serve(to=(hosts.first,), rank="2")
    asking, accepted = hosts.answered(b"begin", b"done")
    hosts.door.serve()  # It is paused, and a silent host still reports an earlier one.
    hosts.door.serve(to=(hosts.second,), rank="1")
    accepted.sendall(b"notice")
    assert hosts.read(asking) == b"notice"
    hosts.first.cut()
    hosts.door.serve(to=(hosts.second,), rank="3")
    with pytest.raises(ConnectionResetError):
        hosts.read(asking)


def test_a_host_that_is_only_starved_may_finish_its_answer(hosts: Hosts) -> None:
    asking = hosts.ask(POST)
    accepted = hosts.arrives(hosts.on_first, b"POST")
    hosts.first.runs = False
    hosts.rounds(GONE_S / ROUND_S + 1)
    hosts.first.runs = True
    accepted.sendall(OK)
    assert hosts.read(asking) == OK


def test_in_a_rush_only_some_tunnels_are_opened_at_once(hosts: Hosts, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(dialing, "MOST_OPENING", 2)
    hosts.door.serve(to=(hosts.first,))
    asking = [hosts.ask(POST) for _ in range(7)]
    while not hosts.on_first.is_asked():
        hosts.turn()
        assert len(hosts.first.ports._gate.unverified) <= 2
    assert len([hosts.arrives(hosts.on_first, b"POST") for _ in asking]) == 7


def test_hosts_without_clients_are_not_probed(hosts: Hosts) -> None:
    hosts.first.runs = False
    hosts.rounds(2)
    assert not is_readable(hosts.first.ports._gate._acceptor._listener)


def test_other_hosts_only_get_clients_that_no_local_replica_accepts(hosts: Hosts) -> None:
    local = Replica()
    hosts.door.serve(address(local), to=(hosts.first,))
    for _ in range(3):
        with hosts.ask(POST):
            hosts.arrives(local, b"POST")
    local.stop()
    with hosts.ask(POST):
        hosts.arrives(hosts.on_first, b"POST")


def test_a_kept_connection_moves_to_a_new_local_replica(hosts: Hosts) -> None:
    asking, _accepted = hosts.answered(GET, OK)
    local = Replica()
    hosts.door.serve(address(local), to=(hosts.second, hosts.first))
    asking.sendall(POST)
    hosts.arrives(local, b"POST")


def test_a_silent_local_replica_is_avoided_until_it_accepts_again(
    hosts: Hosts, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("raftyard.actors.programs.proxy.next_replica._AVOID_S", 0)
    with socket.create_server(("127.0.0.1", 0), backlog=0) as local, client(local.getsockname()[1]):
        hosts.door.serve(local.getsockname(), to=(hosts.first,))
        asking = [hosts.ask(POST)]
        hosts.until(lambda: hosts.door.shared.budget.clients)
        monkeypatch.setattr(dialing, "CONNECT_S", 0)
        hosts.rounds(1)
        monkeypatch.setattr(dialing, "CONNECT_S", 3600)
        asking.append(hosts.ask(POST))
        for _ in asking:
            hosts.arrives(hosts.on_first, b"POST")
        local.listen(10)
        hosts.rounds(2)
        asking.append(hosts.ask(POST))
        _queued, _probe = local.accept(), local.accept()
        hosts.until(lambda: is_readable(local))
        assert not hosts.on_first.is_asked()


def test_datagrams_leave_a_silent_host(hosts: Hosts) -> None:
    hosts.all = door, first, second = hosts.door, hosts.first, hosts.second = Host(), Host(), Host()
    asking, on_first, on_second = (socket.socket(type=socket.SOCK_DGRAM) for _ in range(3))
    for host, replica in ((first, on_first), (second, on_second)):
        replica.bind(("127.0.0.1", 0))
        host.serve(replica.getsockname(), protocol="udp")
    door.serve(to=(second, first), protocol="udp")
    asking.sendto(b"one", ("127.0.0.1", door.number))
    assert hosts.read(on_first) == b"one"
    first.cut()
    hosts.rounds(SILENT_ROUNDS)
    asking.sendto(b"two", ("127.0.0.1", door.number))
    assert hosts.read(on_second) == b"two"


def test_visitors_of_a_replica_that_keeps_refusing_get_their_page_sooner(
    hosts: Hosts, monkeypatch: pytest.MonkeyPatch
) -> None:
    hosts.on_first.stop()
    hosts.door.serve(address(hosts.on_first))
    monkeypatch.setattr(dialing, "WAIT_AGAIN_S", 0)
    for wait_s in (0, 3600):
        monkeypatch.setattr(dialing, "WAIT_S", wait_s)
        assert hosts.read(hosts.ask(GET)).startswith(b"HTTP/1.1 503")
