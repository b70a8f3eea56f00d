"""A firewall keeps its effect: Docker publishes the ports that DOCKER-USER guards, unless that would bypass ufw."""

import pytest
from cluster_hosts import ClusterHosts
from engine_yard import EngineYard
from msgspec.structs import replace

from raftyard.actors.errors import Conflict, Unavailable
from raftyard.actors.requests import (
    ChangeService,
    ChangeStack,
    DescribePlan,
    DescribeService,
    DescribeStack,
    RemoveStack,
    RollBackStack,
    SubmitServiceCall,
)

pytestmark = pytest.mark.slow

GUARD = "-A DOCKER-USER -i eth0 -p tcp -m tcp --dport 80 -j DROP"
CLOSED = "-A INPUT -p tcp -m tcp --dport 8080 -j DROP"
CLOSED_ON_ONE_INTERFACE = "-A INPUT -i eth0 -p tcp -m tcp --dport 8080 -j DROP"
RELEASED = {"x-raftyard": {"direct_ports": False}}
REFUSAL = "(?s)DOCKER-USER have guarded them.*direct_ports: false"


def write_rules(*rules):
    return "\n".join(["*filter", ":INPUT ACCEPT [0:0]", *rules, "COMMIT\n"])


def write_file(name="web", **keys):
    return {"services": {name: {"image": "app", "restart": "always", "ports": ["8080:80"]} | keys}}


def list_publishers(service):
    return [port["publisher"] for port in service["published_ports"]]


class Server(EngineYard):
    """One host with a firewall, and the stack `shop`."""

    def __init__(self, published_at="0.0.0.0"):
        super().__init__(nodes=1, published_at=published_at, has_firewall=True)
        self.set_rules(GUARD)

    def set_rules(self, *rules):
        self.engine.firewall = write_rules(*rules)

    def up(self, name="web", **keys):
        """Deploy a single service, and return the publishers of its ports, which its plan has to predict."""
        file = write_file(name, **keys)
        plan = self.ask(DescribePlan(body={"stack": {"name": "shop", "document": file}}))
        self.ask(ChangeStack(stack="shop", body=file))
        self.run(20)
        assert [port["publisher"] for port in plan["published_ports"][f"shop_{name}"]] == self.publishers(name)
        return self.publishers(name)

    def down(self):
        self.ask(RemoveStack(stack="shop"))
        self.run(20)

    def patch(self, **body):
        self.ask(ChangeService(service="shop_web", body=body, is_patch=True))
        return self.publishers()

    def publishers(self, name="web"):
        services = self.ask(DescribeStack(stack="shop"))["services"]
        return next(list_publishers(service) for service in services if service["name"] == f"shop_{name}")


@pytest.fixture
def server():
    with Server() as server:
        server.begin()
        yield server


def test_docker_only_publishes_the_guarded_public_ports_and_keeps_them(server):
    ports = ["8080:80", "80", "9090:90", "127.0.0.1:8081:80", "8080:80/udp"]
    expected = ["docker", "docker", "proxy", "proxy", "proxy"]
    assert server.up(ports=ports) == expected
    version = server.ask(DescribeStack(stack="shop"))["version"]

    server.set_rules()  # As after a reboot, before the rules are loaded.
    assert server.up(ports=ports) == expected
    assert server.ask(DescribeStack(stack="shop"))["version"] == version
    assert server.up(ports=ports, image="app:2") == server.patch(image="app:3") == expected
    assert len(server.running_ids()) == 1


def test_no_name_or_number_decides_and_the_guess_of_an_older_client_is_ignored(server):
    server.set_rules()
    assert server.up(image="nginx", ports=["443:443", "25:25"]) == ["proxy", "proxy"]
    guessed = write_file(**{"x-raftyard": {"direct_ports": True}}) | {"x-client-findings": {"proxies": ["web"]}}
    assert list_publishers(server.ask(ChangeStack(stack="blog", body=guessed))["services"][0]) == ["proxy"]


@pytest.mark.parametrize("is_new", [True, False])
@pytest.mark.parametrize(
    "keys", [{"scale": 2}, {"deploy": {"update_config": {"order": "start-first"}}}], ids=["scale", "start-first"]
)
def test_a_file_that_needs_the_proxy_has_to_say_so(server, keys, is_new):
    if not is_new:
        server.up()
    file = write_file(**keys)
    for request in (
        DescribePlan(body={"stack": {"name": "shop", "document": file}}),
        ChangeStack(stack="shop", body=file),
    ):
        with pytest.raises(Conflict, match=REFUSAL):
            server.ask(request)
    assert server.up(**keys, **RELEASED) == ["proxy"]
    assert server.patch(replicas=3) == ["proxy"]


