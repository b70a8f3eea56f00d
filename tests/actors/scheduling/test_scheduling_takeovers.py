"""What a takeover has left to Docker stays there until the user gives it up, and keeps its services on their host."""

import pytest
from control_loop import ControlLoop

from raftyard.actors.leader.answers.stacks import list_planned_dangers
from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.parsing.specs import merge
from raftyard.actors.problems.clients import client_problems
from raftyard.actors.scheduling.preview.plan_requests import StackPlanRequest
from raftyard.actors.state.specs.domains import sites_of
from raftyard.actors.state.specs.service import has_docker_networks, has_docker_ports
from raftyard.actors.state.values import commands as c
from raftyard.cli.backups.host_access import tie_to_new_host

SERVICES = {
    "web": {"image": "web", "restart": "always", "ports": ["8080:3000", "127.0.0.1:9090:90"], "depends_on": ["app"]},
    "app": {"image": "app", "restart": "always"},
}
START_FIRST = {"deploy": {"update_config": {"order": "start-first"}}}
PROXIED = {"x-raftyard": {"direct_ports": False}}


class Shop(ControlLoop):
    """A project that was taken over on the first of three nodes."""

    def __init__(self):
        super().__init__(3)
        self.refusal = ""
        self.take_over()
        self.run()

    def take_over(self, **keys):
        def mark(name):
            kept = {"nodes": ["n0"], "ports": name == "web", "networks": True}
            return keys.get(name, {}) | {"x-raftyard": {"placement": {"taken_over": kept}}}

        self.deploy(**{name: mark(name) for name in SERVICES})

    def deploy(self, top=None, inactive=(), **keys):
        """Return the kinds of dangers."""
        services = {name: SERVICES.get(name, {}) | keys.get(name, {}) for name in SERVICES | keys}
        read = read_stack("shop", {"services": services, "volumes": {"data": None}, "x-raftyard": top or {}})
        specs = tuple([(name, spec) for name, spec in read.services if name not in inactive])
        fields = {"name": "shop", "services": specs, "keeps_replicas": read.without_replicas, "keeps": inactive}
        dangers = list_planned_dangers(self.state, StackPlanRequest(**fields))
        self.refusal = self.do(c.PutStack(**fields, like_compose=True)).reason
        return [danger["kind"] for danger in dangers]

    def patch(self, name="web", **patch):
        self.refusal = self.put(f"shop_{name}", **merge(self.spec(name), patch)).reason

    def run(self):
        for _ in range(6):
            self.settle()
            for node in ("n0", "n1", "n2"):
                self.all_run(node)
            self.pass_time(10)

    def spec(self, name="web"):
        return self.state.service(f"shop_{name}").spec

    def modes(self, name="web"):
        return [port.mode for port in self.spec(name).ports if port.published]

    def nodes(self, name):
        return {node for node, _ in self.tasks(f"shop_{name}").values()}

    def networks(self):
        return {has_docker_networks(service.spec) for service in self.state.services()}


def test_the_same_file_keeps_all_ports_and_networks_and_changes_nothing():
    shop = Shop()
    before = shop.state.services()
    assert (shop.deploy(), shop.state.services()) == ([], before)
    assert (shop.modes(), shop.networks()) == (["host", "host"], {True})
    assert not any(service.replacement.has_canary for service in shop.state.services())


@pytest.mark.parametrize(
    "keys",
    [
        {"scale": 2},
        START_FIRST,
        {"deploy": {"rollback_config": {"order": "start-first"}}},
        {"x-raftyard": {"autoscale": {"max": 3, "target": 5, "metric": "requests"}}},
        {"x-raftyard": {"ports": [{"published": 8080, "proxy_protocol": True}]}},
    ],
)
def test_a_kept_port_only_leaves_docker_when_its_service_says_so(keys):
    shop = Shop()
    shop.deploy(web=keys)
    assert all(words in shop.refusal for words in ("DOCKER-USER", "addresses", "direct_ports: false"))
    assert shop.modes() == ["host", "host"]

    agreed = keys | {"x-raftyard": keys.get("x-raftyard", {}) | {"direct_ports": False}}
    assert (shop.deploy(web=agreed), shop.refusal) == (["direct-ports-removed"], "")
    assert (set(shop.modes()), shop.networks()) == ({"ingress"}, {True})


def test_patches_service_calls_and_takeovers_are_refused_alike():
    shop = Shop()
    shop.patch(replicas=2, direct_ports=None)
    assert "DOCKER-USER" in shop.refusal
    assert "DOCKER-USER" in shop.state.fault_of_call((c.ServiceRequest(name="shop_web", replicas=2),))
    shop.patch(replicas=2, direct_ports=False)
    assert (shop.refusal, shop.modes()) == ("", ["ingress", "ingress"])

    shop.do(c.RemoveStack(name="shop"))
    shop.take_over(web=START_FIRST)
    assert "DOCKER-USER" in shop.refusal


