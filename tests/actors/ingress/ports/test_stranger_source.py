"""Who counts as a stranger, and which replicas are reached from the address for strangers."""

from dataclasses import dataclass

import pytest

from raftyard.actors.ingress.ports import stranger_source
from raftyard.actors.ingress.ports.stranger_source import StrangerSource
from raftyard.actors.programs.proxy.strangers import is_private
from raftyard.actors.runtimes.containers.networks.stranger_routes import needs_route

HEADING = "Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT\n"
OWN_NETWORK = "eth0 000012AC 00000000 0001 0 0 0 0000FFFF 0 0 0\n"
DEFAULT = "eth0 00000000 010012AC 0003 0 0 0 00000000 0 0 0\n"
OTHER_DEFAULT = "eth1 00000000 010013AC 0003 0 0 0 00000000 0 0 0\n"
ADDED = "eth0 016358C0 010012AC 0007 0 0 0 FFFFFFFF 0 0 0\n"


@dataclass
class Engine:
    is_local: bool = False
    is_remote: bool = False
    publishes_at: str = ""
    fault: str = ""
    is_asked: bool = False

    def provide(self, *, has_address):
        self.is_asked = True


@pytest.fixture(autouse=True)
def _lack_address(monkeypatch):
    monkeypatch.setattr(stranger_source, "has_stranger_address", lambda: False)


def test_only_loopback_link_local_and_private_addresses_are_neighbours():
    private = (
        "127.82.90.1 10.1.2.3 172.16.0.1 172.31.255.1 192.168.0.9 169.254.1.1 ::1 fc00::1 fd7a:115c::1 fe80::1%eth0"
    )
    public = "100.64.0.1 101.1.1.1 172.15.0.1 172.32.0.1 172.160.0.1 192.88.99.1 2001:db8::1 ::10 fd::1 fe8::1 fec0::1"
    assert [address for address in (*private.split(), *public.split(), "") if is_private(address)] == private.split()


def test_with_a_local_engine_strangers_wait_for_the_address():
    engine = Engine(is_local=True)
    source = StrangerSource([engine])
    faults = source.maintain(["172.18.0.2"])
    assert source.is_used_for("172.18.0.2") and engine.is_asked
    assert "lacks the address" in faults.unreachable and not faults.hidden


@pytest.mark.parametrize(
    ("engines", "host", "words"),
    [
        ([Engine(is_local=True), Engine(is_remote=True, publishes_at="10.0.0.7")], "10.0.0.7", "remote engine"),
        ([Engine(publishes_at="127.0.0.1")], "127.0.0.1", "rootless engine"),
        ([Engine(is_local=True)], "::1", "IPv6"),
    ],
)
def test_replicas_that_cannot_have_the_address_keep_their_source(engines, host, words):
    source = StrangerSource(engines)
    faults = source.maintain([host])
    assert not source.is_used_for(host) and not faults.unreachable
    assert words in faults.hidden


@pytest.mark.parametrize(
    ("routes", "is_needed"),
    [
        (HEADING + DEFAULT + OWN_NETWORK, False),
        (HEADING + OWN_NETWORK, True),
        (HEADING + OTHER_DEFAULT + OWN_NETWORK, True),
        (HEADING + DEFAULT + OTHER_DEFAULT, True),
        (HEADING + OTHER_DEFAULT + ADDED, False),
        (HEADING, False),
        ("", True),
    ],
)
def test_a_container_needs_a_route_unless_its_answers_go_to_the_proxys_gateway(routes, is_needed):
    assert needs_route(routes, "172.18.0.1") == is_needed
