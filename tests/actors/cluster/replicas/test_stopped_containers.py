"""Stopped and finished replicas keep their containers, so that Docker considers their volumes in use."""

import pytest
from engine_yard import EngineYard
from kept_shop import LIKE, KeptShop
from protected_volumes import Protected

from raftyard.actors import requests as r
from raftyard.actors.errors import Conflict
from raftyard.actors.runtimes.simulated.runtime import EngineFaults
from raftyard.actors.runtimes.simulated.volumes import named_volumes
from raftyard.actors.scenarios import Simulation
from raftyard.actors.scenarios.format import ClusterShape
from raftyard.actors.state.tables import resting_slots

pytestmark = pytest.mark.slow

DB = {"image": "db", "restart": "always", "volumes": ["data:/data"]}
JOB = {"image": "export", "volumes": ["data:/data"], "deploy": {"mode": "replicated-job"}}
STOP, START = r.StopService(service="shop_db"), r.StartService(service="shop_db")
both_stacks = pytest.mark.parametrize("top", [LIKE, {}], ids=["up", "stack deploy"])


def deploy(yard, top=LIKE, **services):
    yard.ask(r.ChangeStack(stack="shop", body={"services": services, "volumes": {"data": None}} | top))
    yard.run(3)


def order(yard, request):
    yard.ask(request)
    yard.run(3)


def containers(engine):
    return {replica.id: replica.state for replica in engine.seen()}


def is_mounted(engine):
    return any("shop_data" in named_volumes(replica.wanted) for replica in engine._replicas.values())


def run_mounted(yard, seconds):
    """Let time pass, and check that there is no moment at which a cleanup would delete the volume."""
    for _ in range(seconds * 200):
        yard.run(0.005)
        assert is_mounted(yard.engine)


@both_stacks
@pytest.mark.parametrize("nodes", [1, 3])
def test_start_continues_with_the_same_container_even_after_a_reboot(top, nodes):
    with EngineYard(nodes=nodes) as yard:
        deploy(yard, top, db=DB)
        [first] = yard.running_ids()
        order(yard, STOP)
        yard.kill_program()
        yard.engine.restart(yard.system.now_ns, 0, loses_replicas=True)
        yard.start_program()
        yard.run(700)  # The cleanup runs, too.
        assert containers(yard.engine) == {first: "ended"}
        assert yard.ask(r.DescribeHealth())["problems"] == []
        order(yard, START)
        assert containers(yard.engine) == {first: "running"}
        assert not yard.engine.broken


def test_a_single_service_continues_with_its_containers():
    with EngineYard() as yard:
        yard.serve(replicas=3)
        yard.run(3)
        before = containers(yard.engine)
        order(yard, r.StopService(service="web"))
        order(yard, r.StartService(service="web"))
        assert containers(yard.engine) == before


@both_stacks
@pytest.mark.parametrize("is_slow", [False, True])
def test_a_start_at_any_moment_after_the_stop_gets_the_same_container(top, is_slow):
    with EngineYard(faults=EngineFaults(ignored_signals=float(is_slow))) as yard:
        deploy(yard, top, db={"image": "db", "restart": "always", "stop_grace_period": "1s"})
        before = containers(yard.engine)
        for pause_ms in range(0, 120, 15):
            for request in (STOP, START, STOP):
                yard.ask(request)
                yard.run(pause_ms / 1_000)
            order(yard, START)
            assert containers(yard.engine) == before, pause_ms


def test_a_replica_that_an_update_has_given_another_slot_keeps_its_container():
    with EngineYard() as yard:
        for image in ("db:1", "db:2"):
            deploy(
                yard, db={"image": image, "restart": "always", "deploy": {"update_config": {"order": "start-first"}}}
            )
            yard.run(60)
        [before] = yard.engine.seen()
        assert before.slot == 2
        order(yard, STOP)
        order(yard, START)
        assert containers(yard.engine) == {before.id: "running"}


@both_stacks
def test_replicas_return_to_the_hosts_of_their_containers(top):
    with Simulation(cluster=ClusterShape(hosts=3)) as sim:
        services = {name: {"image": name, "restart": "always", "scale": 2} for name in ("db", "web")}
        sim.deploy({"stack": "shop", "services": services} | top)
        sim.wait(5)
        before = [containers(host.engine) for host in sim.hosts.hosts]
        for request in (STOP, r.StopService(service="shop_web"), r.StartService(service="shop_web"), START):
            sim.ask(request, "change")
            sim.wait(3)
        assert [containers(host.engine) for host in sim.hosts.hosts] == before


