"""Hosts do not serve outdated routes, and a new guard only counts once all reachable hosts enforce it."""

from collections.abc import Iterator
from typing import Any

import pytest
from shop_hosts import ShopHosts

from raftyard.actors.messages import DOMAIN_PUBLISHER, HOST
from raftyard.actors.messages.conditions import HOST_CONDITIONS, ProbeResult
from raftyard.actors.requests import ChangeService, DescribeRollout
from raftyard.actors.rollouts.waiting import versions_in

pytestmark = pytest.mark.slow
WIKI = "wiki.example.com"


class WikiHosts(ShopHosts):
    """The wiki runs on alder, and is open to everyone."""

    step_s = 0.01

    def __init__(self) -> None:
        super().__init__()
        assert self.verdict(self.change_wiki())["state"] == "succeeded"

    def change_wiki(self, *allow: str, image: str = "wiki") -> DescribeRollout:
        body = {
            "image": image,
            "placement": {"constraints": ["node.hostname==alder"]},
            "domains": [{"name": WIKI, "target": 80} | ({"allow": list(allow)} if allow else {})],
        }
        answer = self.ask("a", ChangeService(service="wiki", body=body))
        return DescribeRollout(services=versions_in([answer]), max_monitor_s=0)

    def verdict(self, question: DescribeRollout) -> Any:
        return self.until(lambda: self.run(0.3) or ((found := self.ask("a", question))["is_final"] and found), 45)

    def allowed(self, host: str) -> dict[str, tuple[str, ...]]:
        """The addresses that the guard of each domain lets in. Empty: all."""
        routes = self.hosts[host].settings.websites.server.routes
        return {route.domain: route.settings.allow if route.settings else () for route in routes}


@pytest.fixture
def hosts() -> Iterator[WikiHosts]:
    with WikiHosts() as made:
        yield made


def test_a_host_that_cannot_store_a_guard_closes_that_domain_and_fails_the_change(hosts: WikiHosts) -> None:
    with hosts.broken_disk("c", "read-only"):
        question = hosts.change_wiki("10.0.0.0/8")
        verdict = hosts.verdict(question)

        assert verdict["state"] == "failed"
        assert f"wiki cannot be reached at {WIKI} on c" in verdict["message"] and "Read-only" in verdict["message"]
        assert WIKI not in hosts.allowed("c") and "shop.example.com" in hosts.allowed("c")
        assert [one["service"] for one in verdict["problems"] if one["kind"] == "domain-closed"] == ["wiki"]
    hosts.run(2)

    assert [hosts.allowed(host)[WIKI] for host in "abc"] == 3 * [("10.0.0.0/8",)]
    assert hosts.ask("a", question)["state"] == "succeeded"


def test_outdated_routes_are_a_fault_of_their_host(hosts: WikiHosts, monkeypatch: pytest.MonkeyPatch) -> None:
    faults: list[str] = []
    context = type(hosts.system("c").peek(DOMAIN_PUBLISHER).context)
    send, is_alive = context.send, context.is_alive

    def record(self: Any, to: str, message: Any) -> None:
        if isinstance(message, ProbeResult) and message.part == "routes":
            faults.append(message.fault)
        send(self, to, message)

    monkeypatch.setattr(context, "send", record)
    monkeypatch.setattr(context, "is_alive", lambda self, name: name == HOST_CONDITIONS or is_alive(self, name))
    with hosts.broken_disk("c", "exhausted"):
        hosts.change_wiki("10.0.0.0/8")
        hosts.run(3)
    hosts.run(3)

    assert faults[-3:] == [*2 * [f"the new routes of {WIKI} cannot be stored"], ""]


def test_a_change_waits_for_a_host_that_does_not_confirm_its_guard(hosts: WikiHosts) -> None:
    hosts.system("c").pause(DOMAIN_PUBLISHER)
    question = hosts.change_wiki("10.0.0.0/8")
    assert "waiting until all hosts have its guards" in hosts.ask("a", question)["message"]
    assert "The password and IP allowlist of wiki are not enforced yet on c." in hosts.verdict(question)["message"]

    hosts.system("c").resume(DOMAIN_PUBLISHER)
    hosts.run(1)

    assert hosts.ask("a", question)["state"] == "succeeded"


def test_neither_a_lost_host_nor_a_disk_delays_what_does_not_depend_on_it(hosts: WikiHosts) -> None:
    assert hosts.verdict(hosts.change_wiki("10.0.0.0/8"))["state"] == "succeeded"
    with hosts.broken_disk("c", "read-only"):
        assert hosts.verdict(hosts.change_wiki("10.0.0.0/8", image="wiki:2"))["state"] == "succeeded"
    hosts.kill("c")
    assert hosts.verdict(hosts.change_wiki("10.1.0.0/16", image="wiki:2"))["state"] == "succeeded"


def test_a_guard_reaches_a_host_whose_actors_have_crashed_again_and_again(hosts: WikiHosts) -> None:
    system = hosts.system("c")
    for _ in range(5):
        hosts.until(lambda: system.is_alive(HOST))
        system.crash(HOST)
        hosts.run(0.1)

    assert hosts.verdict(hosts.change_wiki("10.0.0.0/8"))["state"] == "succeeded"
    assert hosts.allowed("c")[WIKI] == ("10.0.0.0/8",)


def test_a_host_that_cannot_follow_the_log_prefers_the_replicas_of_others(hosts: WikiHosts) -> None:
    def routes(host: str, service: str) -> tuple[int, int]:
        """The number of own replicas and of other hosts that get its clients."""
        proxy = hosts.hosts[host].settings.proxy
        (key,) = [key for key in proxy.served if key[1] == service]
        return len(proxy.served[key]), len(proxy.elsewhere[key])

    assert routes("b", "shop_web") == routes("c", "shop_web") == (1, 2)
    with hosts.broken_disk("b", "read-only"):
        hosts.change_wiki(image="wiki:2")
        hosts.run(3)
        assert (routes("b", "shop_web"), routes("c", "shop_web")) == ((0, 2), (1, 1))
        assert (routes("b", "shop_db"), routes("c", "shop_db")) == ((1, 0), (0, 1)), "no other host has the database"
    hosts.run(15)

    assert routes("b", "shop_web") == routes("c", "shop_web") == (1, 2)
