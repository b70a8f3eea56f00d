"""Visitors without a private address reach replicas from 192.88.99.1. Each test has a network namespace of its own, or
uses the one of `.ci/engines`."""

import socket
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, closing

import pytest
from engine_case import ask_engine, seen, wanted
from msgspec.structs import replace
from network_hosts import Namespace, skip_without_namespaces
from waiting import until

from raftyard.actors.ingress.ports.backend import Backend
from raftyard.actors.ingress.ports.proxy_interface import PublishedPort, StrangerFaults
from raftyard.actors.ingress.ports.proxy_process import ProxyProcess
from raftyard.actors.ingress.ports.stranger_source import StrangerSource
from raftyard.actors.programs.proxy.agreed import PROVIDE_STRANGER, STRANGER
from raftyard.actors.state.specs.containers import Network
from raftyard.actors.state.specs.service import HostPort

pytestmark = pytest.mark.engines
WITHIN_S = 20.0
PORT = 8080
SOURCES = {"192.168.77.2": "127.0.0.1", "fd00::2": "127.0.0.1", "198.51.100.2": STRANGER, "2001:db8::2": STRANGER}
"""For the address of each visitor, the source that a replica on loopback sees."""
REMOVE_STRANGER = PROVIDE_STRANGER.replace("replace", "delete")
KINDS = {"tcp": socket.SOCK_STREAM, "udp": socket.SOCK_DGRAM}


def run(command: str) -> None:
    subprocess.run(command.split(), check=True)


class Site:
    """A replica on loopback, and the proxies in front of it."""

    def __init__(self, protocol: str, stack: ExitStack) -> None:
        self._kind, self._stack = KINDS[protocol], stack
        self._replica = stack.enter_context(socket.socket(socket.AF_INET, self._kind))
        self._replica.bind(("127.0.0.1", 0))
        self._replica.settimeout(WITHIN_S)
        if protocol == "tcp":
            self._replica.listen()
        self.backend = Backend(host="127.0.0.1", port=self._replica.getsockname()[1])
        address = HostPort(published=PORT, protocol=protocol, mode="ingress")
        self.port = PublishedPort(cluster="0", service="web", port=address)

    def start_proxy(self, host: str = "0.0.0.0") -> ProxyProcess:
        return self._stack.enter_context(closing(ProxyProcess(None, host)))

    def serve(self) -> ProxyProcess:
        proxy = self.start_proxy()
        proxy.serve((replace(self.port, backends=(self.backend,)),), True)
        return proxy

    def send(self, visitor: str, to: str = "") -> None:
        client = self._stack.enter_context(
            socket.socket(socket.AF_INET6 if ":" in visitor else socket.AF_INET, self._kind)
        )
        client.bind((visitor, 0))
        client.connect((to or visitor, PORT))
        client.send(visitor.encode())

    def receive(self) -> tuple[str, str]:
        """Return the next visitor, and the source from which the replica has heard of it."""
        if self._kind == socket.SOCK_DGRAM:
            visitor, source = self._replica.recvfrom(100)
            return visitor.decode(), source[0]
        connection, source = self._replica.accept()
        return self._stack.enter_context(connection).recv(100).decode(), source[0]

    def find_source(self, visitor: str, to: str = "") -> str:
        self.send(visitor, to)
        return self.receive()[1]


@pytest.fixture(params=KINDS)
def site(request: pytest.FixtureRequest) -> Iterator[Site]:
    skip_without_namespaces()
    with closing(Namespace()) as network, network.entered(), ExitStack() as stack:
        run(PROVIDE_STRANGER)
        for visitor in SOURCES:
            run(f"ip address add {visitor} dev lo {'nodad' if ':' in visitor else ''}")
        yield Site(request.param, stack)


def test_only_strangers_come_from_their_address(site: Site) -> None:
    assert site.serve().maintain_source() == StrangerFaults()
    assert {visitor: site.find_source(visitor) for visitor in SOURCES} == SOURCES


@pytest.mark.parametrize("site", ["tcp"], indirect=True)
def test_a_stranger_who_has_waited_for_the_first_replica_is_no_exception(site: Site) -> None:
    proxy = site.start_proxy()
    proxy.serve((site.port,), True)
    site.send("198.51.100.2")
    until(lambda: any(counts["connections"] for counts in proxy.traffic().values()), WITHIN_S)
    proxy.serve((replace(site.port, backends=(site.backend,)),), True)
    assert site.receive() == ("198.51.100.2", STRANGER)


