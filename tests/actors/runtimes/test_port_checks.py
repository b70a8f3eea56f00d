"""Checks of ports, with real sockets on loopback."""

import socket
from pathlib import Path

import pytest

from raftyard.actors.runtimes.interface import ObservedReplica, PortCheck, ReplicaKey
from raftyard.actors.runtimes.listening import (
    check_container,
    check_process,
    has_reachable_socket,
    has_socket_in,
    sockets_of,
)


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


@pytest.mark.parametrize(
    ("table", "row", "is_reachable"),
    [
        ("tcp", "0: 00000000:18EB 00000000:0000 0A", True),
        ("tcp", "0: 7F00007F:18EB 00000000:0000 0A", False),  # 127.0.0.127, in either byte order.
        ("tcp", "0: 0A00000A:9C40 0A01010A:18EB 01", False),
        ("udp", "0: 00000000:1FBD 00000000:0000 07", True),
        ("udp", "0: 00000000:9C40 00000000:0000 07", False),
    ],
)
def test_only_servers_that_others_can_reach_count_as_listening(tmp_path, table, row, is_reachable):
    (tmp_path / "net").mkdir()
    (tmp_path / "net" / table).write_text(f"sl local_address rem_address st\n{row}\n")
    assert has_reachable_socket(tmp_path) == is_reachable


@pytest.mark.parametrize(
    ("flags", "path", "is_shared"),
    [
        ("00010000", "/run/php/fpm.sock", True),
        ("00010000", "/var/run/php/my socket", True),
        ("00010000", "/run/php-private/fpm.sock", False),
        ("00010000", "@/run/php/abstract", False),
        ("00000000", "/run/php/fpm.sock", False),
        ("00010000", "", False),
    ],
)
def test_a_unix_socket_counts_if_it_listens_in_a_mounted_folder(tmp_path, flags, path, is_shared):
    (tmp_path / "net").mkdir()
    heading = "Num RefCount Protocol Flags Type St Inode Path"
    (tmp_path / "net" / "unix").write_text(f"{heading}\n00000000: 00000002 00000000 {flags} 0001 01 4711 {path}\n")
    assert has_socket_in(tmp_path, ["/data", "/run/php"]) == is_shared
