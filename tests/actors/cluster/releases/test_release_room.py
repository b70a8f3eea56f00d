"""A release only starts a new replica beside the old one where there is memory for both."""

import pytest
from released_shop import released_shop

from raftyard.actors.requests import DescribeRollout

pytestmark = pytest.mark.slow


def site(release, port=8080, scale=1, **update):
    return {
        "image": f"shop:{release}",
        "ports": [f"{port}:80"],
        "scale": scale,
        "deploy": {"update_config": {"monitor": "1s"} | update},
        "x-raftyard": {"simulate": {"usage": {"memory_mib": 100}}},
    }


def count_most_running(shop, seconds=6):
    """Return the most replicas that each host has at once."""
    counts = []
    for _ in range(50 * seconds):
        shop.sim.wait(0.02)
        counts.append([sum(one.state == "running" for one in host.engine.seen()) for host in shop.hosts])
    return [max(of_host) for of_host in zip(*counts, strict=True)]


@pytest.mark.parametrize(("scale", "memory_mib", "most"), [(1, 150, 1), (1, 200, 2), (3, 350, 3), (3, 400, 4)])
def test_without_memory_for_a_canary_a_release_stops_first_and_says_why(scale, memory_mib, most):
    with released_shop() as shop:
        shop.hosts[0].engine.memory_mib = memory_mib
        shop.follow(shop.deploy({"web": site(1, scale=scale)}))
        changed = shop.deploy({"web": site(2, scale=scale)})
        assert count_most_running(shop) == [most]
        [verdict] = shop.follow(changed)["services"]
        assert (verdict["state"], shop.running("web")) == ("succeeded", {2})
        assert ("needs 100 MiB of memory, and 50 MiB are free" in str(verdict)) == (most == scale)


def test_two_services_do_not_count_on_the_same_memory():
    with released_shop() as shop:
        shop.hosts[0].engine.memory_mib = 350
        shop.follow(shop.deploy({"web": site(1), "api": site(1, 8081)}))
        shop.deploy({"web": site(2), "api": site(2, 8081)})
        assert (count_most_running(shop), shop.running("web"), shop.running("api")) == ([3], {2}, {2})


def test_an_explicit_start_first_waits_until_there_is_memory():
    with released_shop() as shop:
        shop.hosts[0].engine.memory_mib = 150
        shop.follow(shop.deploy({"web": site(1)}))
        changed = shop.deploy({"web": site(2, order="start-first")})
        shop.wait(8)
        assert shop.running("web") == {1}
        assert "start-first needs 100 MiB" in shop.sim.ask(DescribeRollout(stack="shop"), "the verdict")["message"]
        shop.hosts[0].engine.memory_mib = 250
        assert shop.follow(changed)["state"] == "succeeded"


def test_a_canary_starts_on_another_host_that_has_the_memory():
    with released_shop(3) as shop:
        for host in shop.hosts:
            host.engine.memory_mib = 150
        shop.follow(shop.deploy({"web": site(1)}))
        shop.deploy({"web": site(2)})
        assert (sorted(count_most_running(shop)), shop.running("web")) == ([0, 1, 1], {2})


def test_a_verdict_names_whatever_ran_out_of_memory_meanwhile():
    database = {"image": "db:1", "restart": "always"}
    with released_shop() as shop:
        shop.follow(shop.deploy({"db": database}))
        changed = shop.deploy({"db": database, "web": site(1)})
        shop.hosts[0].engine.kill(shop.sim.now_ns, why="out of memory: its host had none left")
        [problem] = shop.follow(changed)["problems"]
        assert problem["sentence"] == "shop_db was killed, because its host ran out of memory."
        assert not shop.follow(shop.deploy({"db": database, "web": site(2)}))["problems"]