@pytest.mark.parametrize("is_current", [True, False], ids=["current", "previous-release"])
def test_another_host_learns_who_is_a_stranger(site: Site, is_current: bool) -> None:
    with_replica, without = site.start_proxy("127.0.0.2"), site.start_proxy("127.0.0.3")
    with_replica.admit("127.0.0.2", 0, ("other",))
    gate = with_replica.serve((replace(site.port, backends=(site.backend,)),), True).gate
    assert gate.knows_neighbours
    without.serve((replace(site.port, elsewhere=(replace(gate, knows_neighbours=is_current),)),), True)

    assert site.find_source("198.51.100.2", "127.0.0.3") == STRANGER
    # Datagrams in the previous release's format do not say whose they are.
    is_known = is_current or site.port.port.protocol == "tcp"
    assert site.find_source("192.168.77.2", "127.0.0.3") == ("127.0.0.1" if is_known else STRANGER)


@pytest.mark.parametrize("binds_anything", [0, 1])
def test_strangers_stay_out_while_the_address_is_missing(site: Site, binds_anything: int) -> None:
    run(f"sysctl -q net.ipv4.ip_nonlocal_bind={binds_anything}")
    proxy = site.serve()
    run(REMOVE_STRANGER)
    site.send("198.51.100.2")
    site.send("192.168.77.2")
    assert site.receive() == ("192.168.77.2", "127.0.0.1")
    assert STRANGER in proxy.maintain_source().unreachable
    assert not any(counts["refused"] for counts in proxy.traffic().values()), "the replica is not to blame"

    run(PROVIDE_STRANGER)
    assert site.find_source("198.51.100.2") == STRANGER
    assert proxy.maintain_source() == StrangerFaults()


def test_a_machine_that_never_had_the_address_keeps_serving_and_says_so(site: Site) -> None:
    run(REMOVE_STRANGER)
    assert "lacked the address" in site.serve().maintain_source().hidden
    assert site.find_source("198.51.100.2") == "127.0.0.1"


@pytest.mark.timeout(120)
def test_an_engine_provides_the_address_and_a_route_from_internal_networks(containers) -> None:
    url = containers.address
    subprocess.run(REMOVE_STRANGER.split(), capture_output=True, check=False)
    script = "mkdir /tmp/cgi-bin; cd /tmp; printf '#!/bin/sh\\necho; echo $REMOTE_ADDR' >cgi-bin/a; chmod +x cgi-bin/a"
    replica = wanted(
        1,
        *("sh", "-c", f"{script}; exec httpd -f -p 0.0.0.0:80"),
        kind="container",
        image="busybox:1",
        stack="vault",
        ports=(HostPort(published=PORT, target=80, mode="ingress"),),
        networks={"inner": Network(internal=True)},
    )
    id = containers.create(replica)
    source = StrangerSource([containers.stranger_routes])

    def is_seen_as_stranger() -> bool:
        address = seen(containers, id).address
        source.maintain([address])
        command = f"curl -s -m 1 --noproxy * --interface {STRANGER} {address}/cgi-bin/a"
        return subprocess.run(command.split(), capture_output=True, text=True, check=False).stdout.strip() == STRANGER

    until(is_seen_as_stranger, WITHIN_S)
    # Docker adds this rule for each of its networks if it has `userland-proxy: false`.
    rule = f"POSTROUTING -d {seen(containers, id).address} -m addrtype --src-type LOCAL -j MASQUERADE"
    run(f"iptables -t nat -I {rule}")
    is_kept = is_seen_as_stranger()
    run(f"iptables -t nat -D {rule}")
    assert is_kept

    run(REMOVE_STRANGER)
    ask_engine(url, "restart", "--time", "0", id)
    until(is_seen_as_stranger, WITHIN_S)
    assert source.maintain([]) == StrangerFaults()


@pytest.mark.parametrize("containers", ["docker"], indirect=True)
def test_the_firewall_is_read_through_the_engine(containers) -> None:
    rules = ["DOCKER-USER -s 198.51.100.0/24 -p tcp --dport 81:82 -j DROP", "INPUT -p tcp --dport 16482 -j DROP"]
    with ExitStack() as stack:
        for rule in rules:
            run(f"iptables -I {rule}")
            stack.callback(run, f"iptables -D {rule}")
        ports = tuple([(16400 + target, target, "tcp") for target in (80, 81, 82)])
        assert containers.find_guards(ports) == ("none", "docker", "both")
