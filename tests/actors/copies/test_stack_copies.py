"""Stacks with copies, on simulated hosts."""

from functools import partial

import pytest
from copied_shop import VOLUMES, copied_shop

from raftyard.actors.requests import RemoveVolume, UpdateNodeRequest
from raftyard.actors.runtimes.simulated.steps import Step
from raftyard.actors.scenarios import StepFailed
from raftyard.actors.state.machine import ClusterState

pytestmark = pytest.mark.slow

BACKUP = {"backup": {"to": "s3:example.com/backups", "password": "secret"}}


def test_a_stack_survives_its_host_which_returns_as_a_target_with_its_later_writes():
    with copied_shop() as shop:
        first, [second], epoch = shop.source, shop.targets, shop.pool.epoch
        shop.sim.wait(15)

        with shop.sim.lose(first):
            shop.until(lambda: shop.is_running(second), 30)
        shop.until(shop.is_protected)

        assert (shop.source, shop.targets, shop.engine(first).pools.full_copies) == (second, [first], 0)
        assert 0 < shop.lost_s() <= 11
        assert sorted(shop.engine(first).volumes.named) == [f"{name}.replaced-{epoch}" for name in VOLUMES]
        shop.check_nothing_is_deleted()
        restored = ClusterState()
        restored.restore(shop.state.snapshot())
        assert restored.volume_table().pools == {"shop": shop.pool}


def test_rounds_add_no_log_entries_and_no_snapshots():
    with copied_shop() as shop:
        shop.sim.wait(15)
        index = shop.state.applied_index

        shop.sim.wait(60)

        assert shop.state.applied_index == index
        assert [len(shop.engine(node).pools.open("shop").snapshots) for node in (shop.source, *shop.targets)] == [2, 2]


def test_an_idle_stack_takes_few_snapshots_and_its_takeover_names_the_last_round(monkeypatch):
    with copied_shop() as shop:
        first, [second] = shop.source, shop.targets
        # Simulated replicas always write.
        monkeypatch.setattr(shop.engine(first).pools, "is_current", lambda *_: True)
        list_copies = partial(shop.engine(second).pools.open, "shop")
        before = list_copies()
        shop.until(lambda: list_copies() != before, 52)
        before = list_copies()

        shop.sim.wait(42)
        assert list_copies() == before
        shop.sim.lose(first)
        shop.until(lambda: shop.is_running(second), 30)

        assert 25_000 < shop.pool.takeover.at_ms - shop.pool.takeover.data_ms < 32_000


def test_a_source_in_a_minority_kills_its_replicas_before_the_heir_starts():
    with copied_shop(hosts=5) as shop:
        first, [second], (neighbour, *others) = shop.source, shop.targets, shop.others
        for replica in shop.engine(first)._replicas.values():
            replica.ignores_stop = True
        shop.lose_fence_program(first)

        shop.sim.partition([[first, neighbour], [second, *others]])

        shop.until(lambda: shop.is_running(second), 35)
        assert not shop.running(first)


def test_after_a_short_partition_fenced_replicas_start_again_without_loss():
    with copied_shop() as shop:
        first = shop.source

        with shop.sim.isolate(first):
            shop.until(lambda: not shop.running(first), 16)

        shop.until(shop.is_protected)
        assert (shop.source, shop.lost_s()) == (first, 0)


def test_a_server_that_restarts_without_a_leader_still_closes_the_fence():
    with copied_shop() as shop:
        first, [second] = shop.source, shop.targets

        shop.lose_fence_program(first)
        shop.sim.isolate(first)
        shop.sim.break_part(first, "server", for_=2)

        shop.until(lambda: shop.is_running(second), 35)
        assert not shop.running(first)


@pytest.mark.release("long-tests")
def test_losing_the_other_hosts_one_after_the_other_stops_nothing():
    with copied_shop() as shop:
        for node in (*shop.others, *shop.targets):
            shop.sim.lose(node)
            shop.sim.wait(25)

        assert shop.is_running() and shop.count_starts() == 2


@pytest.mark.release("long-tests")
def test_an_heir_that_only_the_source_cannot_reach_is_demoted():
    with copied_shop(hosts=5) as shop:
        shop.sim.break_part(shop.source, "path", to=shop.targets[0])
        shop.sim.wait(25)

        assert not shop.pool.targets[0].heir_since
        assert shop.is_running() and shop.count_starts() == 2


