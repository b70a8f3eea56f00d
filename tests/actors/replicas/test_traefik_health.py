"""The user's own Traefik only gets containers that listen, and loses them some time before they stop."""

import pytest
from engine_yard import EngineYard

from raftyard.actors.replicas.engine.failed_starts import MAX_FINISH_S
from raftyard.actors.replicas.engine.traefik_health import SETTLE_S
from raftyard.actors.requests import ChangeStack, RemoveStack
from raftyard.actors.runtimes.interface import PortCheck
from raftyard.actors.runtimes.traefik_labels import find_traefik_ports

pytestmark = pytest.mark.slow

PORT = "traefik.http.services.web.loadBalancer.server.port"
WEB = {
    "restart": "always",
    "labels": {PORT: "80"},
    "deploy": {"update_config": {"order": "start-first", "monitor": "0s"}},
}


class TraefikYard(EngineYard):
    def __init__(self, **web):
        super().__init__(nodes=1)
        self.web = WEB | web

    def __enter__(self):
        super().__enter__()
        self.deploy("web:1")
        self.run(3)
        return self

    def deploy(self, image):
        services = {"web": self.web | {"image": image}}
        self.ask(ChangeStack(stack="shop", body={"services": services, "x-raftyard": {"like_compose": True}}))

    def routed(self):
        return [one.id for one in self.engine.seen() if one.state == "running" and one.engine_health != "failing"]


@pytest.mark.parametrize("check", [{}, {"healthcheck": {"test": "true"}}], ids=["listens", "healthy"])
def test_the_old_container_leaves_traefik_after_the_new_one_is_ready_and_before_it_stops(check):
    with TraefikYard(**check) as yard:
        [old] = yard.routed()
        if check:
            yard.engine.start_times_s = {"shop_web": 20}
        else:
            yard.engine.ports["shop_web"] = PortCheck(closed=(80,))
        yard.deploy("web:2")
        yard.run(15)
        assert (yard.routed(), len(yard.running_ids())) == ([old], 2)
        yard.engine.ports.clear()
        yard.until(lambda: old not in yard.routed(), 30)
        assert len(yard.routed()) == 1
        yard.run(SETTLE_S - 0.1)
        assert old in yard.running_ids()
        yard.run(2)
        assert yard.running_ids() == yard.routed() != [old]


@pytest.mark.release("long-tests")
def test_a_release_that_never_listens_is_undone_without_getting_requests():
    with TraefikYard() as yard:
        old = yard.routed()
        yard.engine.ports["shop_web"] = PortCheck(closed=(80,))
        yard.deploy("web:2")
        for _ in range(140):
            yard.run(1)
            assert yard.routed() == old
        yard.run(MAX_FINISH_S)  # It may be migrating.
        assert yard.routed() == old
        assert yard.running_ids() == old


def test_a_restart_of_the_server_keeps_the_route_and_a_crash_gets_it_back():
    with TraefikYard(healthcheck={"test": "true"}) as yard:
        routed = yard.routed()
        yard.kill_program()
        yard.start_program()
        for _ in range(100):
            yard.run(0.05)
            assert yard.routed() == routed
        yard.engine.start_times_s = {"shop_web": 5}
        yard.engine.kill(yard.system.now_ns)
        yard.run(4)
        assert (yard.running_ids(), yard.routed()) == (routed, [])
        yard.run(10)
        assert yard.routed() == routed


def test_the_last_containers_stop_at_once():
    with TraefikYard(scale=2) as yard:
        assert len(yard.routed()) == 2
        yard.ask(RemoveStack(stack="shop"))
        yard.run(1)
        assert not yard.running_ids()


@pytest.mark.parametrize(
    "web",
    [{"labels": {}}, {"labels": {"traefik.enable": "False"}}, {"deploy": {}}, {"x-raftyard": {"domains": ["a.test"]}}],
)
def test_other_services_keep_the_health_that_compose_would_give_them(web):
    with TraefikYard(**web) as yard:
        assert [one.shows_health for one in yard.engine.seen()] == [False]


@pytest.mark.parametrize(
    ("labels", "ports"),
    [
        ({PORT: "3000"}, (3000,)),
        ({}, (80,)),
        ({PORT: "99999"}, (80,)),
        ({"traefik.udp.routers.dns.service": "dns"}, ()),
        ({PORT: "9999", "traefik.http.routers.dashboard.service": "api@internal"}, ()),
    ],
)
def test_traefik_uses_the_port_in_the_labels_or_the_lowest_exposed_one(labels, ports):
    assert find_traefik_ports(labels, (443, 80)) == ports
