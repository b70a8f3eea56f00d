"""Three hosts behind a NAT keep the records of a zone, and report where DNS sends visitors. In virtual time."""

import random
from collections.abc import Iterator, Sequence
from typing import Any

import pytest
from cluster_hosts import ClusterHosts, OneHost, identity
from msgspec.structs import replace
from shop_hosts import Issuer

from raftyard.actors import requests as r
from raftyard.actors.dns.interface import Exchange
from raftyard.actors.dns.plans import RecordSet
from raftyard.actors.errors import Conflict
from raftyard.actors.ingress.domains.publisher import Websites
from raftyard.actors.ingress.domains.web_server import SimulatedWebServer
from raftyard.actors.ingress.ports.proxy_interface import SimulatedProxy
from raftyard.actors.other_hosts.host_table import HostTable
from raftyard.actors.raft.config import RAFT_BETWEEN_HOSTS
from raftyard.actors.runtimes.simulated.runtime import SimulatedEngine
from raftyard.actors.state.values.dns import DnsZone, WebHost

pytestmark = pytest.mark.release("long-tests")
SHOP = "shop.example.com"
PUBLIC = {"a": "192.0.2.1", "b": "192.0.2.2", "c": "192.0.2.3", "x": "192.0.2.99"}
INNER = {"a": "10.0.0.1", "b": "10.0.0.2", "c": "10.0.0.3"}
ADD = r.AddDnsZone(zone="example.com", provider="hetzner", settings={"TOKEN": "hunter2"})


class World:
    """What one host sees. Public addresses do not answer from inside."""

    def __init__(self, hosts: DnsHosts, name: str) -> None:
        self._hosts, self._name = hosts, name
        hosts.opened += 1

    def find_addresses(self, peer: str) -> WebHost:
        if self._name in self._hosts.only_private:
            return WebHost(addresses=(INNER[self._name],))
        return WebHost(addresses=(PUBLIC[self._name], INNER[self._name]), translated=PUBLIC[self._name])

    def probe(self, addresses: Sequence[str]) -> dict[str, int]:
        reached = [INNER[name] for name in INNER if name == self._name or not self._hosts.silent & {name, self._name}]
        return {address: 200 if address in reached else 0 for address in addresses}

    def resolve(self, names: Sequence[str]) -> dict[str, tuple[str, ...]]:
        return {name: record.addresses for name, record in self._hosts.records.items() if name in names}

    def exchange(self, zone: DnsZone, expected: Sequence[RecordSet], changes: Sequence[RecordSet]) -> Exchange:
        hosts, records = self._hosts, tuple(self._hosts.records.values())
        hosts.calls += 1
        if zone.settings["TOKEN"] != hosts.token or self._name in hosts.blocked:
            return Exchange(problem="Invalid token")
        if changes and hosts.is_read_only:
            return Exchange(records=records, problem="Forbidden")
        written = tuple(changes) if tuple(expected) == records else ()
        hosts.records |= {record.name: record for record in written}
        hosts.writes += len(written)
        return Exchange(records=tuple(hosts.records.values()), written=written)


class DnsHosts(ClusterHosts):
    step_s = 0.02

    def __init__(self, count: int = 3, only_private: str = "") -> None:
        self.records: dict[str, RecordSet] = {}
        self.silent: set[str] = set()
        self.token, self.blocked, self.is_read_only, self.only_private = "hunter2", "", False, only_private
        self.opened = self.calls = self.writes = 0
        super().__init__(count)
        self.until(lambda: len(self.voters("a")) == count)

    def start(self, name: str, table: HostTable | None = None) -> None:
        if table is not None:
            engine = SimulatedEngine(random.Random(name))
            host = self.hosts[name] = OneHost("abc".index(name), table, None, engine, SimulatedProxy())
            websites = Websites(server=SimulatedWebServer(), issuer=Issuer(), open_dns=lambda: World(self, name))
            host.settings = replace(host.settings, websites=websites, raft=RAFT_BETWEEN_HOSTS)
            table.problems = lambda: {identity(name): "away" for name, one in self.hosts.items() if one.system is None}
        super().start(name)

    def deploy(self, domain: str = SHOP) -> None:
        self.ask("a", r.ChangeService(service="web", body={"image": "web", "domains": [f"{domain}:80"]}))
        self.run(6)

    def manage(self) -> None:
        self.ask("b", ADD)
        self.deploy()
        assert self.listed() == "abc"

    def point(self, names: str, ttl_s: int = 60) -> None:
        self.records[SHOP] = RecordSet(name=SHOP, type="A", addresses=tuple(map(PUBLIC.get, names)), ttl_s=ttl_s)

    def listed(self) -> str:
        return "".join([name for name in PUBLIC if PUBLIC[name] in self.records[SHOP].addresses])

    def problems(self, name: str = "b") -> dict[str, Any]:
        found = self.ask(name, r.DescribeHealth())["problems"]
        return {one["kind"]: one["sentence"] for one in found if one["kind"].startswith("dns-")}


@pytest.fixture
def hosts() -> Iterator[DnsHosts]:
    with DnsHosts() as made:
        yield made


@pytest.mark.parametrize(("lost", "rest"), [("a", "bc"), ("c", "ab")])
def test_a_host_that_is_cut_off_is_withdrawn_and_returns(hosts: DnsHosts, lost: str, rest: str) -> None:
    hosts.manage()
    assert hosts.leader("a") == "node_0"
    hosts.silent = {lost}
    with hosts.cut_off(lost):
        hosts.until(lambda: hosts.listed() == rest, 15)
        hosts.run(10)
    hosts.silent = set()
    hosts.run(55)

    assert hosts.listed() == rest
    hosts.until(lambda: hosts.listed() == "abc", 10)
    assert hosts.writes == 3 and hosts.calls < 20 and not hosts.problems()


