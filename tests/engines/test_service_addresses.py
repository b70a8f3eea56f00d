"""What the kernel does with packets to the address of a service, on three hosts without engines or servers."""

import select
import socket
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest
from connector_hosts import PORT, ConnectorHost, ReplicaNamespace, ip, three_hosts
from network_hosts import skip_without_namespaces
from waiting import until

from raftyard.actors.programs.connector.links import own_mac

pytestmark = pytest.mark.engines


@pytest.fixture
def hosts(tmp_path: Path) -> Iterator[list[ConnectorHost]]:
    skip_without_namespaces()
    with ExitStack() as stack:
        yield three_hosts(tmp_path, stack)


def address_of(name: str, client: ReplicaNamespace) -> str:
    [address] = until(lambda: client.resolve(name))
    return str(address)


def connect(
    client: ReplicaNamespace, address: str, *servers: ReplicaNamespace
) -> tuple[ReplicaNamespace, socket.socket, socket.socket]:
    """The replica that accepts a connection, and both ends of it."""
    near = client.socket()
    near.connect((address, PORT))
    [ready], _, _ = select.select([one.listener for one in servers], [], [], 30)
    far = ready.accept()[0]
    far.settimeout(30)
    return next(one for one in servers if one.listener is ready), near, far


def who_accepts(client: ReplicaNamespace, address: str, *servers: ReplicaNamespace) -> ReplicaNamespace:
    server, near, far = connect(client, address, *servers)
    near.close()
    far.close()
    return server


def who_receives(sender: socket.socket, address: str, *servers: ReplicaNamespace) -> ReplicaNamespace | None:
    """The replica that gets a datagram, whose answer comes from the same address."""
    sender.sendto(bytes(3000), (address, PORT))
    for ready in select.select([one.datagrams for one in servers], [], [], 0.3)[0]:
        ready.sendto(*ready.recvfrom(4096))
        assert sender.recvfrom(4096) == (bytes(3000), (address, PORT))
        return next(one for one in servers if one.datagrams is ready)
    return None


def test_one_address_leads_to_healthy_replicas_and_prefers_local_ones(hosts: list[ConnectorHost]) -> None:
    here, there, third = hosts
    client, far = here.start("front"), [there.start("web"), third.start("web")]
    address = address_of("web", client)
    assert address == address_of("web", third.start("front")) != address_of("front", far[0])
    until(lambda: {who_accepts(client, address, *far) for _ in range(2)} == {*far})

    near = here.start("web")
    until(lambda: {who_accepts(client, address, near, *far) for _ in range(3)} == {near})
    until(lambda: client.resolve("tasks.web") == sorted(one.address for one in (near, *far)))
    _, open_end, accepted = connect(client, address, near)
    with open_end, accepted, client.socket(socket.SOCK_DGRAM) as sender:
        assert who_receives(sender, address, near, *far) is near
        here.replicas[near]["healthy"] = False
        here.tell()
        sender.settimeout(0.5)

        def is_answered_from_afar() -> bool:
            try:
                return who_receives(sender, address, near, *far) in far
            except TimeoutError:  # An answer is lost if its flow moves at that moment.
                return False

        until(is_answered_from_afar)
        assert who_accepts(client, address, near, *far) in far
        accepted.sendall(b"the last answer")
        assert open_end.recv(99) == b"the last answer"
    assert address_of("web", client) == address


def test_replicas_that_stop_answering_are_avoided_and_their_waiting_clients_reset(hosts: list[ConnectorHost]) -> None:
    here, there, third = hosts
    client, near, far = here.start("front"), here.start("web"), [there.start("web"), third.start("web")]
    address = address_of("web", client)
    until(lambda: len(client.resolve("tasks.web")) == 3)
    _, waiting, accepted = connect(client, address, near)
    with waiting, accepted:
        ip(near, "link set eth0 down")
        ip(there, "link set lan down")
        assert [who_accepts(client, address, *far) for _ in range(3)] == [far[1]] * 3
        with pytest.raises(ConnectionResetError):
            waiting.recv(1)


def test_clients_wait_for_the_successor_of_the_only_replica_but_not_forever(hosts: list[ConnectorHost]) -> None:
    here, there, third = hosts
    client, old = here.start("front"), there.start("db")
    address = address_of("db", client)
    _, waiting, accepted = connect(client, address, old)
    with waiting, accepted, client.socket() as early:
        there.replicas.clear()
        there.tell()
        with pytest.raises(ConnectionResetError):
            waiting.recv(1)
        early.setblocking(False)
        early.connect_ex((address, PORT))
        new = third.start("db")
        new.listener.accept()[0].close()
    third.replicas.clear()
    third.tell()
    until(lambda: not client.resolve("tasks.db"))
    with client.socket() as late, pytest.raises(ConnectionRefusedError):
        late.connect((address, PORT))


def test_a_waiting_client_that_misses_the_first_attempt_is_reset_by_the_next(hosts: list[ConnectorHost]) -> None:
    here, there, _ = hosts
    client, old = here.start("front"), there.start("db")
    _, waiting, accepted = connect(client, address_of("db", client), old)
    with waiting, accepted:
        drop = "tcp sequence 0 numgen inc mod 100 0 drop"
        client.run("nft", f"table ip once {{ chain in {{ type filter hook input priority 0; {drop}; }}; }}")
        there.replicas.clear()
        there.tell()
        with pytest.raises(ConnectionResetError):
            waiting.recv(1)


def wait_for_report(host: ConnectorHost, client: ReplicaNamespace, name: str) -> ReplicaNamespace:
    """Return a new replica of this name once the client's connector knows it, and so all other changes on its host."""
    new = host.start(name)
    address_of(name, client)
    return new


