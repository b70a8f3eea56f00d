"""Two proxies on loopback, as those of two hosts: clients of one reach the replicas of the other."""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest
from msgspec.structs import replace
from proxy_pair import ProxyPair, datagram_socket
from replica import Replica, client, published, received

from raftyard.actors.ingress.ports.proxy_process import ProxyProcess
from raftyard.actors.messages import Gate

pytestmark = pytest.mark.slow


def gate(host: Replica) -> Gate:
    """As if it were another host."""
    return Gate(host=host.backend.host, port=host.backend.port, key="")


@pytest.fixture
def hosts() -> Iterator[ProxyPair]:
    made = ProxyPair()
    yield made
    made.close()


def test_a_host_without_replicas_forwards_clients_with_their_address(hosts: ProxyPair) -> None:
    replica = Replica()
    hosts.serve(hosts.a, to=(hosts.serve(hosts.b, replica),))
    with client(hosts.port) as asking, replica.accept() as accepted:
        line = f"PROXY TCP4 127.0.0.1 127.0.0.1 {asking.getsockname()[1]} {hosts.port}\r\n".encode()
        asking.sendall(b"question")
        assert accepted.recv(len(line), 256) == line  # MSG_WAITALL
        assert accepted.recv(100) == b"question"
        accepted.sendall(b"answer")
        accepted.close()
        assert received(asking) == b"answer"


def test_a_forwarded_client_is_refused_instead_of_forwarded_again(hosts: ProxyPair) -> None:
    """Host `b` has no replica any more, which `a` does not know yet. `a` then tries the next host, but `b` does not."""
    replica, after_b, beyond_b = Replica(), Replica(), Replica()
    gate_b = hosts.serve(hosts.b, to=(gate(beyond_b),))
    hosts.serve(hosts.a, to=(gate(after_b), gate_b))
    with client(hosts.port):
        after_b.accept().close()
        hosts.serve(hosts.b, replica)
        with replica.accept() as accepted:
            assert accepted.recv(5) == b"PROXY"
    assert not beyond_b.is_asked()


def test_only_hosts_that_are_still_admitted_can_forward_clients(hosts: ProxyPair) -> None:
    replica = Replica()
    before = hosts.serve(hosts.b, replica)
    hosts.b.admit("127.0.0.2", 0, ("c",))
    after = hosts.serve(hosts.b, replica)
    assert (after.host, after.port) == (before.host, before.port)
    with client(before.port, before.host) as stranger:
        assert len(stranger.recv(100)) == 16
        stranger.sendall(f"{after.key} {hosts.port}:0/web/:80/tcp PROXY UNKNOWN\r\n".encode())
        with suppress(ConnectionResetError):
            received(stranger)
    assert not replica.is_asked(), "even the right key is refused without TLS"
    hosts.serve(hosts.a, to=(before,))
    with client(hosts.port) as asking:
        asking.sendall(b"question")
        hosts.serve(hosts.a, to=(after,))
        with replica.accept() as accepted:
            assert accepted.recv(5) == b"PROXY"


def test_the_key_of_a_host_and_its_notes_outlast_a_restart_of_its_server(tmp_path: Path) -> None:
    def gate_after_a_start(notes: str | None, *admitted: str) -> Gate | None:
        proxy = ProxyProcess(tmp_path)
        assert proxy.recall() == notes
        proxy.admit("127.0.0.1", 0, admitted)
        found = proxy.serve((published(),), True, "notes").gate
        proxy.close()
        return found

    try:
        first = gate_after_a_start(None, "b", "c")
        assert gate_after_a_start("notes", "b", "c") == first
        assert gate_after_a_start("notes", "b") != first, "a host was removed meanwhile"
    finally:
        ProxyProcess(tmp_path).end()


def test_a_host_without_replicas_forwards_datagrams_and_each_client_gets_its_answers(hosts: ProxyPair) -> None:
    hosts.a.routes, hosts.b.routes = {"127.0.0.2": "127.0.0.3"}, {"127.0.0.2": "0.0.0.0"}  # As in different networks.
    replica, clients = datagram_socket(), [datagram_socket() for _ in range(2)]
    hosts.serve_datagrams(hosts.a, to=(hosts.serve_datagrams(hosts.b, replica),))
    for number, asking in enumerate(clients):
        asking.sendto(b"%d" % number, ("127.0.0.1", hosts.port))
    asked = dict(replica.recvfrom(100) for _ in clients)
    for question, session in asked.items():
        replica.sendto(b"answer to " + question, session)
    assert [asking.recv(100) for asking in clients] == [b"answer to 0", b"answer to 1"]


def test_only_hosts_that_are_still_admitted_can_forward_datagrams(hosts: ProxyPair) -> None:
    replica, asking = datagram_socket(), datagram_socket()
    before = hosts.serve_datagrams(hosts.b, replica)
    hosts.b.admit("127.0.0.2", 0, ("c",))
    after = hosts.serve_datagrams(hosts.b, replica)
    for gate, said in ((before, b"removed host"), (after, b"admitted host")):
        hosts.serve_datagrams(hosts.a, to=(gate,))
        asking.sendto(said, ("127.0.0.1", hosts.port))
    asking.sendto(b"not signed", (after.host, after.port))
    assert replica.recv(100) == b"admitted host"
    replica.setblocking(False)
    with pytest.raises(BlockingIOError):
        replica.recv(100)


@pytest.mark.parametrize("holder_on_a", ["web", "app"])
@pytest.mark.parametrize("holder_on_b", ["web", "app"])
def test_clients_are_served_whichever_host_hands_a_port_over_first(
    hosts: ProxyPair, holder_on_a: str, holder_on_b: str
) -> None:
    replicas = {"web": Replica(), "app": Replica()}
    own = [replace(published(one.backend, published=hosts.port), service=name) for name, one in replicas.items()]
    on_b = hosts.b.serve(tuple([replace(port, is_withheld=port.service != holder_on_b) for port in own]), True)
    remote = [replace(port, backends=(), elsewhere=(on_b.gate,)) for port in own]
    on_a = hosts.a.serve(tuple([replace(port, is_withheld=port.service != holder_on_a) for port in remote]), True)
    assert {(port.number, port.problem) for port in (*on_a.ports, *on_b.ports)} == {(hosts.port, "")}
    with client(hosts.port) as asking, replicas[holder_on_a].accept() as accepted:
        asking.sendall(b"question")
        assert accepted.recv(100) == b"question"
