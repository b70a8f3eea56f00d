"""The fence of a stack with copies, when servers are dead or frozen. On simulated hosts."""

import socket

import pytest
from copied_shop import copied_shop

from raftyard.actors.copies import leases
from raftyard.actors.programs.fence import guard
from raftyard.actors.programs.fence.knocking import knock_at

LEASE = guard.Lease("shop", 2, "b", "10.0.0.2", 7999, ("shop_db",), silence_ms=0, is_confirmed=True)


def look_until(fence, begin_ms, end_ms):
    return [fence.list_fenced(now_ms) for now_ms in range(begin_ms, end_ms + 1, 500)][-1]


def test_a_server_that_keeps_restarting_does_not_keep_the_fence_open():
    fence = guard.Guard()
    fence.follow_server([LEASE], 0)

    assert look_until(fence, 0, 14_000) == []
    fence.follow_server([LEASE._replace(is_confirmed=False)], 14_000)
    assert look_until(fence, 14_000, leases.STOP_MS) == ["shop_db"]
    fence.record_answer(LEASE, leases.STOP_MS)
    assert fence.list_fenced(15_500) == ["shop_db"]
    fence.follow_server([LEASE], 16_000)
    assert fence.list_fenced(16_000) == []


def test_an_answer_from_before_a_stall_confirms_no_lease():
    own = leases.SourceLeases()
    own.follow_order(("b",), ("b",), 0)

    own.restart_leases(20_000)
    own.record_answer("b", 2_000)

    assert own.describe_heirs(20_000) == [("b", 0, False)] and not own.allows_starts(20_000)


@pytest.mark.slow
def test_a_server_that_does_not_greet_is_frozen_also_once_its_backlog_is_full():
    with socket.create_server(("127.0.0.1", 0), backlog=0) as server:
        address = server.getsockname()

        assert [knock_at(*address, timeout_s=0.1) for _ in range(3)] == ["frozen"] * 3

    assert knock_at(*address) == "refused"


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["gone", "frozen"])
def test_a_source_without_its_server_stops_before_the_heir_starts(fault):
    with copied_shop() as shop:
        first, [second] = shop.source, shop.targets

        with shop.sim.break_part(first, "server", fault):
            shop.sim.wait(20)
            assert shop.is_running(first)
            with shop.sim.isolate(first):
                shop.until(lambda: shop.is_running(second), 35)
                shop.sim.wait(1)
                shop.check_old_sources_are_silent()

        shop.until(shop.is_protected)


@pytest.mark.release("long-tests")
def test_frozen_servers_stop_nothing():
    with copied_shop() as shop:
        shop.sim.break_part([*shop.targets, *shop.others], "server", "frozen", for_=45)
        shop.sim.wait(18)
        shop.sim.break_part(shop.source, "server", "frozen", for_=18)
        shop.sim.wait(32)

        shop.until(shop.is_protected)
        assert shop.count_starts() == 2


@pytest.mark.release("long-tests")
def test_a_host_without_its_server_does_not_count_for_the_majority():
    with copied_shop() as shop:
        shop.sim.deploy({"stack": "site", "services": {"web": {"image": "web", "deploy": {"mode": "global"}}}})
        shop.sim.wait(4)
        shop.sim.break_part(shop.others, "server")
        shop.sim.wait(10)

        shop.sim.lose(shop.targets)
        shop.sim.wait(20)

        assert shop.is_running(shop.source)


@pytest.mark.release("long-tests")
@pytest.mark.parametrize("has_server", [True, False])
def test_a_closed_fence_is_reported_and_opens_by_itself(has_server):
    with copied_shop() as shop:
        first, others = shop.source, [*shop.targets, *shop.others]
        if not has_server:
            shop.sim.break_part(first, "server", for_=18)

        with shop.sim.lose(others):
            shop.sim.wait(30)
            assert not shop.running(first) and "fence-closed" in shop.sim.status().problems

        shop.until(shop.is_protected)
        assert (shop.source, shop.lost_s()) == (first, 0)
