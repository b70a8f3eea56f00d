"""What follows when a stack continues with older data, and what the status says, on simulated hosts."""

from itertools import count
from types import SimpleNamespace

import pytest
from copied_shop import copied_shop
from msgspec.structs import replace

from raftyard.actors.replicas.copies import keeper
from raftyard.actors.requests import DescribeHealth, DescribeVolume
from raftyard.actors.runtimes.simulated.volumes import SimulatedVolume
from raftyard.actors.state.machine import ClusterState

pytestmark = pytest.mark.slow

BACKUP = {"backup": {"to": "s3:example.com/backups", "password": "secret"}}
RESTORED = BACKUP | {"on_loss": {"restore_after": "5s"}}
PUBLISHED = {"image": "db", "volumes": ["data:/data"], "ports": ["8080:80"], "healthcheck": {"test": "true"}}


def find_node(shop, service):
    return next((node for node in shop.sim.names() if service in shop.running(node)), None)


@pytest.mark.parametrize(("copies", "data"), [(2, None), (1, RESTORED)], ids=["takeover", "restore"])
def test_no_other_host_forwards_clients_to_replaced_data_even_while_nothing_else_serves(copies, data):
    with copied_shop(copies=copies, data=data, db=PUBLISHED) as shop:
        sim, old = shop.sim, find_node(shop, "shop_db")
        others, address = [node for node in sim.names() if node != old], sim.hosts.find_host(old).address

        def list_gates():
            proxies = [sim.hosts.find_host(node).proxy for node in others]
            return {gate.host for proxy in proxies for gates in proxy.elsewhere.values() for gate in gates}

        if data:
            sim.backup("shop_data", within="30s")
        sim.wait(2)
        assert list_gates() == {address}

        for node in others:
            shop.engine(node).start_times_s = {"shop_db": 5}
        sim.lose(old)  # The others cannot tell this from a host whose replicas still run.
        shop.until(lambda: find_node(shop, "shop_db") in others)
        sim.wait(1)
        assert not list_gates()
        sim.wait(6)
        assert list_gates() == {sim.hosts.find_host(find_node(shop, "shop_db")).address}

        restored = ClusterState()
        restored.restore(shop.state.snapshot())
        assert restored.assignments(others[0]).ranks == shop.state.assignments(others[0]).ranks
        assert all(shop.engine(node).routing.service_ranks["0"]["shop_db"] == "-000000001" for node in others)


# -- jobs


def release(number):
    """The app has no volume, so it may be on any host."""
    return {
        "migrate": {"image": f"migrate:{number}", "depends_on": ["db"]},
        "app": {
            "image": "app",
            "deploy": {"replicas": 3},
            "depends_on": {"migrate": {"condition": "service_completed_successfully"}},
        },
    }


def is_migrated(shop):
    return shop.state.service("shop_migrate").completed and shop.state.running_count("shop_app") == 3


def wait_for_migration(shop):
    """Check that it runs after the database, and before the app."""
    shop.until(lambda: not shop.state.service("shop_migrate").completed)
    while not shop.state.service("shop_migrate").completed:
        assert not shop.state.desired_tasks("shop_app")
        assert shop.state.running_count("shop_db") or not shop.state.desired_tasks("shop_migrate")
        shop.sim.wait(0.1)
        assert shop.sim.now < 300
    shop.until(lambda: is_migrated(shop), 10)


def test_a_migration_that_a_takeover_undoes_runs_again_first_and_is_reported():
    with copied_shop(**release(1)) as shop:
        shop.engine(*shop.targets).pools.refusal = "the disk is full"
        shop.sim.wait(15)
        shop.deploy(**release(2))
        shop.sim.wait(5)
        assert is_migrated(shop)

        shop.sim.lose(shop.source)

        wait_for_migration(shop)
        assert "so shop_migrate had to run again" in shop.list_problems()["taken-over"]["sentence"]
        assert not shop.state.service_table().known("shop_migrate").rerun


