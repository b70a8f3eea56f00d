"""Networks that span all hosts: their addresses, and the names in them. `tests/engines` has real ones."""

import socket
import struct
from collections.abc import Iterator
from contextlib import contextmanager
from ipaddress import IPv4Network
from pathlib import Path
from threading import Thread
from typing import Any

import msgspec
import pytest
from name_queries import THERE, names_with, query, replica, response
from waiting import until
from wanted_replicas import wanted

from raftyard.actors.programs.connector import names as connector_names
from raftyard.actors.programs.connector.dns import DnsServer, answer_locally, forward
from raftyard.actors.programs.connector.names import Names, engine_resolvers
from raftyard.actors.programs.connector.replicas import with_rank
from raftyard.actors.programs.connector.resolvers import Resolvers
from raftyard.actors.runtimes.containers.endpoints import endpoints, networks_of
from raftyard.actors.runtimes.containers.networks.connector_container import (
    ConnectorContainer,
    ConnectorReport,
)
from raftyard.actors.runtimes.containers.networks.local_replicas import MEMBER, NAMES, ReplicaNames
from raftyard.actors.runtimes.containers.networks.network_places import NetworkPlaces
from raftyard.actors.runtimes.containers.networks.podman_networks import RANGE
from raftyard.actors.runtimes.containers.networks.shared_addresses import (
    Mode,
    NetworkPlace,
    OtherHost,
    overlapping,
)
from raftyard.actors.runtimes.containers.networks.spanning_networks import SpanningNetworks
from raftyard.actors.runtimes.containers.request_body import labels_of
from raftyard.actors.runtimes.interface import EngineConflict, Routing
from raftyard.actors.state.specs.containers import Network, Subnet


class ThreeHosts:
    """What they have agreed on."""

    mode: Mode = "encrypted"
    port = 7999
    private_key = ""

    def __init__(self) -> None:
        self.others: dict[int, OtherHost] = {}

    def is_ready(self) -> bool:
        return True

    @property
    def is_standalone(self) -> bool:
        return False

    def has_others(self) -> bool:
        return True

    def needs_ipv6(self) -> bool:
        return False

    def find_host_in(self, subnet: IPv4Network) -> str:
        return ""

    def has_room_for(self, network: str) -> bool:
        return True

    def path_mtu(self) -> int:
        return 1500

    def place_of(self, network: str) -> NetworkPlace | None:
        return NetworkPlace(range="10.64.0.0/10", network=1, me=1, others=self.others)

    def known(self) -> tuple[str, ...]:
        return ()

    def release(self, network: str) -> None:
        raise AssertionError(network)


HERE = [
    replica(n0=("10.64.3.0", "web", "shop_web"), n1=("10.64.131.0", "web")),
    replica(n2=("10.65.3.0", "web")),
    replica(n0=("10.64.3.1", "Cache")),
]


def ask(client: str, name: str, kind: int = 1, names: Names | None = None, elsewhere: str = "") -> Any:
    """The addresses, or the DNS servers that were asked instead. They answer with the address `elsewhere`."""
    question, asked = query(name, kind), []

    def ask_server(told: bytes, server: str) -> bytes:
        asked.append(server)
        return response(told, elsewhere or "93.184.216.34")

    names = names or names_with(HERE, THERE)
    found = answer_locally(question, client, names)
    told = found if isinstance(found, bytes) else forward(question, found, names, ask_server)
    id, flags, _, count = struct.unpack_from(">4H", told)
    assert (id, flags & 0x8000) == (7, 0x8000)
    if asked and not flags & 0xF:
        return tuple(asked)
    records = told[len(question) :]
    return sorted(socket.inet_ntoa(records[16 * n + 12 : 16 * n + 16]) for n in range(count))


def test_parts_of_hosts_and_networks_do_not_overlap() -> None:
    places = [
        NetworkPlace(range="10.64.0.0/10", network=network, me=me) for network in (0, 1, 127) for me in (1, 2, 62)
    ]
    pools = [place.ipam()["Config"][0]["IPRange"] for place in places]
    assert len(set(pools)) == len(places) == len({place.connector for place in places})
    assert pools[0] == "10.64.3.0/24"
    assert str(places[0].subnet) == "10.64.0.0/17"
    assert str(places[-1].subnet) == "10.127.128.0/17"