def test_ports_that_docker_selects_allow_several_replicas():
    shop = Shop()
    shop.deploy(web={"ports": ["3000"], "scale": 3})
    shop.run()
    assert ([port.mode for port in shop.spec().ports], len(shop.tasks("shop_web"))) == (["host"], 3)


@pytest.mark.parametrize("is_patch", [False, True])
def test_a_domain_leads_to_the_first_port_and_moves_none(is_patch):
    shop, domains = Shop(), ["admin.test:7000", "shop.test"]
    if is_patch:
        shop.patch(domains=domains)
    else:
        assert shop.deploy(web={"x-raftyard": {"domains": domains}}) == ["port-opened"]
    assert [site.port.target for site in sites_of([("web", shop.spec())])] == [7000, 3000]
    before = shop.spec()
    shop.patch(description="")
    assert (shop.spec(), shop.modes(), shop.networks()) == (before, ["host", "host"], {True})


@pytest.mark.parametrize("has_networks", [True, False])
def test_new_services_and_new_ports_are_dockers_until_they_say_otherwise(has_networks):
    shop = Shop()
    shop.deploy({"docker_networks": has_networks})
    many = {"image": "many", "ports": ["81:81"], "scale": 2}
    shop.deploy(many=many)
    assert "direct_ports: false" in shop.refusal

    shop.deploy(mail={"image": "mail", "ports": ["25:25"]}, many=many | PROXIED)
    shop.patch("app", ports=[{"published": 82}])
    assert [shop.modes(name) for name in ("mail", "app", "many")] == [["host"], ["host"], ["ingress"]]
    assert shop.networks() == {has_networks}


def test_a_port_comes_before_its_service_whose_choice_is_stored():
    shop = Shop()
    ports = {"ports": ["8080:3000", {"published": 22, "target": 22, "mode": "host"}]}
    shop.deploy(web=ports | PROXIED)
    shop.deploy(web=ports)
    assert shop.modes() == ["ingress", "host"]
    shop.deploy(web={"x-raftyard": {"direct_ports": True}})
    assert shop.modes() == ["host", "host"]


@pytest.mark.slow
@pytest.mark.parametrize("web_port", ["82:3000", "83:3000"])
def test_a_service_gets_the_port_of_one_that_waits_for_it(web_port):
    shop = Shop()
    shop.deploy(app={"ports": ["82:82"]})
    shop.run()
    before = {name: shop.tasks(name) for name in ("shop_web", "shop_app")}
    shop.deploy(web={"ports": [web_port]}, app={"ports": ["8080:82"]})
    shop.run()
    for name, tasks in before.items():
        assert shop.state.running_count(name) == 1 and shop.tasks(name) != tasks


def test_no_other_service_can_publish_a_kept_port():
    assert "published by service shop_web" in Shop().put("other", image="x", ports=[{"published": 8080}]).reason


@pytest.mark.parametrize("returns_by", ["up", "rollback"])
def test_they_outlast_the_removal_of_the_stack(returns_by):
    shop = Shop()
    shop.do(c.RemoveStack(name="shop"))
    if returns_by == "up":
        shop.deploy()
    else:
        shop.do(c.RollBackStack(name="shop"))
    assert (shop.modes(), shop.networks()) == (["host", "host"], {True})


@pytest.mark.slow
@pytest.mark.parametrize(
    ("rollback", "mode"), [(c.RollBackStack(name="shop"), "host"), (c.RollBackService(name="shop_web"), "ingress")]
)
def test_a_rollback_returns_ports_to_docker_if_it_also_undoes_the_scaling(rollback, mode):
    shop = Shop()
    shop.deploy(web=PROXIED | {"scale": 2})
    shop.run()
    assert shop.do(rollback).ok
    shop.run()
    assert (set(shop.modes()), has_docker_ports(shop.spec())) == ({mode}, mode == "host")
    assert shop.state.running_count("shop_web") == shop.spec().replicas


@pytest.mark.slow
def test_replicas_stay_on_their_host_and_through_its_drain():
    shop = Shop()
    shop.deploy(app={"scale": 3})
    shop.run()
    before = shop.tasks("shop_app")
    shop.node("n0", availability="drain")
    shop.run()
    assert (shop.tasks("shop_app"), shop.nodes("app")) == (before, {"n0"})
    assert shop.state.volumes.staying_on("n0") == {"shop_web": 1, "shop_app": 3}

    shop.deploy(app={"scale": 3, "image": "app:2"})
    shop.run()
    assert (shop.state.service("shop_app").update.state, shop.nodes("app")) == ("completed", {"n0"})