@pytest.mark.release("long-tests")
def test_a_lost_target_stops_nothing_and_is_replaced_after_five_minutes():
    with copied_shop() as shop:
        [target], [third] = shop.targets, shop.others

        with shop.sim.lose(target):
            shop.sim.wait(280)
            assert shop.targets == [target]
            shop.until(lambda: shop.engine(third).pools.full_copies)
        shop.until(lambda: shop.is_protected() and not shop.pool.retired)

        assert shop.count_starts() == 2
        assert not shop.engine(*shop.others).pools.all


@pytest.mark.release("long-tests")
def test_stopped_servers_cause_no_takeover_no_stop_and_no_full_copy():
    with copied_shop() as shop:
        first, others = shop.source, [*shop.targets, *shop.others]
        shop.sim.break_part(first, "connector", "frozen")  # Without it, the node counts as down.

        for nodes in ([first], others, [first, *others]):
            with shop.sim.break_part(nodes, "server"):
                shop.sim.wait(40)
            shop.sim.wait(15)

        shop.until(shop.is_protected)
        assert (shop.source, shop.count_starts(), shop.count_full_copies()) == (first, 2, 1)


@pytest.mark.release("long-tests")
def test_an_old_copy_only_takes_over_if_a_user_accepts_the_loss():
    with copied_shop() as shop:
        first, [second] = shop.source, shop.targets
        shop.engine(second).pools.refusal = "the disk is full"
        shop.sim.wait(295)
        assert shop.count_starts() == 2
        with pytest.raises(StepFailed, match="volume move"):
            shop.use(second)
        shop.engine(*shop.others).pools.refusal = "the disk is full"
        shop.sim.wait(20)

        shop.sim.lose(first)
        shop.sim.wait(40)

        assert not shop.is_running()
        with pytest.raises(StepFailed, match="--accept-loss"):
            shop.use(second, accept_loss=False)
        shop.use(second)
        shop.until(lambda: shop.is_running(second), 10)


def test_a_takeover_by_hand_waits_for_the_fence():
    with copied_shop() as shop:
        first, [second] = shop.source, shop.targets
        shop.sim.settings(replace_after_s=2)
        shop.sim.isolate(first)
        shop.until(lambda: shop.state.node(first).status == "down", 10)

        shop.use(second)

        shop.until(lambda: shop.is_running(second), 30)
        assert not shop.running(first)


@pytest.mark.release("long-tests")
def test_a_source_that_has_lost_its_pool_does_not_overwrite_the_copy():
    with copied_shop() as shop:
        first, [second] = shop.source, shop.targets
        shop.sim.wait(30)

        with shop.sim.lose(first):
            shop.engine(first).pools.all.clear()
            shop.engine(first).volumes.named.clear()
        shop.sim.wait(30)

        assert not shop.running(first)
        shop.use(second)
        shop.until(shop.is_protected)
        assert shop.source == second and shop.lost_s() <= 11


@pytest.mark.release("long-tests")
def test_of_two_heirs_the_one_with_the_newer_copy_takes_over():
    with copied_shop(copies=3) as shop:
        behind, ahead = shop.targets
        shop.engine(behind).pools.refusal = "the disk is full"
        shop.sim.wait(25)

        shop.sim.lose(shop.source)

        shop.until(lambda: shop.is_running(ahead), 30)


def test_drains_and_moves_lose_nothing_and_leave_nothing():
    with copied_shop() as shop:
        first, [second], [third] = shop.source, shop.targets, shop.others

        drain = {"availability": "drain", "drain": {"move_volumes": True}}
        shop.sim.ask(UpdateNodeRequest(node=first, body=drain), "drain")
        shop.until(lambda: shop.is_running(second), 15)
        shop.move(third)
        shop.until(lambda: shop.is_running(third) and shop.is_protected())

        assert (shop.lost_s(), shop.targets, shop.count_full_copies()) == (0, [second], 2)
        assert not shop.engine(first).volumes.named and not shop.engine(second).volumes.named


def test_enabling_copies_moves_volumes_to_one_host_and_disabling_them_leaves_ordinary_volumes():
    with copied_shop(copies=1) as shop:
        assert not any(map(shop.is_running, shop.sim.names())), "the volumes are on different hosts"

        shop.deploy(2)
        shop.until(shop.is_protected)
        shop.deploy(2, cache={"image": "redis", "volumes": ["more:/data"]})
        shop.until(lambda: "shop_cache" in shop.running(shop.source) and shop.is_protected())
        shop.deploy(1)
        shop.until(lambda: shop.pool is None and shop.is_running())
        shop.sim.wait(2)

        assert shop.lost_s() == 0
        assert not any(host.engine.pools.all or host.engine.pools.notes for host in shop.sim.hosts.hosts)


