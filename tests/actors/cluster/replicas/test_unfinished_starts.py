"""A replica with data is not interrupted before it has been healthy."""

import pytest
from cluster_hosts import ClusterHosts
from engine_yard import EngineYard

from raftyard.actors.requests import (
    ChangeService,
    ChangeSettings,
    ChangeStack,
    DescribeHealth,
    DescribeService,
    RestartService,
)

pytestmark = pytest.mark.slow

CHECK = {"test": "true", "interval": "1s", "retries": 2}
DATA = {"volumes": ["data:/data"]}


def deploy(yard, **keys):
    services = {"db": {"image": "db", "restart": "always", "healthcheck": CHECK} | keys}
    document = {"services": services, "volumes": {"data": None}, "x-raftyard": {"like_compose": True}}
    yard.ask(ChangeStack(stack="shop", body=document))


def problems(yard):
    return [problem["kind"] for problem in yard.ask(DescribeHealth())["problems"] if problem["severity"] != "notice"]


@pytest.mark.parametrize(
    "keys", [DATA, {"volumes": ["/srv/db:/data"]}, {"volumes": ["/data"]}, {"image": "declares-volume"}]
)
def test_an_import_outlasts_its_check_a_deployment_and_a_restart_of_the_server(keys):
    with EngineYard(nodes=1) as yard:
        yard.engine.start_times_s = {"shop_db": 25}
        deploy(yard, **keys)
        yard.run(8)
        assert problems(yard) == ["start-overdue"]
        assert "left running" in yard.ask(DescribeService(service="shop_db"))["reason"]
        deploy(yard, **keys)
        yard.kill_program()
        yard.start_program()
        yard.run(25)
        assert (len(yard.engine.starts), problems(yard)) == (1, [])


@pytest.mark.parametrize("restarts_server", [False, True])
def test_a_replica_that_was_healthy_and_hangs_is_restarted(restarts_server):
    with EngineYard(nodes=1) as yard:
        deploy(yard, **DATA)
        yard.run(4)
        [first] = yard.running_ids()
        yard.engine.start_times_s = {"shop_db": 3_600}
        if restarts_server:
            yard.kill_program()
            yard.start_program()
        yard.until(lambda: len(yard.engine.starts) == 2, 20)
        assert yard.running_ids() == [first]


def test_a_recovery_after_an_unnoticed_docker_restart_is_left_running():
    with EngineYard(nodes=1) as yard:
        deploy(yard, **DATA)
        yard.run(4)
        [first] = yard.running_ids()
        yard.engine.start_times_s = {"shop_db": 12}
        yard.engine.stop_container(yard.system.now_ns, first)
        yard.engine.start_container(yard.system.now_ns, first)
        yard.run(8)
        assert problems(yard) == ["start-overdue"]
        yard.run(8)
        assert (yard.running_ids(), problems(yard)) == ([first], [])


def test_a_slow_migration_is_not_rolled_back():
    with EngineYard(nodes=1) as yard:
        keys = DATA | {"deploy": {"update_config": {"failure_action": "rollback"}}}
        deploy(yard, **keys)
        yard.run(8)
        deploy(yard, image="db:2", **keys, **{"x-raftyard": {"simulate": {"start_s": 12}}})
        yard.run(22)
        assert yard.ask(DescribeService(service="shop_db"))["update"]["state"] == "completed"


def test_preemption_waits_for_the_end_of_an_import():
    with EngineYard(nodes=1, capacity=1) as yard:
        yard.ask(ChangeSettings(body={"preemption": True}))
        yard.engine.start_times_s = {"shop_db": 12}
        deploy(yard, **DATA)
        yard.run(3)
        yard.serve("urgent", priority=100)
        yard.run(6)
        assert yard.there() == ["shop_db on node_0"]
        yard.until(lambda: yard.there() == ["urgent on node_0"], 20)


def test_an_import_continues_while_its_host_is_cut_off():
    with ClusterHosts(3, has_engines=True) as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 3)
        slow = {"x-raftyard": {"simulate": {"start_s": 3_600}, "replace_after_s": 5}}
        services = {"db": {"image": "db", "healthcheck": CHECK} | DATA | slow}
        hosts.ask("a", ChangeStack(stack="shop", body={"services": services, "volumes": {"data": None}}))
        hosts.run(5)
        [name] = [name for name, host in hosts.hosts.items() if host.engine.starts]
        with hosts.cut_off(name):
            hosts.run(15)
        hosts.run(5)
        assert [replica.state for replica in hosts.hosts[name].engine.seen()] == ["running"]
        assert sum(len(host.engine.starts) for host in hosts.hosts.values()) == 1


def test_a_migration_job_outlasts_the_check_that_it_has_inherited():
    with EngineYard(nodes=1) as yard:
        check = {"test": ["CMD", "true"], "interval_s": 1, "retries": 2}
        yard.serve("migrate", mode="replicated-job", healthcheck=check, simulate={"start_s": 3_600, "run_s": 12})
        yard.run(16)
        assert (len(yard.engine.starts), yard.ask(DescribeService(service="migrate"))["completed"]) == (1, 1)


OWN_DATA = {
    "volumes": [{"source": "data-{{.Task.Slot}}", "target": "/data"}],
    "healthcheck": {"test": ["CMD", "true"], "interval_s": 1},
}


def patch(yard, **body):
    yard.ask(ChangeService(service="web", body=body, is_patch=True))


@pytest.mark.parametrize("runtime", ["container", "simulated"], ids=["measured", "not measured yet"])
def test_autoscaling_does_not_remove_a_replica_that_imports(runtime):
    def count_replicas():
        return yard.ask(DescribeService(service="web"))["replicas"]

    with EngineYard(nodes=1) as yard:
        yard.serve(replicas=2, runtime=runtime, simulate={"start_s": 40, "usage": {"cpu_milli": 1}}, **OWN_DATA)
        yard.run(45)
        patch(yard, replicas=3)
        yard.run(3)
        autoscale = {"max": 3, "metric": "cpu_milli", "target": 500, "every_s": 1, "stabilisation_s": {"down": 1}}
        patch(yard, autoscale=autoscale)
        yard.run(30)
        assert count_replicas() == 3
        yard.run(30)
        assert count_replicas() == 1


@pytest.mark.parametrize("hangs", [False, True])
def test_a_rollback_that_another_replica_has_caused_waits_for_a_migration(hangs):
    def list_versions():
        return sorted(replica.version for replica in yard.engine.seen() if replica.state == "running")

    with EngineYard(nodes=1) as yard:
        yard.serve(replicas=2, update={"parallelism": 2, "failure_action": "rollback"}, **OWN_DATA)
        yard.run(8)
        patch(yard, image="web:2", simulate={"start_s": 3_600 if hangs else 30})
        yard.until(lambda: list_versions() == [2, 2])
        yard.run(2)
        yard.engine.kill(yard.system.now_ns)
        yard.run(15)
        assert list_versions() == [1, 2]
        assert "start-overdue" in problems(yard)
        if hangs:
            yard.ask(RestartService(service="web"))
        yard.run(30)
        assert 2 not in list_versions() and yard.ask(DescribeService(service="web"))["running"] == 2