def test_a_leader_without_its_public_network_withdraws_itself(hosts: DnsHosts) -> None:
    hosts.manage()
    hosts.silent = {"a"}
    hosts.until(lambda: hosts.listed() == "bc", 15)
    assert list(hosts.problems()) == ["dns-withdrawn"]


def test_restarts_change_nothing_and_a_late_change_of_a_former_leader_is_corrected(hosts: DnsHosts) -> None:
    hosts.manage()
    for name in "cba":
        hosts.kill(name)
        hosts.run(15)
        assert not hosts.problems("c" if name == "b" else "b")
        hosts.start(name)
        hosts.run(4)
    assert hosts.writes == 1

    hosts.point("a")
    hosts.until(lambda: hosts.listed() == "abc", 20)


def test_a_preview_changes_nothing_and_credentials_must_be_able_to_write(hosts: DnsHosts) -> None:
    hosts.point("a", ttl_s=3_600)
    hosts.deploy()
    [planned] = hosts.ask("b", replace(ADD, dry_run=True))["results"]
    hosts.is_read_only = True
    with pytest.raises(Conflict, match="Forbidden"):
        hosts.ask("b", ADD)
    assert (len(planned["wanted"]), hosts.writes, hosts.ask("b", r.DescribeDns())["zones"]) == (3, 0, [])

    hosts.is_read_only = False
    hosts.manage()
    assert list(hosts.problems()) == ["dns-long-ttl"]
    assert "hunter2" not in f"{hosts.ask('c', r.DescribeDns())} {hosts.system('c').peek('cluster/0').view}"


def test_a_failing_provider_is_reported_before_it_is_needed(hosts: DnsHosts) -> None:
    hosts.blocked = "c"
    hosts.manage()
    hosts.run(4)
    assert hosts.problems()["dns-provider"].endswith("cannot be updated from c: Invalid token.")
    hosts.blocked, hosts.token = "", "new"
    hosts.run(35)
    assert hosts.problems() == {"dns-provider": "The DNS records of example.com cannot be updated: Invalid token."}

    hosts.ask("c", replace(ADD, settings={"TOKEN": "new"}))
    hosts.run(4)
    assert not hosts.problems()


def test_a_record_that_the_user_has_just_changed_is_not_overwritten(hosts: DnsHosts) -> None:
    hosts.manage()
    hosts.point("cx")
    hosts.silent = {"c"}
    hosts.run(18)
    assert hosts.listed() == "cx" and list(hosts.problems()) == ["dns-mixed"]


def test_a_former_domain_loses_a_removed_host_until_its_zone_is_removed(hosts: DnsHosts) -> None:
    hosts.manage()
    hosts.deploy("example.org")
    hosts.ask("a", r.RemoveHost(host=identity("c")))
    hosts.until(lambda: hosts.listed() == "ab")

    hosts.ask("a", r.RemoveDnsZone(zone="example.com"))
    hosts.silent, calls = {"b"}, hosts.calls
    hosts.run(35)
    assert (hosts.listed(), hosts.calls) == ("ab", calls)


@pytest.mark.parametrize(
    ("listed", "before", "after"), [("a", ["dns-one-host"], True), ("abc", [], True), ("x", [], False)]
)
def test_plain_records_are_checked(hosts: DnsHosts, listed: str, before: list[str], after: bool) -> None:
    hosts.point(listed)
    hosts.deploy()
    assert list(hosts.problems()) == before

    hosts.kill("a")
    hosts.silent = {"a"}
    hosts.run(10)
    assert ("dns-dead-host" in hosts.problems()) == after
    hosts.point("bc")
    hosts.run(35)
    assert not hosts.problems() and not hosts.calls


def test_a_host_without_a_public_address_is_left_out() -> None:
    with DnsHosts(only_private="c") as hosts:
        hosts.ask("a", ADD)
        hosts.deploy()
        assert hosts.listed() == "ab" and "leave out node_2" in hosts.problems()["dns-no-address"]


def test_a_single_host_does_nothing_until_a_zone_is_added() -> None:
    with DnsHosts(1, only_private="a") as hosts:
        hosts.deploy()
        assert not hosts.problems("a") and not hosts.opened
        with pytest.raises(Conflict, match="no host serves domains at a public address"):
            hosts.ask("a", ADD)

        hosts.ask("a", replace(ADD, is_private=True))
        assert hosts.until(lambda: hosts.records)[SHOP].addresses == (INNER["a"],)


def test_a_drain_is_done_a_ttl_after_the_withdrawal_even_if_nobody_has_asked(hosts: DnsHosts) -> None:
    def waiting(host: str) -> list[str]:
        return [reason["kind"] for reason in hosts.ask(host, r.DescribeDrains())["nodes"][0]["waiting"]]

    hosts.manage()
    hosts.ask("a", r.UpdateNodeRequest(node="node_2", body={"availability": "drain"}))
    hosts.run(1)
    assert waiting("a") == ["dns-records"]
    hosts.silent = {"c"}  # Its health URL fails.
    hosts.until(lambda: hosts.listed() == "ab", 15)
    hosts.run(55)
    assert waiting("a") == ["dns-ttl"]
    hosts.run(18)
    assert waiting("a") == waiting("b") == []
