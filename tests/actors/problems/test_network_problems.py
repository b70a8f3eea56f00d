"""Networks that do not connect the hosts on which they have replicas."""

from types import SimpleNamespace

from raftyard.actors.problems.engines import EngineHealth, engine_problems
from raftyard.actors.runtimes.containers.networks.spanning_networks import _blocked

WELL = {"kind": "container", "away": "", "ports": [], "unhealthy": {}}


def blocked(*hosts: str) -> str:
    return _blocked(hosts, SimpleNamespace(mode="encrypted", port=7999), has_user_chain=True)


def reasons(**why: str | None) -> list[str]:
    """None: the host has no replica."""
    engines: list[EngineHealth] = [
        WELL | {"host": host, "networks": {} if reason is None else {"shop": reason}} for host, reason in why.items()
    ]
    return [one["reason"] for one in engine_problems(engines)]


def test_each_host_has_its_own_reason() -> None:
    found = reasons(a="STACK_NETWORK=local is set", b="", c="there is no WireGuard")
    assert found == ["a: STACK_NETWORK=local is set. c: There is no WireGuard."]


def test_the_firewall_is_blamed_if_a_host_sends_and_nothing_arrives() -> None:
    assert "iptables" in reasons(a=blocked("b"), b="")[0]
    assert "iptables" in reasons(a=blocked("b", "c"), b=blocked("a"), c=None)[0]
    assert "iptables" in reasons(a=blocked("the engine on another machine"), b="")[0]


def test_the_firewall_is_not_blamed_for_a_host_that_sends_nothing() -> None:
    assert reasons(a=blocked("c"), b=blocked("c"), c=None) == []
    assert reasons(a=blocked("fd00::3"), b="", **{"[fd00::3]": None}) == []
    assert reasons(a=blocked("c"), c="there is no WireGuard") == ["There is no WireGuard."]


def test_a_reason_that_all_hosts_have_is_given_once() -> None:
    assert reasons(a="STACK_NETWORK=local is set", b="STACK_NETWORK=local is set") == ["STACK_NETWORK=local is set."]


def test_a_network_on_a_single_host_need_not_reach_others() -> None:
    assert reasons(a="there is no WireGuard") == []


def test_several_engines_of_one_host_have_networks_of_their_own() -> None:
    engines: list[EngineHealth] = [
        {"kind": "container", "away": "", "ports": [], "unhealthy": {}, "networks": {"shop": reason}}
        for reason in ("", "only one engine of a machine can be connected to others")
    ]
    [found] = engine_problems(engines)
    assert found["sentence"] == ("Replicas in the network shop on different container engines cannot reach each other.")