def test_a_pool_that_cannot_be_created_stops_nothing():
    with copied_shop(copies=1) as shop:
        for host in shop.sim.hosts.hosts:
            host.engine.pools.refusal = "the disk is full"

        shop.deploy(2)
        shop.sim.wait(20)

        assert shop.is_running() and shop.count_starts() == 2


def remove_slowly(remove, name):
    for _ in range(20):
        yield Step(kind="list")
    yield from remove(name)


def test_copies_outlive_their_stack_until_its_volumes_are_removed():
    with copied_shop() as shop:
        source = shop.source
        shop.sim.undeploy("shop", within="20s")
        shop.sim.wait(12)
        assert shop.pool.volumes == VOLUMES

        volumes = shop.engine(source).volumes
        volumes.remove = partial(remove_slowly, volumes.remove)
        for name in VOLUMES:
            shop.sim.ask(RemoveVolume(volume=name, node=source, accept_loss=True), "remove")

        shop.until(lambda: shop.pool is None)
        assert not any(host.engine.pools.all or host.engine.volumes.named for host in shop.sim.hosts.hosts)


@pytest.mark.release("long-tests")
def test_cleaning_up_after_a_lost_source_does_not_delete_the_copy():
    with copied_shop() as shop:
        first, [second] = shop.source, shop.targets
        shop.sim.undeploy("shop", within="20s")
        shop.sim.wait(12)
        shop.sim.lose(first)
        shop.sim.wait(15)

        with pytest.raises(StepFailed, match="would also delete the copy"):
            shop.sim.ask(RemoveVolume(volume="shop_data", node=first, accept_loss=True), "remove")
        shop.sim.remove(first)
        shop.use(second)
        shop.deploy()

        shop.until(lambda: shop.is_running(second))
        assert shop.lost_s() == 0


@pytest.mark.release("long-tests")
def test_a_copy_is_preferred_to_a_backup_and_backups_continue_after_the_takeover():
    with copied_shop(data=BACKUP | {"on_loss": {"restore_after": "5s"}}) as shop:
        [second] = shop.targets
        shop.sim.backup("shop_data", within="30s")

        with shop.sim.lose(shop.source):
            shop.until(lambda: shop.is_running(second), 30)
            assert not shop.sim.view.happened("volume-restored")
            shop.sim.backup("shop_data", within="30s")
            shop.sim.restore_volume("shop_data", within="30s")

        shop.until(shop.is_protected)


@pytest.mark.release("long-tests")
def test_a_copy_is_kept_if_the_stack_continues_with_other_data():
    with copied_shop(data=BACKUP) as shop:
        [second], epoch = shop.targets, shop.pool.epoch
        shop.sim.backup("shop_data", within="30s")
        shop.sim.lose(shop.source)
        shop.sim.wait(14)

        shop.sim.restore_volume("shop_data", on=second, within="30s")

        shop.until(lambda: f"shop_data.replaced-{epoch}" in shop.engine(second).volumes.named)
        shop.until(lambda: "shop_db" in shop.running(second))
        shop.until(lambda: "data-kept" in shop.list_problems())


@pytest.mark.release("long-tests")
@pytest.mark.parametrize("hosts", [1, 2])
def test_without_a_third_host_there_is_no_fence(hosts):
    with copied_shop(hosts=hosts) as shop:
        shop.sim.wait(5)
        assert shop.count_full_copies() == hosts - 1

        for node in shop.targets:
            shop.sim.lose(node)
        shop.sim.wait(25)

        assert shop.is_running()


def test_a_replica_that_is_still_being_created_does_not_start_beside_its_successor():
    def create_slowly(create, wanted):
        attempts.append(wanted)
        until_s = shop.sim.now + (8 if len(attempts) == 1 else 0)
        while shop.sim.now < until_s:
            yield Step(kind="list")
        return (yield from create(wanted))

    with copied_shop(hosts=1, copies=1) as shop:
        attempts, engine = [], shop.engine("node_0")
        engine._create = partial(create_slowly, engine._create)
        shop.sim.restart_service("shop_db")
        shop.until(lambda: attempts)

        shop.deploy(2)
        shop.sim.wait(20)

        assert shop.is_running() and shop.pool.volumes == VOLUMES