def connect_once(client: ReplicaNamespace, address: str) -> socket.socket:
    """A connection whose SYN is not repeated."""
    early = client.socket()
    early.setblocking(False)
    early.connect_ex((address, PORT))
    drop = f"tcp sport {early.getsockname()[1]} tcp flags == syn drop"
    client.run("nft", f"table ip once {{ chain out {{ type filter hook output priority 0; {drop}; }}; }}")
    early.settimeout(30)
    return early


def test_clients_follow_the_primary_when_its_host_is_cut_off_and_when_it_is_handed_over(
    hosts: list[ConnectorHost],
) -> None:
    here, there, third = hosts
    client = here.start("front")
    near, first, second = members = here.start("db", rank=""), there.start("db", rank="1"), third.start("db", rank="")
    until(lambda: client.resolve("tasks.db") == [first.address])
    address = address_of("db", client)
    with ExitStack() as stack:
        ends = [stack.enter_context(end) for _ in range(3) for end in connect(client, address, first)[1:]]
        waiting, sending, finished = ends[::2]
        finished.shutdown(socket.SHUT_WR)
        there.replicas[first]["silent"] = True
        wait_for_report(there, client, "paused")
        ends[1].sendall(b"late")
        assert waiting.recv(9) == b"late"

        ip(there, "link set lan down")
        sending.sendall(b"commit")
        early = stack.enter_context(connect_once(client, address))
        third.set_rank(second, "2")
        for one in (waiting, sending, finished):
            with pytest.raises(ConnectionResetError):
                one.recv(1)
        stack.enter_context(second.listener.accept()[0]).sendall(b"second")
        assert early.recv(9) == b"second"

        ip(there, "link set lan up")
        del there.replicas[first]["silent"]
        behind = wait_for_report(there, client, "behind")
        until(lambda: behind.resolve("tasks.db") == [second.address])
        assert [who_accepts(one, address, *members) for one in (client, behind)] == [second, second]
        assert who_accepts(second, first.address, *members) is first

        there.set_rank(first, "")
        wait_for_report(there, client, "sealed")
        third.set_rank(second, "")
        with pytest.raises(ConnectionResetError):
            early.recv(1)
        early = stack.enter_context(connect_once(client, address))
        here.set_rank(near, "3")
        stack.enter_context(near.listener.accept()[0]).sendall(b"third")
        assert early.recv(9) == b"third"


def test_the_connector_forwards_nothing_from_one_network_to_another(hosts: list[ConnectorHost]) -> None:
    here = hosts[0]
    client, db, stranger = here.start("front"), here.start("db"), here.start("blog", network=1)
    address, connector = address_of("db", client), here.places[1].connector
    address_of("blog", stranger)  # Its network is served, too.
    ip(db, f"route add default via {here.places[0].connector}")  # It would drop packets that it cannot answer.
    ip(stranger, f"route add default via {connector}")
    ip(stranger, f"neighbour replace {connector} lladdr {own_mac(connector)} dev eth0")
    with stranger.socket(socket.SOCK_DGRAM) as outside, client.socket(socket.SOCK_DGRAM) as inside:
        for target in (address, db.address):
            outside.sendto(b"from another network", (target, PORT))
        assert who_receives(inside, address, db) is db


def test_connections_continue_when_the_connectors_at_both_ends_are_replaced(hosts: list[ConnectorHost]) -> None:
    here, there, _ = hosts
    client, servers = here.start("front"), {"cache": here.start("cache"), "db": there.start("db")}
    with ExitStack() as stack:
        ends = [connect(client, address_of(name, client), server)[1:] for name, server in servers.items()]
        pairs = [[stack.enter_context(one) for one in pair] for pair in ends]
        for host, step in ((here, 1), (there, 1), (here, -1)):  # Either end may be the first to send.
            host.replace_connector()
            for first, second in (pair[::step] for pair in pairs):
                for sender, receiver in ((first, second), (second, first)):
                    sender.sendall(bytes(50_000))
                    with receiver.makefile("rb") as received:
                        assert received.read(50_000) == bytes(50_000)
        assert who_accepts(client, address_of("db", client), servers["db"])


def test_a_connector_restores_its_rules_after_they_were_flushed(hosts: list[ConnectorHost]) -> None:
    here = hosts[0]
    client, server = here.start("front"), here.start("web")
    address = address_of("web", client)
    until(lambda: here.read_rules().count("dnat to") == 2)
    here.connector.run("nft", "flush ruleset")
    until(lambda: "dnat to" in here.read_rules())
    assert who_accepts(client, address, server)


def test_clients_avoid_the_replicas_of_a_host_that_cannot_reach_their_database(hosts: list[ConnectorHost]) -> None:
    here, there, third = hosts
    client, near, far = here.start("front"), here.start("web"), third.start("web")
    there.start("db"), third.start("front")
    address = address_of("web", client)
    until(lambda: client.resolve("db") and len(client.resolve("tasks.web")) == 2)
    assert who_accepts(client, address, near, far) is near
    # Only one direction fails, and this host still hears the other one.
    there.run("nft", "table ip cut { chain in { type filter hook input priority 0; ip saddr 10.0.0.1 drop; }; }")
    until(lambda: here.report()["cut_off"] == ["0"])
    assert who_accepts(client, address, near, far) is far
    assert not there.report()["cut_off"], "the third host has all that it needs"
    there.run("nft", "delete table ip cut")
    until(lambda: who_accepts(client, address, near, far) is near)
