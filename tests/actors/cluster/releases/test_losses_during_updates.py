"""Old replicas that are lost while the new version is still starting return at once."""

import pytest
from released_shop import released_shop

from raftyard.actors.state.tables.version_that_ran import MAX_RETURNS

pytestmark = pytest.mark.slow


def begin_slow_release(shop, release=2, start_s=9_000, **keys):
    services = shop.services(release)
    services["web"] |= {"x-raftyard": {"simulate": {"start_s": start_s}}, **keys}
    changed = shop.deploy(services)
    shop.wait(8)
    assert shop.running("web") == {1, release}
    return changed


def list_web(shop, release):
    replicas = shop.hosts[0].engine._replicas.values()
    running = [replica for replica in replicas if replica.state == "running" and replica.wanted.service == "shop_web"]
    return [replica for replica in running if replica.wanted.spec.image == f"shop:{release}"]


def crash_old_replicas(shop):
    for replica in list_web(shop, 1):
        shop.hosts[0].engine.signal_replica(shop.sim.now_ns, replica.id, is_kill=True)
    shop.wait(3)


@pytest.mark.parametrize(("replicas", "keys"), [(1, {}), (3, {}), (1, {"mem_reservation": "64m"})])
def test_crashed_replicas_return_and_the_update_continues(replicas, keys):
    with released_shop(replicas=replicas) as shop:
        shop.release(1)
        changed = begin_slow_release(shop, start_s=14, **keys)
        crash_old_replicas(shop)
        assert (len(list_web(shop, 1)), len(list_web(shop, 2))) == (replicas, 1)
        assert shop.hosts_serving(1)
        assert shop.follow(changed)["state"] == "succeeded"
        assert (len(list_web(shop, 1)), len(list_web(shop, 2))) == (0, replicas)


@pytest.mark.parametrize(("hosts", "replicas"), [(1, 1), (1, 2), (3, 1)])
def test_the_old_version_serves_after_a_power_cut(hosts, replicas):
    with released_shop(hosts, replicas) as shop:
        shop.release(1)
        begin_slow_release(shop)
        [host] = shop.hosts_serving(1)
        shop.sim.hosts.power_off(host, is_orderly=False)
        if hosts == 1:
            shop.sim.hosts.start_server(host)
        shop.wait(20)
        assert shop.hosts_serving(1)


def test_the_old_version_returns_beside_the_second_attempt():
    with released_shop() as shop:
        shop.release(1)
        begin_slow_release(shop)
        begin_slow_release(shop, 3)
        crash_old_replicas(shop)
        assert shop.running("web") == {1, 3}


def test_an_old_version_that_keeps_crashing_is_left_to_the_update():
    with released_shop() as shop:
        shop.release(1)
        changed = begin_slow_release(shop, start_s=30)
        for _ in range(MAX_RETURNS + 2):
            crash_old_replicas(shop)
        assert shop.started.count(("web", 1)) == 1 + MAX_RETURNS
        assert shop.follow(changed)["state"] == "succeeded"


def test_replicas_that_crash_in_turn_do_not_use_up_each_others_returns():
    with released_shop(replicas=2) as shop:
        shop.release(1)
        begin_slow_release(shop)
        for _ in range(MAX_RETURNS + 1):
            shop.hosts[0].engine.signal_replica(shop.sim.now_ns, list_web(shop, 1)[0].id, is_kill=True)
            shop.wait(3)
        assert len(list_web(shop, 1)) == 2