@both_stacks
@pytest.mark.parametrize("changed", ["image", "config"])
def test_a_changed_definition_gets_a_new_container_before_the_old_one_goes(top, changed):
    def document(image="db", config="old"):
        services = {"db": DB | {"image": image, "configs": ["settings"]}}
        return {"services": services, "volumes": {"data": None}, "configs": {"settings": {"content": config}}} | top

    with EngineYard() as yard:
        order(yard, r.ChangeStack(stack="shop", body=document()))
        [first] = yard.running_ids()
        order(yard, STOP)
        yard.ask(r.ChangeStack(stack="shop", body=document(**{changed: "new"})))
        run_mounted(yard, 3)
        [second] = yard.engine.seen()
        assert (second.id != first, second.state) == (True, "running")


@both_stacks
def test_a_container_stays_while_its_started_service_waits_for_a_dependency(top):
    with EngineYard() as yard:
        cache = {"image": "cache", "restart": "always", "healthcheck": {"test": "true", "interval": "1s"}}
        deploy(yard, top, db=DB | {"depends_on": {"cache": {"condition": "service_healthy"}}}, cache=cache)
        yard.until_running(2)
        before = containers(yard.engine)
        for request in (STOP, r.StopService(service="shop_cache"), START):
            order(yard, request)
        assert containers(yard.engine) == dict.fromkeys(before, "ended")
        order(yard, r.StartService(service="shop_cache"))
        yard.until(lambda: containers(yard.engine) == before)


@both_stacks
def test_a_service_that_is_stopped_between_two_crashes_has_a_container(top):
    with EngineYard() as yard:
        deploy(yard, top, db=DB | {"deploy": {"restart_policy": {"delay": "1h"}}})
        yard.engine.kill(yard.system.now_ns)
        yard.run(3)
        order(yard, STOP)
        assert is_mounted(yard.engine)


@both_stacks
@pytest.mark.parametrize("service", [JOB, DB | {"restart": "no"}], ids=["job", "service"])
def test_what_has_finished_keeps_its_container_until_the_stack_is_removed(top, service):
    with EngineYard() as yard:
        yard.engine.job_s = 1
        deploy(yard, top, db=service)
        if service is not JOB:
            yard.engine.kill(yard.system.now_ns)
        yard.run(5)
        assert [*containers(yard.engine).values()] == ["ended"]
        order(yard, r.RemoveStack(stack="shop"))
        assert containers(yard.engine) == {}


def test_a_job_that_exceeds_its_time_limit_keeps_its_container():
    with EngineYard() as yard:
        yard.engine.job_s = 3_600
        yard.serve(mode="replicated-job", time_limit_s=2)
        yard.run(10)
        assert [*containers(yard.engine).values()] == ["ended"]


def test_a_cron_service_always_has_one_container_and_each_run_gets_a_new_one():
    with EngineYard() as yard:
        yard.engine.job_s = 0.5
        cron = {"mode": "cron", "schedule": "*/2 * * * * *"}
        deploy(yard, db={"image": "export", "volumes": ["data:/data"], "x-raftyard": cron})
        run_mounted(yard, 7)
        order(yard, STOP)
        [last] = containers(yard.engine)
        run_mounted(yard, 5)
        assert containers(yard.engine) == {last: "ended"}
        order(yard, START)
        yard.until(lambda: not yard.running_ids())
        assert len(containers(yard.engine)) == 1
        assert last not in containers(yard.engine)


def test_a_large_job_only_keeps_some_of_its_containers(monkeypatch):
    monkeypatch.setattr(resting_slots, "MAX_JOB_CONTAINERS", 3)
    with EngineYard() as yard:
        yard.engine.job_s = 0.5
        yard.serve(mode="replicated-job", replicas=8, max_concurrent=2)
        yard.run(15)
        assert (len(yard.engine.completed), len(containers(yard.engine))) == (8, 3)


@pytest.mark.parametrize("replicas", [0, 1])
def test_scaling_down_removes_the_stopped_containers_that_are_left_over(replicas):
    with EngineYard() as yard:
        yard.serve(replicas=3)
        yard.run(3)
        order(yard, r.StopService(service="web"))
        yard.serve(replicas=replicas)
        yard.run(3)
        assert [*containers(yard.engine).values()] == ["running"] * replicas


