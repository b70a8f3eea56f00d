"""The proxy's own loop, turned by hand: what happens at its limits."""

import select
import socket
from collections.abc import Iterator

import pytest
from replica import Replica, client

from raftyard.actors.programs.proxy.budget import Budget
from raftyard.actors.programs.proxy.connections import Shared
from raftyard.actors.programs.proxy.listeners import StreamPort, open_sockets
from raftyard.actors.programs.proxy.loop import Loop


class LimitedProxy:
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


def assert_forwarded(limited: LimitedProxy, asking: socket.socket) -> None:
    asking.sendall(b"hello")
    with limited.replica.accept() as accepted:
        while not select.select([accepted], [], [], 0)[0]:
            limited.loop.turn()
        assert accepted.recv(100) == b"hello"


@pytest.fixture
def limited() -> Iterator[LimitedProxy]:
    made = LimitedProxy()
    yield made
    made.port.close()


@pytest.mark.slow
def test_clients_beyond_the_limit_wait_until_others_have_left(
    limited: LimitedProxy, capsys: pytest.CaptureFixture[str]
) -> None:
    first, second = client(limited.number), client(limited.number)
    limited.turn_until_a_client_is_served()
    first.sendall(b"first")
    limited.loop.turn()
    limited.loop.turn()
    assert limited.replica.accept().recv(100) == b"first"
    assert limited.shared.budget.clients == 1
    assert "new connections wait connections=1 limit=1" in capsys.readouterr().err
    first.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")
    first.close()
    while limited.port.replicas.sessions():
        limited.loop.turn()
    limited.turn_until_a_client_is_served()
    second.sendall(b"second")
    limited.loop.turn()
    assert limited.replica.accept().recv(100) == b"second"


def test_a_client_that_waits_does_not_wake_the_loop(limited: LimitedProxy) -> None:
    waiting = client(limited.number), client(limited.number)
    limited.turn_until_a_client_is_served()
    polled: list[float | None] = []
    poll = limited.loop._poller.poll

    class Watched:
        def poll(self, wait_s: float | None) -> list[tuple[int, int]]:
            polled.append(wait_s)
            found: list[tuple[int, int]] = poll(wait_s)
            return found

    limited.loop._poller = Watched()
    limited.loop.turn()
    # Nothing but the next look after a tenth of a second.
    assert polled[0]
    assert waiting


def test_an_error_of_the_proxy_costs_one_connection(limited: LimitedProxy, capsys: pytest.CaptureFixture[str]) -> None:
    class Broken:
        def ready(self, events: int) -> None:
            raise AssertionError("a bug")

    ours, theirs = socket.socketpair()
    limited.loop.add(ours.fileno(), 1, Broken())
    theirs.sendall(b"x")
    limited.loop.turn()
    assert "a bug" in capsys.readouterr().err
    with client(limited.number) as asking:
        limited.turn_until_a_client_is_served()
        assert_forwarded(limited, asking)


def test_a_client_whose_replica_ended_before_it_accepted_goes_to_the_successor(limited: LimitedProxy) -> None:
    with socket.socket() as silent, socket.socket() as first:
        silent.bind(("127.0.0.1", 0))
        silent.listen(0)
        first.connect(silent.getsockname())  # Its queue is full: nobody else gets an answer.
        limited.port.serve([(*silent.getsockname(), False)])
        asking = client(limited.number)
        while not limited.shared.budget.clients:
            limited.loop.turn()
        limited.port.serve([(limited.replica.backend.host, limited.replica.backend.port, False)])
        limited.loop.turn()
        assert limited.port.replicas.sessions()
        assert_forwarded(limited, asking)