@pytest.mark.release("long-tests")
def test_a_migration_that_is_in_the_copy_does_not_run_again_although_the_leader_is_lost():
    with copied_shop(**release(1)) as shop:
        assert shop.source == shop.sim.view.leader
        shop.deploy(**release(2))
        shop.sim.wait(50)

        shop.sim.lose(shop.source)

        shop.until(lambda: shop.pool.takeover)
        assert not shop.pool.takeover.jobs and shop.state.service("shop_migrate").completed


@pytest.mark.release("long-tests")
def test_a_migration_that_an_automatic_restore_undoes_runs_again_first_and_is_reported():
    with copied_shop(copies=1, data=RESTORED, **release(1)) as shop:
        shop.sim.backup("shop_data", within="30s")
        shop.deploy(1, RESTORED, **release(2))
        shop.sim.wait(5)

        shop.sim.lose(find_node(shop, "shop_db"))

        wait_for_migration(shop)
        assert shop.list_problems()["jobs-repeated"]["severity"] == "warning"


def test_after_a_manual_restore_an_undone_migration_is_only_named_until_the_next_deployment():
    with copied_shop(hosts=1, copies=1, data=BACKUP, **release(1)) as shop:
        shop.sim.wait(15)
        shop.sim.backup("shop_data", within="30s")
        shop.sim.restore_volume("shop_data", within="30s")
        assert "job-undone" not in shop.list_problems(), "the backup is newer"
        shop.deploy(1, BACKUP, **release(2))
        shop.sim.wait(10)

        shop.sim.restore_volume("shop_data", within="30s")
        shop.sim.wait(10)

        assert is_migrated(shop) and shop.list_problems()["job-undone"]["service"] == "shop_migrate"
        restored = ClusterState()
        restored.restore(shop.state.snapshot())
        assert restored.service_table().known("shop_migrate").rerun == "due"
        version = shop.state.service("shop_migrate").version
        for _ in range(2):
            shop.deploy(1, BACKUP, **release(2))
            shop.sim.wait(5)
            assert is_migrated(shop) and shop.state.service("shop_migrate").version == version + 1
        assert "job-undone" not in shop.list_problems()


def test_a_job_of_another_database_is_left_alone():
    other = {"other": {"image": "db", "volumes": ["more:/data"]}, "migrate": {"image": "job", "depends_on": ["other"]}}
    with copied_shop(hosts=1, copies=1, data=BACKUP, **release(1) | other) as shop:
        shop.until(lambda: is_migrated(shop))
        shop.sim.backup("shop_data", within="30s")

        shop.sim.restore_volume("shop_data", within="30s")

        assert "job-undone" not in shop.list_problems()


# -- protection


def slow_down(shop, node, transfer_s):
    """Let each snapshot take this long to arrive."""
    pools = shop.engine(node).pools

    def receive(pool, snapshot, receive=pools.receive):
        program, until_s = receive(pool, snapshot), shop.sim.now + transfer_s
        program.frame = lambda wait_s, frame=program.frame: frame(wait_s) if shop.sim.now >= until_s else None
        return program

    pools.receive = receive


@pytest.mark.release("long-tests")
def test_behind_a_slow_link_all_is_only_well_once_the_copy_would_take_over_again(monkeypatch):
    monkeypatch.setattr(keeper, "PAUSE_S", 0.5)
    with copied_shop() as shop:
        [target] = shop.targets
        slow_down(shop, target, 35)
        shop.sim.wait(40)
        with shop.sim.break_part(shop.source, "path", to=target):
            shop.until(lambda: not shop.pool.targets[0].heir_since)
        shop.sim.wait(5)

        while not shop.is_well():
            shop.check_well_means_protected()
            assert shop.sim.now < 200
            shop.sim.wait(2)
        shop.check_well_means_protected()

        shop.check_takeover_once_well()