def test_hosts_share_a_given_subnet_except_for_its_first_and_last_addresses() -> None:
    places = [NetworkPlace(range="10.64.0.0/10", network=0, me=me, given="172.28.5.0/24") for me in range(1, 16)]
    given = [Subnet(subnet="172.28.5.0/24", gateway="172.28.5.9")]
    pools = [place.ipam(given)["Config"][0] for place in places[:14]]
    assert [pool["IPRange"] for pool in pools] == [f"172.28.5.{16 * me}/28" for me in range(1, 15)]
    assert {pool["Gateway"] for pool in pools} == {"172.28.5.9"}
    assert [place.connector for place in places[:14]] == [f"172.28.5.{254 - me}" for me in range(1, 15)]
    with pytest.raises(ValueError, match="Use a larger subnet"):
        places[14].ipam(given)


@pytest.mark.parametrize(
    ("network", "why"),
    [
        (Network(external=True), "it is external"),
        (Network(driver="macvlan"), "the driver macvlan"),
        (
            Network(subnets=(Subnet(subnet="10.1.0.0/16"), Subnet(subnet="10.2.0.0/16"))),
            "several IPv4 subnets",
        ),
        (Network(subnets=(Subnet(subnet="10.1.0.0/30"),)), "Use a larger subnet"),
        (
            Network(internal=True, driver="bridge", driver_opts={"a": "b"}, subnets=(Subnet(subnet="fd00::/64"),)),
            "",
        ),
    ],
)
def test_a_network_that_ends_at_its_host_says_why(network: Network, why: str) -> None:
    places = NetworkPlaces()
    name, place = places.find("shop_back", network, {}, ThreeHosts())
    assert name == "shop_back"
    assert (place is None) == bool(why)
    assert why in places.local.get("shop_back", "")


def test_a_network_with_other_addresses_gets_a_successor_which_is_found_again() -> None:
    known: dict[str, Any] = {"shop_back": {"IPAM": {"Config": [{"Subnet": "172.18.0.0/16"}]}}}
    name, place = NetworkPlaces().find("shop_back", Network(), known, ThreeHosts())
    assert place is not None
    assert name == "shop_back--10.64.128.0"
    known = {name: {"IPAM": place.ipam()}}
    assert NetworkPlaces().find("shop_back", Network(), known, ThreeHosts()) == (name, place)


def test_a_given_subnet_cannot_be_shared_if_its_addresses_were_not() -> None:
    known: dict[str, Any] = {"shop_back": {"IPAM": {"Config": [{"Subnet": "172.28.5.0/24"}]}}}
    places, network = NetworkPlaces(), Network(subnets=(Subnet(subnet="172.28.5.0/24"),))
    assert places.find("shop_back", network, known, ThreeHosts()) == ("shop_back", None)
    assert "deploy it again" in places.local["shop_back"]


class Engine:
    """Has one network, whose subnet is from a Compose file."""

    is_remote = is_podman = False
    has_user_chain = True
    version = "Docker 20.10.24+dfsg1"

    @contextmanager
    def client(self) -> Iterator[Engine]:
        yield self

    def inspect_network(self, name: str) -> dict[str, Any]:
        assert name == "shop_back"
        return {"IPAM": {"Config": [{"Subnet": "172.28.5.0/24"}, {"Subnet": "fd00::/64"}]}}


WEB = {
    "Id": "a",
    "State": "running",
    "Labels": labels_of(wanted())
    | {NAMES: msgspec.json.encode(ReplicaNames(networks={"shop_back": ["web"]})).decode()},
    "NetworkSettings": {"Networks": {"shop_back": {"IPAddress": "172.28.5.16", "MacAddress": "02:42:ac:1c:05:10"}}},
}


@pytest.fixture
def told(monkeypatch: pytest.MonkeyPatch) -> list[Any]:
    """What the connector is told. It hears nothing from the second host."""
    found: list[Any] = []
    monkeypatch.setattr(ConnectorContainer, "reach", lambda self, _, networks: self.ports.update(networks))
    monkeypatch.setattr(ConnectorContainer, "report", lambda _: ConnectorReport(silent=("2",)))
    monkeypatch.setattr(ConnectorContainer, "tell", lambda _, wanted: found.append(wanted))
    return found


