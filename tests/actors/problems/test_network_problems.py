"""Networks that do not connect the hosts on which they have replicas."""

from __future__ import annotations

from raftyard.actors.problems.engines import EngineHealth, engine_problems


def reasons(**why: str) -> list[str]:
    engines: list[EngineHealth] = [
        {"kind": "container", "away": "", "ports": [], "unhealthy": {}, "host": host, "networks": {"shop": reason}}
        for host, reason in why.items()
    ]
    return [one["reason"] for one in engine_problems(engines)]


def test_each_host_has_its_own_reason() -> None:
    found = reasons(a="no packets arrive from c", b="", c="there is no WireGuard")
    assert found == ["a: No packets arrive from c. c: There is no WireGuard."]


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
    assert found["sentence"] == (
        "Replicas in the network shop on different container engines do not reach each other."
    )
