"""Checks of ports, with real sockets on loopback."""

import socket
from pathlib import Path

import pytest

from raftyard.actors.runtimes.interface import ObservedReplica, PortCheck, ReplicaKey
from raftyard.actors.runtimes.listening import check_container, check_process, sockets_of


def replica(port, address="127.0.0.1"):
    key = ReplicaKey("home", "0", 1)
    return ObservedReplica(
        id="a", key=key, kind="process", state="running", digest="", address=address, ports=((80, port),)
    )


@pytest.mark.skipif(not Path("/proc/self/net/tcp").exists(), reason="only Linux lists sockets")
def test_a_program_that_listens_notices_nothing_of_the_check():
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.setblocking(False)
        assert server.getsockname() in sockets_of(Path("/proc/self"))
        assert check_process(replica(server.getsockname()[1]), (80,)) == PortCheck()
        with pytest.raises(BlockingIOError):
            server.accept()


def test_a_closed_port_is_reported_with_the_sockets_of_the_container():
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        sockets = (("127.0.0.1", 80),)
        found = check_container(replica(bound.getsockname()[1]), (80,), sockets, is_own_network=True)
    assert found == PortCheck(closed=(80,), sockets=sockets)


@pytest.mark.slow
def test_without_a_list_of_sockets_a_connection_is_opened_and_nothing_is_sent():
    with socket.create_server(("127.0.0.1", 0)) as server:
        assert check_container(replica(server.getsockname()[1]), (80,), (), is_own_network=True) == PortCheck()
        with server.accept()[0] as accepted:
            assert accepted.recv(1) == b""