def test_a_given_subnet_is_known_again_after_a_restart(told: list[Any]) -> None:
    networks = SpanningNetworks(Engine(), "home")  # type: ignore[arg-type]
    networks.addresses = ThreeHosts()
    networks.tell([WEB])
    [network] = told[-1]["networks"].values()
    assert network == {"number": 1, "address": "172.28.5.253/24", "services": "172.28.5.224/28"}


@pytest.mark.parametrize("spanning", [(), ("shop_back",)])
def test_a_container_of_compose_only_starts_the_connector_in_one_of_our_networks(
    told: list[Any], monkeypatch: pytest.MonkeyPatch, spanning: tuple[str, ...]
) -> None:
    monkeypatch.setattr(ThreeHosts, "known", lambda _: spanning)
    networks = SpanningNetworks(Engine(), "home")  # type: ignore[arg-type]
    networks.addresses = ThreeHosts()
    labels = {name: value for name, value in WEB["Labels"].items() if name != "raftyard.home"}
    networks.tell([WEB | {"Labels": labels}])
    assert [name for wanted in told for name in wanted["networks"]] == [*spanning]


def test_a_replica_only_gets_traffic_between_its_first_judgement_and_its_stop(
    told: list[Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    waits: list[float] = []
    monkeypatch.setattr("time.sleep", waits.append)
    networks = SpanningNetworks(Engine(), "home")  # type: ignore[arg-type]
    networks.addresses = ThreeHosts()
    for rows in ([], [WEB], [WEB], [WEB | {"State": "paused"}]):
        networks.tell(rows)
    networks.follow(Routing(decided_ns=2, health={"a": False}))
    networks.follow(Routing(decided_ns=1))  # Its call has been overtaken.
    networks.withdraw()
    states = [(one["healthy"], one["silent"]) for wanted in told for one in wanted["replicas"]]
    assert states == [(None, False), (True, False), (True, True), (False, True)]
    assert len(waits) == 1


@pytest.mark.parametrize(
    ("has_others", "is_last", "waits"), [(False, True, False), (False, False, True), (True, True, True)]
)
def test_a_stop_only_waits_if_clients_can_move_to_another_replica(
    told: list[Any], monkeypatch: pytest.MonkeyPatch, has_others: bool, is_last: bool, waits: bool
) -> None:
    waits_s: list[float] = []
    monkeypatch.setattr("time.sleep", waits_s.append)
    monkeypatch.setattr("time.monotonic", lambda: 100.0)
    monkeypatch.setattr(ThreeHosts, "has_others", lambda _: has_others)
    networks = SpanningNetworks(Engine(), "home")  # type: ignore[arg-type]
    networks.addresses = ThreeHosts()
    for _ in range(2):
        networks.tell([WEB])
    networks.follow(Routing(decided_ns=2, health={"a": False}, without_successor=frozenset("a" if is_last else "")))
    networks.withdraw()
    assert any(waits_s) == waits


def test_the_connector_is_told_the_ranks_of_members_and_which_are_unknown(told: list[Any]) -> None:
    networks = SpanningNetworks(Engine(), "home")  # type: ignore[arg-type]
    networks.addresses = ThreeHosts()
    for ranks in ({}, {"a": "1"}, {"a": ""}):
        networks.follow(Routing(ranks=ranks))
        networks.tell([WEB | {"Labels": WEB["Labels"] | {MEMBER: "1"}}])
    assert [(one["id"], one["rank"]) for wanted in told for one in wanted["replicas"]] == [
        ("a", rank) for rank in (None, "1", "")
    ]
    networks.tell([WEB])
    assert "rank" not in told[-1]["replicas"][0] and not told[-1]["ranks"]
    networks.follow(Routing(service_ranks={"0": {"shop_web": "-1"}, "1": {"shop_web": "-2"}}))
    networks.tell([WEB])
    assert [*told[-1]["ranks"].values()] == [{"shop_web": "-1"}]


def test_the_engine_knows_new_replicas_while_older_ones_do_not_ask_the_connector(
    told: list[Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(ThreeHosts, "has_others", lambda _: False)
    networks = SpanningNetworks(Engine(), "home")  # type: ignore[arg-type]
    networks.addresses = ThreeHosts()
    names = msgspec.json.encode(ReplicaNames(networks={"shop_back": ["db"]}, asks=False)).decode()
    older = WEB | {"Id": "b", "Labels": WEB["Labels"] | {"raftyard.service": "shop_db", NAMES: names}}
    web = wanted(networks={"back": Network()})

    def aliases() -> list[str]:
        joined = networks_of(web)
        return list(endpoints(web, networks.resolvers(joined), networks.aliased(joined))["shop_back"]["Aliases"])

    networks.tell([older])
    assert aliases() == ["web", "shop_web"]
    assert "Restart shop_db, in a project with" in networks.without_addresses(older)
    newer = WEB | {"Labels": labels_of(web) | networks.labels(web)}
    networks.tell([newer])
    assert aliases() == []
    assert "Restart shop_web, in a project with" in networks.without_addresses(newer)


def test_the_connector_learns_at_once_that_a_network_has_left(told: list[Any], monkeypatch: pytest.MonkeyPatch) -> None:
    """It would not connect the same network again otherwise."""
    monkeypatch.setattr(ConnectorContainer, "leave", lambda self, name: self.ports.discard(name))
    networks = SpanningNetworks(Engine(), "home")  # type: ignore[arg-type]
    networks.addresses = ThreeHosts()
    for name in ("shop_back", "blog_default"):
        place = networks.addresses.place_of(name)
        assert place is not None
        networks.join(name, place)
    networks.leave("blog_default")
    assert [*told[-1]["networks"]] == ["shop_back"]


def test_podman_only_has_networks_without_a_resolver_where_a_connector_answers(
    told: list[Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    def place_in(known: dict[str, Any], *, others: bool) -> NetworkPlace | None:
        monkeypatch.setattr(ThreeHosts, "has_others", lambda _: others)
        engine = Engine()
        engine.is_podman = True
        networks = SpanningNetworks(engine, "home")  # type: ignore[arg-type]
        networks.addresses = ThreeHosts()
        name, place = networks.place_of("shop_default", Network(), known)
        if place is not None:
            networks.join(name, place)
            assert networks.resolvers({name: Network()}) == {name: "10.64.130.2"}
        return place

    spans = {"IPAM": {"Config": [{"Subnet": "10.64.128.0/17"}]}, "Labels": {RANGE: "10.64.131.0/24"}}
    assert place_in({}, others=False) is not None
    assert place_in({}, others=True) is not None
    assert place_in({"shop_default": spans}, others=False) is not None

    def fail(*_: object) -> None:
        raise OSError("no Python")

    monkeypatch.setattr(ConnectorContainer, "reach", fail)
    assert place_in({}, others=True) is None
    with pytest.raises(EngineConflict, match="no Python"):
        place_in({"shop_default": spans}, others=True)


@pytest.mark.parametrize(
    ("version", "built", "asks"),
    [
        *[("20.10.24+dfsg1", "2024-10-12", True), ("20.10.24+dfsg1", "2026-12-22", False)],
        *[("23.0.11", "", False), ("24.0.9", "", True), ("26.1.2", "", False), ("26.1.3", "", True)],
    ],
)
def test_internal_networks_span_hosts_unless_docker_asks_no_resolver_there(
    told: list[Any], monkeypatch: pytest.MonkeyPatch, version: str, built: str, asks: bool
) -> None:
    monkeypatch.setattr(Engine, "built", built, raising=False)
    monkeypatch.setattr(Engine, "version", f"Docker {version}")
    monkeypatch.setattr(ConnectorContainer, "report", lambda _: ConnectorReport())
    networks = SpanningNetworks(Engine(), "home")  # type: ignore[arg-type]
    networks.addresses = ThreeHosts()
    networks.tell([WEB])
    inside = wanted(networks={"back": Network(internal=True)})
    row = WEB | {"Labels": labels_of(inside) | networks.labels(inside)}
    networks.tell([row])

    assert told[-1]["replicas"][0]["internal"]
    aliases = endpoints(inside, networks.resolvers(networks_of(inside)))["shop_back"]["Aliases"]
    assert ("web" in aliases) is not asks
    too_old = f"Docker {version} cannot resolve names across hosts in internal networks. Upgrade to 26.1.3"
    assert networks.problems_of(row, "shop") == (("shop_back", "" if asks else too_old),)


@pytest.mark.parametrize(
    ("address", "rule"), [("10.0.0.2", "iptables -I DOCKER-USER"), ("fd00::2", "ip6tables -I INPUT")]
)
def test_a_closed_port_is_reported_with_the_rule_that_opens_it(told: list[Any], address: str, rule: str) -> None:
    other = OtherHost(address=address, port=7999, key="key")
    networks = SpanningNetworks(Engine(), "home")  # type: ignore[arg-type]
    networks.addresses = ThreeHosts()
    networks.addresses.others = {2: other}
    networks.tell([WEB])
    [(_, problem)] = networks.problems_of(WEB, "shop")
    assert problem.endswith(f"`{rule} -p udp --dport 7999 -s {address} -j ACCEPT`")


def test_a_host_that_has_just_returned_is_not_blocked(told: list[Any]) -> None:
    networks = SpanningNetworks(Engine(), "home")  # type: ignore[arg-type]
    networks.addresses = ThreeHosts()
    for responds in (False, True, True):
        networks.addresses.others = {2: OtherHost(address="10.0.0.2", port=7999, key="key", responds=responds)}
        networks._again_s = 0.0
        networks.tell([WEB])
        assert [problem for _, problem in networks.problems_of(WEB, "shop")] == [""]


def test_addresses_that_the_machine_already_uses_are_recognised() -> None:
    columns = "Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT"
    default, lan = (
        "eth0 00000000 0100000A 3 0 0 0 00000000 0 0 0",
        "eth0 0005400A 00000000 1 0 0 0 00FFFFFF 0 0 0",
    )
    routes = "\n".join((columns, default, lan))
    assert overlapping(IPv4Network("10.64.0.0/17"), routes) == IPv4Network("10.64.5.0/24")
    assert overlapping(IPv4Network("10.64.128.0/17"), routes) is None


def test_a_replica_finds_the_names_in_all_of_its_networks_on_all_hosts() -> None:
    assert ask("10.64.3.0", "db") == ["10.64.5.0"]
    assert ask("10.64.131.0", "DB") == ["10.64.5.0"]
    assert ask("10.64.3.0", "api.local") == ["10.64.133.0"]


def test_a_name_leads_to_replicas_on_the_same_host_if_they_are_healthy() -> None:
    assert ask("10.64.3.0", "cache") == ["10.64.3.1"]
    here, there = [HERE[0], HERE[2] | {"healthy": False}], THERE[3]
    assert ask("10.64.3.0", "cache", names=names_with(here, [there])) == ["10.64.5.1"]
    assert ask("10.64.3.0", "cache", names=names_with(here, [there | {"healthy": False}])) == []


def test_a_name_leads_to_starting_replicas_only_if_there_is_no_other() -> None:
    here, there = [HERE[0], HERE[2] | {"healthy": None}], THERE[3]
    assert ask("10.64.3.0", "cache", names=names_with(here, [there])) == ["10.64.5.1"]
    assert ask("10.64.3.0", "cache", names=names_with(here, [])) == ["10.64.3.1"]


def test_a_name_leads_to_the_address_of_its_service_even_while_no_replica_is_healthy() -> None:
    for healthy in (True, None, False):
        names = names_with(HERE, [THERE[0] | {"healthy": healthy}], shop_db="10.64.1.7")
        assert ask("10.64.3.0", "db", names=names) == ask("10.64.3.0", "shop_db", names=names) == ["10.64.1.7"]


def test_the_only_replica_of_a_service_finds_its_own_address_so_that_it_can_listen_there() -> None:
    assert ask("10.64.3.1", "cache", names=names_with(HERE, [], cache="10.64.1.7")) == ["10.64.3.1"]
    assert ask("10.64.3.1", "cache", names=names_with(HERE, THERE, cache="10.64.1.7")) == ["10.64.1.7"]


def test_so_does_its_successor_while_both_run() -> None:
    old = replica(n0=("10.64.3.1", "cache")) | {"own": ["cache-1"]}
    for own, address in ((["cache-2", "cache-1"], "10.64.3.2"), (["cache-2"], "10.64.1.7")):
        new = replica(n0=("10.64.3.2", "cache")) | {"own": own, "healthy": None}
        assert ask("10.64.3.2", "cache", names=names_with([old, new], [], cache="10.64.1.7")) == [address]


def ring(**more: Any) -> Names:
    """Replicas that are healthy, starting, and about to end, and one of another stack in the same network."""

    def member(address: str, stack: str, slot: int, healthy: bool | None) -> dict[str, Any]:
        one = replica(links={"db": "shop_db"}, n0=(address, "db", f"{stack}_db"))
        return one | {"own": [f"db-{slot}", f"{stack}_db-{slot}"], "healthy": healthy} | more

    there = [member("10.64.5.0", "shop", 2, None), member("10.64.5.1", "shop", 2, False)]
    there.append(member("10.64.5.2", "blog", 2, True))
    return names_with([member("10.64.3.0", "shop", 1, True)], there, shop_db="10.64.1.7")


def test_tasks_and_dnsrr_lead_to_all_replicas_including_those_that_start() -> None:
    everybody = ["10.64.3.0", "10.64.5.0"]
    assert ask("10.64.3.0", "tasks.db", names=ring()) == ask("10.64.3.0", "TASKS.shop_db", names=ring()) == everybody
    assert ask("10.64.3.0", "db", names=ring(direct=True)) == everybody


def test_each_slot_has_a_name_that_leads_to_its_current_replica() -> None:
    assert ask("10.64.3.0", "db-1", names=ring()) == ["10.64.3.0"]
    assert ask("10.64.3.0", "db-2", names=ring()) == ["10.64.5.0"]
    assert ask("10.64.3.0", "db-3", names=ring()) == ("127.0.0.11",)


def test_a_replica_appears_once_however_many_networks_it_shares_with_the_client() -> None:
    there = [replica(n0=("10.64.5.0", "db"), n1=("10.64.133.0", "db"))]
    assert ask("10.64.3.0", "tasks.db", names=names_with(HERE, there)) == ["10.64.5.0"]


def test_more_replicas_than_fit_into_a_packet_are_left_to_tcp() -> None:
    names = names_with(HERE, [replica(n0=(f"10.64.5.{n}", "db")) for n in range(40)])
    short, whole = (answer_locally(query("tasks.db"), "10.64.3.0", names, most) for most in (512, 65_535))
    assert (len(short) <= 512, short[2] & 2) == (True, 2)
    assert (struct.unpack_from(">H", whole, 6), whole[2] & 2) == ((40,), 0)


def test_stacks_do_not_see_each_other() -> None:
    assert ask("10.65.3.0", "db") == ["10.65.5.0"]
    assert ask("10.65.3.0", "shop_db") == ("127.0.0.11",)
    assert ask("10.65.3.0", "shop_db.1", elsewhere="10.64.3.9") == [], "the engine knows all containers"


def test_a_name_means_the_service_of_the_own_stack_in_a_network_of_several() -> None:
    here = [replica(links={"db": "shop_db"}, n0=("10.64.3.0", "web"))]
    there = [replica(n0=("10.64.5.0", "db", "blog_db")), replica(n0=("10.64.5.1", "db", "shop_db"))]
    assert ask("10.64.3.0", "db", names=names_with(here, there)) == ["10.64.5.1"]


def test_other_names_are_left_to_the_dns_servers_of_the_service() -> None:
    assert ask("10.64.3.0", "example.org") == ("127.0.0.11",)
    here = [replica(dns=("10.0.0.53",), n0=("10.64.3.0", "web"))]
    assert ask("10.64.3.0", "example.org", names=names_with(here, [])) == ("10.0.0.53",)


def test_requests_of_replicas_in_internal_networks_do_not_leave_them() -> None:
    def asked(*dns: str) -> Any:
        here = [replica(dns=dns, n0=("10.64.3.0", "web")) | {"internal": True}]
        assert ask("10.64.3.0", "db", names=names_with(here, THERE)) == ["10.64.5.0"]
        return ask("10.64.3.0", "example.org", names=names_with(here, THERE))

    assert asked() == asked("10.0.0.53", "fd00::53") == asked("10.65.3.53") == []
    assert asked("10.0.0.53", "10.64.3.53") == ("10.64.3.53",)


def test_a_known_name_has_no_address_of_another_kind() -> None:
    assert ask("10.64.3.0", "db", kind=28) == []


def test_names_are_also_found_over_tcp(monkeypatch: pytest.MonkeyPatch) -> None:
    listener = socket.create_server(("127.0.0.1", 0))
    port = listener.getsockname()[1]
    monkeypatch.setattr(socket, "create_server", lambda address: listener)
    names, question = names_with([replica(n0=("127.0.0.1", "web"))], THERE), query("db")
    Thread(target=DnsServer(names, Resolvers((), bool)).serve_tcp, daemon=True).start()
    with socket.create_connection(("127.0.0.1", port)) as client, client.makefile("rb") as stream:
        client.sendall(struct.pack(">H", len(question)) + question)
        assert stream.read()[2:] == response(question, "10.64.5.0")


def test_a_request_waits_for_the_successor_of_the_only_replica(monkeypatch: pytest.MonkeyPatch) -> None:
    names, found = names_with(HERE, THERE), list[str]()
    names_with(HERE, [], names)
    asking = Thread(target=lambda: found.extend(ask("10.64.3.0", "db", names=names)))
    monkeypatch.setattr(connector_names, "_NEW_S", 60.0)
    monkeypatch.setattr(connector_names, "_REPLACED_S", 60.0)
    asking.start()
    until(lambda: names._changed._waiters)
    names_with(HERE, [replica(n0=("10.64.7.0", "db"))], names)
    asking.join()
    assert found == ["10.64.7.0"]
    names_with(HERE, [], names)
    monkeypatch.setattr(connector_names, "_NEW_S", 0.01)
    assert ask("10.64.3.0", "db", names=names) == []
    monkeypatch.setattr(connector_names, "_REPLACED_S", 0.0)
    assert ask("10.64.3.0", "db", names=names) == ("127.0.0.11",)


def database(*ranks: str, direct: bool = False) -> list[dict[str, Any]]:
    """Its members, at 10.64.9.1 and the next addresses."""
    return [
        with_rank(replica(n0=(f"10.64.9.{slot}", "db", "shop_db", "sql")), rank)
        | {"own": [f"db-{slot}"], "direct": direct}
        for slot, rank in enumerate(ranks, 1)
    ]


@pytest.mark.parametrize("direct", [False, True], ids=["without-address", "dnsrr"])
def test_all_names_of_a_service_with_standbys_lead_to_its_latest_primary(direct: bool) -> None:
    former, *others = database("1", "", "2", direct=direct)
    names = names_with([*HERE, former], others)
    for client in ("10.64.3.0", "10.64.9.1"):
        for name in ("db", "shop_db", "sql", "tasks.db"):
            assert ask(client, name, names=names) == ["10.64.9.3"]
        assert [ask(client, f"db-{slot}", names=names) for slot in (1, 2)] == [["10.64.9.1"], ["10.64.9.2"]]


@pytest.mark.parametrize("name", ["db", "tasks.db"])
def test_a_request_waits_for_the_next_primary(monkeypatch: pytest.MonkeyPatch, name: str) -> None:
    [standby] = database("")
    names = names_with([standby], [])
    wait = names._successors

    def elect_and_wait(*arguments: Any) -> list[str]:
        names_with([standby], database("", "2")[1:], names)
        return wait(*arguments)

    monkeypatch.setattr(names, "_successors", elect_and_wait)
    assert ask("10.64.9.1", name, names=names) == ["10.64.9.2"]


def test_a_new_connector_denies_no_name_before_it_has_heard_the_other_hosts(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(connector_names, "_PATIENCE_S", 0.0)
    names = names_with(HERE, [])
    names.know(HERE, [], {}, is_complete=False)
    assert ask("10.64.3.0", "cache", names=names) == ["10.64.3.1"]
    with pytest.raises(TimeoutError):
        ask("10.64.3.0", "db", names=names)


def test_the_connector_leaves_other_names_to_the_resolvers_of_its_engine(tmp_path: Path) -> None:
    file = tmp_path / "resolv.conf"
    file.write_text("search dns.podman\nnameserver 10.89.0.1\nnameserver fd00::1\nnameserver 10.0.0.53\n")
    assert engine_resolvers(str(file)) == ("10.89.0.1", "10.0.0.53")


def test_podman_keeps_networks_from_before() -> None:
    places = NetworkPlaces()
    places.has_successors = False
    before = {"shop_default": {"IPAM": {"Config": [{"Subnet": "10.89.0.0/24"}]}}}
    assert places.find("shop_default", Network(), before, ThreeHosts()) == ("shop_default", None)
    assert "Remove the stack and deploy it again" in places.local["shop_default"]
    name, place = places.find("shop_default", Network(), {}, ThreeHosts())
    assert (name, str(place and place.subnet)) == ("shop_default", "10.64.128.0/17")
    mine = {"IPAM": {"Config": [{"Subnet": "10.64.128.0/17"}]}, "Labels": {RANGE: "10.64.131.0/24"}}
    assert places.find("shop_default", Network(), {"shop_default": mine}, ThreeHosts())[1] is not None
    assert not places.local
