"""All replicas on a host agree on whether a network is internal, whichever version they have."""

import pytest
from engine_yard import EngineYard

from raftyard.actors.requests import ChangeStack, DescribePlan, RestartService
from raftyard.actors.runtimes.containers.endpoints import networks_of

pytestmark = pytest.mark.slow


def write_file(internal, *, left_out="", **web):
    services = {"web": {"image": "web", "ports": ["80:80"]} | web, "db": {"image": "db"}}
    if left_out:
        services[left_out]["profiles"] = ["other"]
    return {"services": services, "networks": {"default": {"internal": internal}}, "x-raftyard": {"like_compose": True}}


class Server(EngineYard):
    """One host, which records each created replica as (service, whether it asks for an internal network)."""

    def __init__(self):
        super().__init__(nodes=1)
        self.created = []
        create = self.engine._create

        def record(wanted):
            self.created.append((wanted.service, networks_of(wanted)["shop_default"].internal))
            return create(wanted)

        self.engine._create = record

    def up(self, file):
        """Deploy a file, and return the replicas that it creates."""
        self.created.clear()
        self.ask(ChangeStack(stack="shop", body={"document": file}))
        self.run(40)
        return sorted(self.created)

    def restart(self, service):
        self.created.clear()
        self.ask(RestartService(service=service))
        self.run(20)
        return self.created

    def plan(self, file):
        return self.ask(DescribePlan(body={"stack": {"name": "shop", "document": file, "profiles": []}}))


@pytest.fixture
def server():
    with Server() as server:
        yield server


@pytest.mark.parametrize("internal", [True, False])
def test_each_service_restarts_once(server, internal):
    server.up(write_file(not internal))
    assert server.up(write_file(internal)) == [("shop_db", internal), ("shop_web", internal)]
    assert server.up(write_file(internal)) == []


def test_a_service_that_was_left_out_does_not_open_the_network_again(server):
    server.up(write_file(False))
    new_containers = {"x-raftyard": {"like_compose": False}}  # Otherwise, a restart keeps the container.
    assert server.up(write_file(True, left_out="db") | new_containers) == [("shop_web", True)]
    assert server.restart("shop_db") == [("shop_db", True)]


def test_a_network_stays_internal_while_any_service_says_so(server):
    server.up(write_file(True))
    assert "network-opened" not in str(server.plan(write_file(False, left_out="db")))
    assert server.up(write_file(False, left_out="db")) == [("shop_web", True)]
    assert [danger["kind"] for danger in server.plan(write_file(False))["dangers"]] == ["network-opened"]
    assert server.up(write_file(False)) == [("shop_db", False)]


def test_a_plan_warns_of_an_opened_network_and_says_why_a_site_stops_first(server):
    site = {"x-raftyard": {"domains": ["shop.test:80"]}, "ports": []}
    server.up(write_file(False, **site))
    closing = server.plan(write_file(True, **site))
    assert "dangers" not in closing and "the setting `internal` of its network default has changed" in str(closing)
    assert "runs_once" not in str(closing)
    server.up(write_file(True, **site))
    assert [danger["kind"] for danger in server.plan(write_file(False, **site))["dangers"]] == ["network-opened"]
