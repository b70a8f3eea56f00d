"""The proxy answers the clients of domains in place of a replica that hangs up, also across hosts."""

import socket
from collections.abc import Iterator
from pathlib import Path
from struct import pack

import pytest
from msgspec.structs import replace
from proxy_pair import ProxyPair
from replica import WITHIN_S, Replica, published, received
from waiting import until

from raftyard.actors.programs.proxy.agreed import DOMAIN_SOURCE, SOURCES

pytestmark = pytest.mark.slow  # Each test starts a proxy.

OK = b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"


@pytest.fixture
def hosts() -> Iterator[ProxyPair]:
    pair = ProxyPair(proxy_protocol=False)
    yield pair
    pair.close()


def ask(hosts: ProxyPair, replica: Replica, request: bytes, source: str = DOMAIN_SOURCE) -> socket.socket:
    """Send a request to host a, which forwards it to the replica on b."""
    port = replace(published(replica.backend, published=hosts.port), names=((replica.backend, "web.2"),))
    hosts.serve(hosts.a, to=(hosts.b.serve((port,), True).gate,))
    client = socket.create_connection(("127.0.0.1", hosts.port), WITHIN_S, (source, 0))
    client.sendall(request)
    return client


def hang_up(replica: Replica, after: bytes = b"") -> None:
    with replica.accept() as accepted:
        assert accepted.recv(4096)
        accepted.sendall(after)


@pytest.mark.parametrize(("method", "runs"), [(b"POST", 1), (b"GET", 2), (b"HEAD", 2)])
def test_two_hosts_together_repeat_a_get_once_and_a_post_never(hosts: ProxyPair, method: bytes, runs: int) -> None:
    replica = Replica()
    with ask(hosts, replica, method + b" / HTTP/1.1\r\n\r\n") as client:
        for _ in range(runs):
            hang_up(replica)
        answer = received(client)
    assert answer.startswith(b"HTTP/1.1 502 Bad Gateway\r\nx-raftyard-replica: web.2\r\nContent-Type")
    assert answer.endswith(b"\r\n\r\n") == (method == b"HEAD")
    assert not replica.is_asked()


def test_the_proxy_leaves_it_to_haproxy_to_name_the_visitor(hosts: ProxyPair) -> None:
    replica = Replica()
    beginning = b"GET / HTTP/1.1\r\nCookie: long"
    with ask(hosts, replica, beginning), replica.accept() as accepted:
        assert accepted.recv(4096) == beginning


def test_a_later_get_of_the_same_connection_is_repeated_too(hosts: ProxyPair) -> None:
    replica = Replica()
    with ask(hosts, replica, b"GET /1 HTTP/1.1\r\n\r\n") as client:
        hang_up(replica)
        with replica.accept() as accepted:
            accepted.recv(4096)
            accepted.sendall(OK)
            assert b" 200 " in client.recv(4096)
            client.sendall(b"GET /2 HTTP/1.1\r\n\r\n")
            accepted.recv(4096)
        hang_up(replica, OK)
        assert b" 200 " in client.recv(4096)


@pytest.mark.parametrize(
    ("begun", "has_502"),
    [
        (b"HTTP/1.1 100 Continue\r\n\r\n", True),
        (b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf", False),
        (b"HTTP/1.1 101 Switching Protocols\r\n\r\n", False),
    ],
)
def test_only_an_answer_that_has_not_begun_is_replaced(hosts: ProxyPair, begun: bytes, has_502: bool) -> None:
    replica = Replica()
    with ask(hosts, replica, b"POST / HTTP/1.1\r\n\r\n") as client:
        hang_up(replica, begun)
        answer = received(client).replace(b"x-raftyard-replica: web.2\r\n", b"", 1)
    assert answer.startswith(begun + b"HTTP/1.1 502 ") if has_502 else answer == begun


@pytest.mark.parametrize("is_forwarded", [False, True])
def test_a_finished_request_frees_its_port_and_the_replica_sees_no_reset(hosts: ProxyPair, is_forwarded: bool) -> None:
    replica, request = Replica(), b"POST / HTTP/1.1\r\n\r\n"
    if is_forwarded:
        client = ask(hosts, replica, request)
    else:
        hosts.serve(hosts.a, replica)
        client = socket.create_connection(("127.0.0.1", hosts.port), WITHIN_S, (DOMAIN_SOURCE, 0))
        client.sendall(request)
    with client, replica.accept() as accepted:
        ends = [f"0100007F:{port:04X}" for _, port in (accepted.getpeername(), accepted.getsockname())]
        accepted.recv(4096)
        accepted.sendall(OK)
        assert b" 200 " in client.recv(4096)
        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, pack("ii", 1, 0))  # as HAProxy does
        client.close()
        assert accepted.recv(4096) == b""
    until(lambda: " ".join(ends) not in Path("/proc/net/tcp").read_text(), WITHIN_S)


def test_a_sticky_session_learns_the_name_of_its_replica_on_another_host(hosts: ProxyPair) -> None:
    replica = Replica()
    with ask(hosts, replica, b"GET / HTTP/1.1\r\n\r\n", f"{SOURCES}7") as client:
        hang_up(replica, OK)
        assert received(client) == b"HTTP/1.1 200 OK\r\nx-raftyard-replica: web.2\r\nContent-Length: 0\r\n\r\n"
