"""What the connector tells the kernel about its networks, and about replicas on other hosts."""

from collections.abc import Iterator
from contextlib import closing

import pytest
from network_hosts import Namespace, skip_without_namespaces

from raftyard.actors.programs.connector.commands import ip, run
from raftyard.actors.programs.connector.links import Links

pytestmark = pytest.mark.engines

WANTED = {
    "mode": "encrypted",
    "networks": {"shop_back": {"number": 900}},
    "hosts": {"2": {"key": "second"}, "3": {"key": "third"}},
}
ADDRESS = "172.28.5.5"


@pytest.fixture
def links() -> Iterator[Links]:
    skip_without_namespaces()
    ip("link add net900 up type bridge", "link add vx901 up master net900 type vxlan id 900 dstport 4790 proxy")
    yield Links()
    ip("link delete vx901", "link delete net900")


@pytest.mark.parametrize(("cut_off", "successor"), ["23", "32"])
@pytest.mark.parametrize("has_same_mac", [True, False], ids=["docker-20", "docker-28"])
def test_a_successor_keeps_its_fixed_address_when_the_host_that_was_cut_off_returns(
    links: Links, cut_off: str, successor: str, has_same_mac: bool
) -> None:
    macs = {host: f"02:42:ac:1c:05:0{5 if has_same_mac else host}" for host in (cut_off, successor)}

    def hear(*hosts: str) -> None:
        links.reach(WANTED, {host: [{"at": {"900": [ADDRESS, macs[host], "db"]}}] for host in hosts})

    hear(cut_off)
    hear(successor)
    for hosts in ((cut_off, successor), (successor,)):
        hear(*hosts)
        assert f"{ADDRESS} lladdr {macs[successor]} " in run("ip", "neighbour", "show", "dev", "vx901")
        assert f"{macs[successor]} dst 192.0.2.{successor} " in run("bridge", "fdb", "show", "dev", "vx901")


def test_a_network_that_takes_the_number_of_another_one_leaves_nothing_of_it() -> None:
    """A busy connector misses the moment in between. While it has a route to a subnet, Docker refuses that one."""
    skip_without_namespaces()
    with closing(Namespace()) as connector, connector.entered():
        links = Links()
        for address in ("172.28.5.253/24", "10.64.130.2/17"):
            ip("link add eth1 up type veth peer name engine", f"address add {address} dev eth1")
            links.join({"networks": {address: {"number": 1, "address": address}}})
            assert run("ip", "-4", "-brief", "address", "show", "own1").split()[2:] == [address]
            assert "master net1" in run("ip", "link", "show", "eth1")
            ip("link delete eth1")


@pytest.mark.release("other-engines")
def test_packets_to_other_hosts_do_not_leave_through_a_port_that_podman_has_just_added() -> None:
    skip_without_namespaces()

    def connect(port: int, subnet: str) -> None:
        ip(f"link add eth{port} up type veth peer name engine{port}", f"link set engine{port} up")
        ip(f"address add {subnet}.2/24 dev eth{port}", f"route prepend default via {subnet}.1 metric 100")

    with closing(Namespace()) as connector, connector.entered():
        connect(0, "10.89.0")
        connect(1, "10.128.4")
        Links().join({"networks": {}})
        connect(2, "10.128.132")
        assert " dev eth0 " in run("ip", "route", "get", "10.0.0.1")