@pytest.mark.slow
@pytest.mark.parametrize("inactive", [(), ("shop_web",)])
def test_growing_restarts_everything_once_and_moves_no_port(inactive):
    shop = Shop()
    before = shop.tasks("shop_web")
    assert shop.deploy({"docker_networks": False}, inactive, app={"scale": 3}) == ["networks-replaced"]
    shop.run()
    assert (shop.networks(), shop.nodes("app"), shop.nodes("web")) == ({False}, {"n0", "n1", "n2"}, {"n0"})
    assert shop.modes() == ["host", "host"] and shop.tasks("shop_web") != before

    grown = shop.tasks("shop_web")
    assert shop.deploy({"docker_networks": False}, app={"scale": 3}) == []
    shop.do(c.RollBackStack(name="shop"))
    shop.run()
    assert (shop.networks(), shop.tasks("shop_web")) == ({False}, grown)


def test_replicas_spread_over_the_hosts_when_they_leave_dockers_networks():
    shop = Shop()
    for node in ("n0", "n1", "n2"):
        shop.do(c.Observe(node=node, runtimes=("container",), volumes=()))
    shop.deploy({"docker_networks": True}, app={"scale": 3})
    shop.run()
    assert shop.nodes("app") == {"n0"}
    shop.deploy({"docker_networks": False}, app={"scale": 3})
    shop.run()
    assert shop.nodes("app") == {"n0", "n1", "n2"}


@pytest.mark.parametrize(
    ("top", "keys", "networks"),
    [
        (None, {"app": START_FIRST}, False),
        ({"docker_networks": True}, {"app": START_FIRST}, True),
        (None, {"app": START_FIRST | {"labels": {"traefik.enable": "true"}}}, True),
        (None, {"web": START_FIRST | PROXIED}, True),
        ({"copies": 2}, {"app": {"volumes": ["data:/data"]}}, False),
    ],
)
def test_the_stack_only_leaves_dockers_networks_for_what_needs_ours(top, keys, networks):
    shop = Shop()
    dangers = shop.deploy(top, **keys)
    assert (shop.refusal, shop.networks(), "networks-replaced" in dangers) == ("", {networks}, not networks)


def test_a_restart_replaces_a_proxy_after_the_backend_whose_name_it_resolves():
    shop = Shop()
    before = shop.tasks("shop_web")
    for name in SERVICES:
        shop.do(c.RestartService(name=f"shop_{name}"))
    shop.settle()
    assert shop.tasks("shop_web") == before
    shop.run()
    assert shop.tasks("shop_web") != before


def test_a_deploy_token_keeps_a_low_port_with_docker_and_cannot_move_it():
    def deploy_as_token(**keys):
        read = read_stack("shop", {"services": SERVICES | {"web": SERVICES["web"] | {"ports": ["80:80"]} | keys}})
        command = c.PutStack(name="shop", services=read.services, like_compose=True)
        return shop.do(c.Authored(author="ci", command=command, stacks=("shop",)))

    shop = Shop()
    shop.deploy(web={"ports": ["80:80"]})
    assert deploy_as_token(image="web:2").ok
    assert not deploy_as_token(**PROXIED).ok
    assert (shop.spec().image, shop.modes()) == ("web:2", ["host"])


@pytest.mark.parametrize(
    ("facts", "kind"),
    [
        ({}, "port-unused"),
        ({"sockets": [("0.0.0.0", 3000)]}, "port-unused"),
        ({"sockets": [("127.0.0.1", 80)]}, "listens-elsewhere"),
        ({"has_domain": True}, "not-listening"),
    ],
)
def test_a_kept_port_that_is_never_used_is_only_a_warning(facts, kind):
    closed = {"service": "web", "port": 80, "open": 0, "closed": 1, "closed_s": 60.0, "is_taken_over": True}
    [problem] = client_problems([{"kind": "container", "listeners": [closed | facts]}])
    assert problem["kind"] == kind


@pytest.mark.parametrize("way_back", ["deployment", "stack", "service"])
def test_in_a_restored_cluster_a_removed_stack_returns_to_docker_on_the_new_host(way_back):
    shop = Shop()
    shop.do(c.RemoveStack(name="shop"))
    for node in ("n0", "n2"):
        shop.do(c.RemoveNode(name=node))
    tie_to_new_host(shop.state)

    if way_back == "deployment":
        shop.deploy()
    elif way_back == "stack":
        shop.do(c.RollBackStack(name="shop"))
    else:
        for name in ("shop_app", "shop_web"):
            shop.do(c.RollBackService(name=name))
    for _ in range(2):
        shop.settle()
        shop.all_run("n1")
    assert (shop.modes(), shop.networks(), shop.nodes("web")) == (["host", "host"], {True}, {"n1"})