@pytest.mark.release("long-tests")
def test_a_stack_that_stays_unprotected_is_never_well_and_gets_a_warning_after_a_minute():
    with copied_shop() as shop:
        shop.sim.remove(*shop.others)
        shop.sim.wait(5)
        shop.check_well_means_protected()
        assert shop.list_problems()["no-takeover"]["severity"] == "notice"

        shop.sim.wait(60)

        problem = shop.list_problems()["no-takeover"]
        assert problem["severity"] == "warning" and "no majority" in problem["reason"]


@pytest.mark.release("long-tests")
def test_after_a_takeover_an_idle_host_gets_a_copy_at_once_and_both_of_two_takeovers_are_reported():
    with copied_shop(hosts=5) as shop:
        first, [second] = shop.source, shop.targets

        shop.sim.lose(first)
        shop.until(lambda: shop.is_running(second), 30)
        shop.until(lambda: any(target.heir_since for target in shop.pool.targets), 5)
        shop.sim.wait(2)
        shop.sim.lose(second)
        shop.until(lambda: shop.source not in (first, second) and shop.is_running(), 30)

        problems = shop.sim.ask(DescribeHealth(), "status")["problems"]
        newer, older = [problem for problem in problems if problem["kind"] == "taken-over"]
        assert newer["about"] != older["about"]
        assert "shop continues on" in newer["sentence"] and "shop continued on" in older["sentence"]


def test_a_host_that_has_returned_is_not_awaited_again_if_it_gets_a_volume_of_the_same_name():
    with copied_shop() as shop:
        old = shop.source
        shop.sim.lose(old, for_="35s")  # The failover takes 25 s, and the host must still be away then.
        shop.until(lambda: shop.pool.takeover and "taken-over" in shop.list_problems(), 30)
        assert f"once {old} returns" in shop.list_problems()["taken-over"]["reason"]
        shop.sim.wait(12)  # A host that has just returned knows no leader, and so none of the cluster's problems.
        shop.until(lambda: "returns" not in shop.list_problems()["taken-over"]["reason"], 40)
        shop.sim.wait(15)

        shop.engine(old).volumes.named = {"shop_data": SimulatedVolume()}
        shop.until(lambda: shop.state.volume_table().found[shop.pool.takeover.former_engine] == ("shop_data",), 90)

        assert shop.list_problems()["taken-over"]["reason"] == f"It was on {old} before."


@pytest.mark.release("long-tests")
def test_requests_that_failed_before_a_takeover_are_not_reported_after_it():
    with copied_shop(db=PUBLISHED) as shop:
        [second] = shop.targets
        proxy, errors = shop.sim.hosts.find_host(second).proxy, count(5, 5)

        def fail_requests():
            proxy.counted = {key: {"unserved": next(errors)} for key in proxy.served}
            shop.sim.wait(0.5)

        shop.sim.lose(shop.source)
        while not shop.is_running(second):
            fail_requests()
        shop.sim.wait(2)
        assert "requests-fail" not in shop.list_problems()

        shop.until(lambda: fail_requests() or "requests-fail" in shop.list_problems(), 35)


def test_the_move_of_a_pool_shows_its_progress(monkeypatch):
    monkeypatch.setattr(keeper, "PAUSE_S", 0.2)
    with copied_shop() as shop:
        [third], pools = shop.others, shop.engine(shop.source).pools
        pools.open = lambda name, open_pool=pools.open: replace(open_pool(name), used_mib=3)
        pools.send = lambda *_: SimpleNamespace(frame=lambda _: next(frames, None), close=lambda: None)
        frames = iter([(b"d", bytes(1 << 19))] * 4)
        shop.engine(*shop.targets).pools.refusal = "the disk is full"
        slow_down(shop, third, 60)

        shop.move(third)
        shop.sim.wait(4)

        move = shop.sim.ask(DescribeVolume(volume="shop_data"), "inspect")["move"]
        assert (move["done_mib"], move["total_mib"]) == (2, 3)
