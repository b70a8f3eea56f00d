"""The proxy's own loop, turned by hand: what happens at its limits."""

from __future__ import annotations

import select
import socket
from collections.abc import Iterator

import pytest
from replica import Replica, client

from raftyard.actors.programs.proxy.budget import Budget
from raftyard.actors.programs.proxy.connections import Shared
from raftyard.actors.programs.proxy.listeners import StreamPort, open_sockets
from raftyard.actors.programs.proxy.loop import Loop


class Yard:
    """One port with one replica, and room for one client."""

    def __init__(self) -> None:
        self.loop = Loop()
        self.shared = Shared(self.loop, Budget(self.loop, limit=1))
        sockets = open_sockets(["127.0.0.1"], 0, "tcp")
        self.number: int = sockets[0].getsockname()[1]
        self.port = StreamPort(self.shared, sockets)
        self.replica = Replica()
        self.port.serve([(self.replica.backend.host, self.replica.backend.port, False)])

    def turn_until_a_client_is_served(self) -> None:
        while not self.port.replicas.sessions():
            self.loop.turn()


def assert_forwarded(yard: Yard, asking: socket.socket) -> None:
    asking.sendall(b"hello")
    with yard.replica.accept() as accepted:
        while not select.select([accepted], [], [], 0)[0]:
            yard.loop.turn()
        assert accepted.recv(100) == b"hello"


@pytest.fixture
def yard() -> Iterator[Yard]:
    made = Yard()
    yield made
    made.port.close()


@pytest.mark.slow
def test_clients_beyond_the_limit_wait_until_others_have_left(yard: Yard, capsys: pytest.CaptureFixture[str]) -> None:
    first, second = client(yard.number), client(yard.number)
    yard.turn_until_a_client_is_served()
    first.sendall(b"first")
    yard.loop.turn()
    yard.loop.turn()
    assert yard.replica.accept().recv(100) == b"first"
    assert yard.shared.budget.clients == 1
    assert "new connections wait connections=1 limit=1" in capsys.readouterr().err
    first.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")
    first.close()
    while yard.port.replicas.sessions():
        yard.loop.turn()
    yard.turn_until_a_client_is_served()
    second.sendall(b"second")
    yard.loop.turn()
    assert yard.replica.accept().recv(100) == b"second"


def test_a_client_that_waits_does_not_wake_the_loop(yard: Yard) -> None:
    waiting = client(yard.number), client(yard.number)
    yard.turn_until_a_client_is_served()
    polled: list[float | None] = []
    poll = yard.loop._poller.poll

    class Watched:
        def poll(self, wait_s: float | None) -> list[tuple[int, int]]:
            polled.append(wait_s)
            found: list[tuple[int, int]] = poll(wait_s)
            return found

    yard.loop._poller = Watched()
    yard.loop.turn()
    # Nothing but the next look after a tenth of a second.
    assert polled[0]
    assert waiting


def test_an_error_of_the_proxy_costs_one_connection(yard: Yard, capsys: pytest.CaptureFixture[str]) -> None:
    class Broken:
        def ready(self, events: int) -> None:
            raise AssertionError("a bug")

    ours, theirs = socket.socketpair()
    yard.loop.add(ours.fileno(), 1, Broken())
    theirs.sendall(b"x")
    yard.loop.turn()
    assert "a bug" in capsys.readouterr().err
    with client(yard.number) as asking:
        yard.turn_until_a_client_is_served()
        assert_forwarded(yard, asking)


def test_a_client_whose_replica_ended_before_it_accepted_goes_to_the_successor(yard: Yard) -> None:
    with socket.socket() as silent, socket.socket() as first:
        silent.bind(("127.0.0.1", 0))
        silent.listen(0)
        first.connect(silent.getsockname())  # Its queue is full: nobody else gets an answer.
        yard.port.serve([(*silent.getsockname(), False)])
        asking = client(yard.number)
        while not yard.shared.budget.clients:
            yard.loop.turn()
        yard.port.serve([(yard.replica.backend.host, yard.replica.backend.port, False)])
        yard.loop.turn()
        assert yard.port.replicas.sessions()
        assert_forwarded(yard, asking)
