"""Which addresses a host uses in networks that span all hosts, according to the log."""

from types import SimpleNamespace
from typing import Any

import pytest

from raftyard.actors.other_hosts.host_table import HostTable
from raftyard.actors.runtimes.containers.networks import network_places
from raftyard.actors.runtimes.containers.networks.connector_request import connector
from raftyard.actors.runtimes.containers.networks.network_places import NetworkPlaces
from raftyard.actors.state.nodes.hosts import HostRecord, Hosts
from raftyard.actors.state.specs.containers import Network, Subnet
from raftyard.actors.state.values.commands import RULES, ClaimAddresses
from raftyard.server import host_networks
from raftyard.server.host_networks import HostNetworks
from raftyard.server.settings import Settings


class Agreed:
    """Carries out what the host sends, once it is asked to. The other host, `b`, has no networks at first."""

    def __init__(self) -> None:
        records = [HostRecord(id=id, address=f"10.0.0.{n}:7999", key=id) for n, id in enumerate("ab", 1)]
        self.table = HostTable(records[0], Hosts(all=tuple(records), founder="a", rules=RULES))
        self.sent: list[Any] = []
        self.apis: dict[str, Any] = {}
        self.host = self.engine("", "")

    def engine(self, machine: str, address: str) -> HostNetworks:
        self.apis[machine] = SimpleNamespace(is_remote=bool(machine), publishes_at=address, responds=True)
        return HostNetworks(self, self.table, Settings(), b"secret", self.apis, machine)  # type: ignore[arg-type]

    def send(self, to: str, message: Any) -> None:
        self.sent.append(message.command)

    def commit(self) -> None:
        for command in self.sent:
            agreed = self.table.hosts.networks
            if isinstance(command, ClaimAddresses):
                self.table.hosts = self._with(agreed.claim(command))
            else:
                self.table.hosts = self._with(agreed.release(command.host, command.network, command.engine))
        self.sent = []

    def claim(self, host: str, network: str, key: str) -> None:
        command = ClaimAddresses(host=host, network=network, range="10.64.0.0/10", key=key)
        self.table.hosts = self._with(self.table.hosts.networks.claim(command))

    def _with(self, networks: Any) -> Hosts:
        return Hosts(all=self.table.hosts.all, founder="a", rules=RULES, networks=networks)


@pytest.fixture
def agreed(monkeypatch: pytest.MonkeyPatch) -> Agreed:
    monkeypatch.setattr(host_networks, "read_routes", str)
    return Agreed()


def test_a_network_has_addresses_once_the_log_says_so(agreed: Agreed) -> None:
    assert agreed.host.place_of("shop_default") is None
    agreed.commit()
    place = agreed.host.place_of("shop_default")
    assert place is not None
    assert str(place.subnet) == "10.64.0.0/17"
    assert not agreed.sent


def test_only_hosts_that_have_networks_are_expected_to_respond(agreed: Agreed) -> None:
    agreed.claim("b", "blog_default", "key of b")
    agreed.host.place_of("shop_default")
    agreed.commit()
    place = agreed.host.place_of("shop_default")
    assert place is not None
    assert [(other.address, other.port, other.key) for other in place.others.values()] == [
        ("10.0.0.2", 7999, "key of b")
    ]
    agreed.table.hosts = agreed._with(agreed.table.hosts.networks.release("b", "blog_default"))
    place = agreed.host.place_of("shop_default")
    assert place is not None
    assert place.others == {}


def test_a_network_that_returns_waits_until_its_former_addresses_are_free(agreed: Agreed) -> None:
    agreed.host.place_of("shop_default")
    agreed.commit()
    agreed.host.release("shop_default")
    assert agreed.host.place_of("shop_default") is None
    agreed.commit()
    assert agreed.host.place_of("shop_default") is None
    agreed.commit()
    assert agreed.host.place_of("shop_default") is not None


def test_an_engine_on_another_machine_has_its_own_number_and_key(agreed: Agreed) -> None:
    remote = agreed.engine("gpu", "127.0.0.9")
    for engine in (agreed.host, remote):
        engine.place_of("shop_default")
    agreed.commit()
    here, there = agreed.host.place_of("shop_default"), remote.place_of("shop_default")
    assert here is not None and there is not None
    assert (here.subnet, here.me, there.me) == (there.subnet, 1, 2)
    assert (here.others[2].address, there.others[1].address) == ("127.0.0.9", "127.0.0.1")
    assert here.others[2].key != there.others[1].key


def test_an_engine_that_is_no_longer_in_the_settings_gives_back_its_number(agreed: Agreed) -> None:
    agreed.engine("gpu", "127.0.0.9").place_of("blog_default")
    agreed.commit()
    del agreed.apis["gpu"]
    agreed.host.place_of("shop_default")
    agreed.commit()
    networks = agreed.table.hosts.networks
    assert (networks.names, [share.engine for share in networks.shares]) == (("shop_default",), [""])


WIDE_ROUTE = "Iface\neth1 0000000A 6400000A 3 0 0 0 000000FF"
"""10.0.0.0/8 via 10.0.0.100."""


def test_a_cluster_takes_a_range_without_routes_and_hosts(agreed: Agreed, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(host_networks, "read_routes", lambda: WIDE_ROUTE)
    agreed.table.routes.use("10.0.0.2:7999", "172.31.0.2")
    agreed.host.place_of("shop_default")
    assert agreed.sent[0].range == "172.24.0.0/14"


def test_a_host_that_routes_all_private_addresses_joins_a_network_unless_that_hides_a_host(
    agreed: Agreed, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(network_places, "read_routes", lambda: WIDE_ROUTE)
    agreed.claim("b", "shop", "key of b")
    agreed.host.place_of("shop")
    agreed.commit()
    places = NetworkPlaces()
    assert str(places.find("shop", Network(), {}, agreed.host)[1].subnet) == "10.64.0.0/17"
    agreed.table.routes.use("10.0.0.2:7999", "10.64.0.9")
    assert places.find("shop", Network(), {}, agreed.host) == ("shop", None)
    assert "already uses 10.64.0.9" in places.local["shop"]


@pytest.fixture
def standalone(agreed: Agreed) -> Agreed:
    agreed.table = HostTable()
    agreed.host = agreed.engine("", "")
    return agreed


def test_a_standalone_server_opens_no_port_and_does_not_divide_given_subnets(standalone: Agreed) -> None:
    assert "PortBindings" not in connector("home", None, standalone.host)["HostConfig"]
    network = Network(subnets=(Subnet(subnet="172.22.1.0/24"),), ipv4_address="172.22.1.253")
    assert NetworkPlaces(is_remote=True).find("mail", network, {}, standalone.host) == ("mail", None)


def test_a_standalone_server_avoids_the_routes_of_its_machine_and_continues_when_its_range_is_full(
    standalone: Agreed, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(host_networks, "read_routes", lambda: WIDE_ROUTE)
    for number in range(16):
        standalone.host.place_of(f"n{number}")
    standalone.commit()
    places = NetworkPlaces(is_remote=True)
    assert str(places.find("n15", Network(), {}, standalone.host)[1].subnet) == "172.31.128.0/17"
    assert places.find("n16", Network(), {}, standalone.host) == ("n16", None)
    assert "Set STACK_ADDRESSES" in places.local["n16"]