def test_no_other_request_scales_a_guarded_service(server):
    server.up()
    ports = [{"published": 8080, "target": 80}]
    for request in (
        ChangeService(service="shop_web", body={"replicas": 2}, is_patch=True),
        ChangeService(
            service="shop_web", body={"replicas": 2, "placement": {"guarded": None}, "ports": ports}, is_patch=True
        ),
        ChangeService(service="shop_web", body={"image": "app", "replicas": 2, "ports": ports}),
        DescribePlan(body={"service": {"name": "shop_web", "patch": {"replicas": 2}}}),
    ):
        with pytest.raises(Conflict, match=REFUSAL):
            server.ask(request)
    call = server.ask(SubmitServiceCall(body={"container": {"name": "shop_web", "replicas": 2}}, wait_s=5))
    assert "DOCKER-USER have guarded them" in str(call)
    assert server.ask(DescribeService(service="shop_web"))["replicas"] == 1
    assert server.patch(replicas=2, direct_ports=False) == ["proxy"]


def test_a_single_service_is_guarded_too(server):
    body = {"image": "app", "ports": [{"published": 8080, "target": 80}]}
    plan = server.ask(DescribePlan(body={"service": {"name": "web", "spec": body}}))
    assert plan["published_ports"]["web"][0]["publisher"] == "docker"
    assert server.ask(ChangeService(service="web", body=body))["spec"]["ports"][0]["mode"] == "host"


@pytest.mark.parametrize(
    "keys", [{"x-raftyard": {"direct_ports": True}}, {"ports": [{"published": 8080, "target": 80, "mode": "host"}]}]
)
def test_a_port_that_docker_got_for_another_reason_does_not_leave_it_either(server, keys):
    server.up(**keys)
    with pytest.raises(Conflict, match=REFUSAL):
        server.up(scale=2)
    assert server.up() == server.up("renamed") == ["docker"]


def test_a_port_of_the_proxy_stays_with_it(server):
    server.set_rules()
    server.up()
    server.set_rules(GUARD)
    assert server.up(image="app:2", scale=2) == server.up("renamed") == ["proxy"]
    assert server.up("renamed", ports=["8080:80", "8081:80"]) == ["proxy", "docker"]


def test_a_port_that_was_only_local_is_new(server):
    assert server.up(ports=["127.0.0.1:8080:80"]) == ["proxy"]
    assert server.up() == ["docker"]


def test_ports_on_loopback_need_no_firewall():
    with Server("127.0.0.1") as server:
        server.begin()
        assert server.up(scale=2) == ["proxy"]


def test_a_port_that_ufw_closes_stays_closed_even_without_a_record(server):
    server.set_rules(GUARD, CLOSED)
    assert server.up() == ["proxy"]
    server.down()
    assert server.up() == ["proxy"]


@pytest.mark.parametrize(("direct_ports", "publisher"), [(True, "docker"), (False, "proxy")])
def test_if_either_publisher_would_open_a_port_its_user_chooses_once(server, direct_ports, publisher):
    server.set_rules(GUARD, CLOSED_ON_ONE_INTERFACE)
    with pytest.raises(Conflict, match="only one can apply"):
        server.up()
    server.up(**{"x-raftyard": {"direct_ports": direct_ports}})
    server.down()
    assert server.up() == [publisher]


def test_a_domain_gets_a_port_of_its_own(server):
    server.up()
    assert server.up(ports=["8080:80"], **{"x-raftyard": {"domains": ["shop.test"]}}) == ["docker"]
    ports = server.ask(DescribeService(service="shop_web"))["spec"]["ports"]
    assert [(port["mode"], port.get("host_ip"), port["target"]) for port in ports] == [
        ("host", None, 80),
        ("ingress", "127.0.0.1", 80),
    ]


def test_a_rollback_keeps_the_guard(server):
    server.set_rules()
    server.up(ports=["8080:80"])
    server.up(ports=["9090:90"], image="app:2")
    server.set_rules(GUARD)
    assert server.up(image="app:3") == ["docker"]
    server.ask(RollBackStack(stack="shop", to_release=1, confirm=True))
    assert server.publishers() == ["docker"]


def test_a_new_port_waits_for_a_firewall_that_cannot_be_read(server):
    server.up()
    server.engine.faults = replace(server.engine.faults, is_away=True)
    with pytest.raises(Unavailable, match="the firewall cannot be checked"):
        server.ask(ChangeStack(stack="shop", body=write_file(ports=["8080:80", "9090:90"])))
    assert server.ask(ChangeStack(stack="shop", body=write_file(image="app:2")))["services"]


class HostsWithFirewalls(ClusterHosts):
    has_firewall = True


def test_a_service_stays_on_the_host_that_guards_its_port():
    with HostsWithFirewalls(3, has_engines=True) as hosts:
        hosts.hosts["c"].engine.firewall = write_rules(GUARD)
        hosts.run(5)
        [web] = hosts.ask("a", ChangeStack(stack="shop", body=write_file()))["services"]
        hosts.run(5)
        assert list_publishers(web) == ["docker"]
        assert [name for name, host in hosts.hosts.items() if host.engine.seen()] == ["c"]