def test_docker_start_may_repeat_a_finished_job_but_does_not_overrule_stop():
    with EngineYard() as yard:
        yard.engine.job_s = 1
        deploy(yard, db=JOB)
        [first] = containers(yard.engine)
        yard.engine.job_s = 3_600
        yard.engine.start_container(yard.system.now_ns, first)
        yard.run(20)
        assert containers(yard.engine) == {first: "running"}
        order(yard, STOP)
        assert containers(yard.engine) == {first: "ended"}


def test_no_volume_moves_while_a_job_that_docker_has_repeated_writes_to_it():
    with Protected() as yard:
        engine = yard.engines["node_1"]
        engine.job_s = 1
        deploy(yard, db=JOB)
        engine.job_s = 3_600
        engine.start_container(yard.system.now_ns, *containers(engine))
        yard.run(3)
        order(yard, r.MoveVolume(volume="shop_data", node="node_2"))
        yard.run(20)
        assert yard.copies() == {"node_1": "current"}


def test_a_stopped_container_gives_its_name_to_another_service():
    with EngineYard() as yard:
        yard.serve("old", container_name="db")
        yard.run(3)
        order(yard, r.StopService(service="old"))
        yard.serve("new", container_name="db")
        yard.run(3)
        assert [replica.service for replica in yard.engine.seen() if replica.name == "db"] == ["new"]


def test_a_volume_is_only_removed_once_its_service_is_stopped():
    remove = r.RemoveVolume(volume="shop_data", node="node_1", accept_loss=True)
    with Protected() as yard:
        deploy(yard, db=DB)
        with pytest.raises(Conflict, match="uses shop_data"):
            yard.ask(remove)
        order(yard, STOP)
        order(yard, remove)
        assert yard.engines["node_1"].volumes.named == {}
        order(yard, START)
        assert len(yard.where()) == 1


def test_a_stopped_service_is_backed_up_and_restored_and_continues_with_its_container():
    with Protected() as yard:
        yard.deploy(schedule="")
        yard.run(3)
        before = containers(yard.engines["node_1"])
        order(yard, STOP)
        snapshot = yard.back_up()["id"]
        order(yard, r.RestoreVolume(volume="shop_data", snapshot=snapshot, accept_loss=True))
        assert not yard.backups()["under_way"]
        order(yard, START)
        assert containers(yard.engines["node_1"]) == before


@pytest.mark.parametrize("change", [r.MoveVolume, r.RestoreVolume], ids=["move", "restore"])
def test_a_stopped_container_is_removed_once_its_data_is_on_another_host(change):
    with Protected() as yard:
        yard.deploy(schedule="")
        yard.run(3)
        yard.back_up()
        order(yard, STOP)
        order(yard, change(volume="shop_data", node="node_2"))
        yard.until(lambda: yard.copies().get("node_2") == "current", 30)
        yard.run(3)
        assert containers(yard.engines["node_1"]) == {}
        order(yard, START)
        assert yard.where() == ["node_2"]


def test_the_volumes_of_a_stopped_service_enter_a_pool_and_move_with_it():
    with Simulation(cluster=ClusterShape(hosts=3), always=()) as sim:
        shop = KeptShop(sim)
        shop.deploy(copies=1)
        sim.wait(5)
        sim.ask(STOP, "stop")
        sim.wait(3)
        shop.deploy()
        shop.until(shop.is_protected)
        source, [target] = shop.source, shop.targets
        sim.ask(STOP, "stop")
        sim.wait(3)
        shop.move(target)
        shop.until(lambda: shop.source == target)
        sim.wait(10)
        assert containers(shop.engine(source)) == {}
        shop.check_one_writer()


def test_a_database_with_standbys_keeps_its_containers_until_it_has_new_ones():
    db = {"image": "postgres:15", "volumes": ["data:/var/lib/postgresql/data"], "x-raftyard": {"standbys": 2}}
    with Simulation(cluster=ClusterShape(hosts=3)) as sim:
        sim.deploy({"stack": "shop", "services": {"db": db}, "volumes": {"data": None}} | LIKE)
        sim.wait(30)
        engines = [host.engine for host in sim.hosts.hosts]
        sim.ask(STOP, "stop")
        sim.wait(20)
        stopped = [containers(engine) for engine in engines]
        assert [[*states.values()] for states in stopped] == [["ended"]] * 3
        sim.ask(START, "start")
        sim.wait(30)
        for engine, before in zip(engines, stopped, strict=True):
            [(id, state)] = containers(engine).items()
            assert (id in before, state) == (False, "running")
