"""Drains and shutdowns pass a stack with copies on without loss, or let it wait. On simulated hosts."""

from contextlib import nullcontext

import pytest
from copied_shop import copied_shop

from raftyard.actors.copies.handovers import MAX_SHUTDOWN_S
from raftyard.actors.requests import DescribeDrains
from raftyard.actors.scenarios import StepFailed

pytestmark = pytest.mark.slow


def is_off(shop, node):
    return not shop.sim.hosts.find_host(node).has_power


def test_a_shutdown_hands_the_stack_over_at_once_and_leaves_nothing():
    with copied_shop() as shop:
        first, [second] = shop.source, shop.targets
        shop.sim.wait(7)

        with shop.sim.reboot(first, for_=300):
            shop.until(lambda: shop.is_running(second) and is_off(shop, first), 8)
            shop.sim.wait(15)
        shop.until(shop.is_protected)

        assert (shop.lost_s(), shop.pool.takeover, shop.count_full_copies()) == (0, None, 1)
        assert not shop.engine(first).volumes.named
        assert "All is well" in str(shop.sim.status())


@pytest.mark.release("long-tests")
@pytest.mark.parametrize("is_drained", [False, True])
def test_hosts_reboot_in_turn_without_loss(is_drained):
    with copied_shop() as shop:
        for node in (shop.source, *shop.targets, *shop.others):
            with shop.sim.drain(node, within="20s") if is_drained else nullcontext():
                assert not is_drained or (shop.is_running() and not shop.running(node))
                with shop.sim.reboot(node, for_=300):
                    shop.sim.wait(14)
                    assert shop.is_running()
                shop.sim.wait(3)

        shop.until(shop.is_protected)
        assert shop.lost_s() == 0


def test_a_source_that_is_off_before_it_learns_of_the_handover_keeps_no_data():
    with copied_shop() as shop:
        first, [second] = shop.source, shop.targets
        copies = shop.engine(second).pools

        def has_last_copy():
            since = shop.pool.handover and shop.pool.handover.stopped_since
            return since and any(f"-{since}-" in name for name in copies.all["shop"].snapshots)

        with shop.sim.reboot(first, for_=300):
            assert shop.sim.hosts.run_until(has_last_copy, 10)
            with shop.sim.lose(first):
                shop.until(lambda: shop.is_running(second), 10)
        shop.until(shop.is_protected)

        assert shop.lost_s() == 0 and not shop.engine(first).volumes.named


@pytest.mark.release("long-tests")
@pytest.mark.parametrize("ending", ["return", "accept-loss"])
def test_without_a_last_copy_the_stack_waits_for_its_host(ending):
    with copied_shop() as shop:
        first, [second] = shop.source, shop.targets
        shop.engine(second).pools.refusal = "the disk is full"

        with shop.sim.reboot(first, for_=300):
            shop.until(lambda: is_off(shop, first), 15)
            shop.engine(second).pools.refusal = ""
            shop.sim.wait(100)
            assert not shop.is_running() and "takeover-blocked" in shop.sim.status().problems
            if ending == "accept-loss":
                with pytest.raises(StepFailed, match="--accept-loss"):
                    shop.use(second, accept_loss=False)
                shop.use(second)
                shop.until(lambda: shop.is_running(second), 10)
        shop.until(shop.is_protected)

        assert (shop.lost_s() > 0) == (ending == "accept-loss")
        shop.check_nothing_is_deleted()


@pytest.mark.release("long-tests")
def test_a_replica_that_does_not_stop_delays_a_shutdown_for_a_limited_time():
    with copied_shop() as shop:
        shop.deploy(slow={"image": "db", "volumes": ["more:/data"], "stop_grace_period": "10m"})
        shop.until(lambda: "shop_slow" in shop.running(shop.source) and shop.is_protected())
        first = shop.source
        for replica in shop.engine(first)._replicas.values():
            replica.ignores_stop = True

        with shop.sim.reboot(first, for_=300):
            shop.until(lambda: is_off(shop, first), MAX_SHUTDOWN_S + 1)
            shop.sim.wait(35)
        shop.until(shop.is_protected)

        assert (shop.source, shop.lost_s()) == (first, 0)


@pytest.mark.release("long-tests")
@pytest.mark.parametrize("is_target_first", [False, True])
def test_after_a_shutdown_without_a_leader_the_stack_waits_too(is_target_first):
    with copied_shop(hosts=5) as shop:
        first, [second], others = shop.source, shop.targets, shop.others
        shop.sim.reboot([*others, second] if is_target_first else others, for_=20)
        shop.sim.wait(0.5)

        with shop.sim.reboot(first, for_=300):
            shop.sim.wait(14)
            shop.sim.break_part(second, "server", for_=1)
            shop.sim.wait(50)
        shop.until(shop.is_protected)

        assert (shop.source, shop.lost_s()) == (first, 0)


def test_a_drain_that_cannot_hand_over_says_so_and_stops_nothing():
    with copied_shop() as shop:
        first, [second] = shop.source, shop.targets
        other_drain = shop.sim.drain(second, within="10s")

        shop.sim.drain(first, within="10s")

        [node] = [one for one in shop.sim.ask(DescribeDrains(), "drains")["nodes"] if one["id"] == first]
        assert not node["can_reboot"] and "until a copy can take over" in node["remaining"][0]["sentence"]
        assert shop.count_starts() == 2

        other_drain.undo()
        shop.until(lambda: shop.source == second)


def test_a_drain_starts_the_stack_again_if_the_last_copy_fails():
    with copied_shop() as shop:
        first, [second] = shop.source, shop.targets
        shop.sim.drain(first)
        assert shop.sim.hosts.run_until(lambda: shop.pool.handover, 5)

        shop.engine(second).pools.refusal = "the disk is full"

        shop.until(lambda: shop.count_starts() == 4 and shop.is_running(first), 20)
        shop.sim.wait(30)
        assert (shop.count_starts(), shop.lost_s()) == (4, 0)
        [node] = shop.sim.ask(DescribeDrains(), "drains")["nodes"]
        assert node["remaining"][0]["reason"] == f"{second} reports: the disk is full"
