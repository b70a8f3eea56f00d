"""Hosts that stay up and stop working, in virtual time: what moves, what stays, and what the status says."""

import pytest
from broken_hosts import BrokenHosts
from cluster_hosts import identity

from raftyard.actors.requests import AskNode

pytestmark = pytest.mark.slow


@pytest.fixture
def hosts():
    with BrokenHosts() as made:
        yield made


def test_replicas_without_data_leave_a_host_whose_engine_has_stopped(hosts):
    hosts.stop_engine("b")
    hosts.within(22, lambda: hosts.running("a") + hosts.running("c") == ["web", "web", "web"])
    assert hosts.record("b") == ("down", "broken")
    for name in "abc":
        health = hosts.health(name)
        assert health["headline"] == "The container engine of b does not respond."
        assert [one["kind"] for one in health["problems"]] == ["engine-away", "volume-away"]
        assert "on node_1, which is broken" in health["problems"][1]["sentence"]
    machine = hosts.machine("b")
    assert (machine["health"], list(machine["conditions"])) == ("broken", ["engine"])

    hosts.repair_engine("b")
    hosts.within(5, lambda: "db" in hosts.running("b") and hosts.record("b") == ("ready", "healthy"))
    hosts.within(25, hosts.is_well)


def test_replicas_that_still_answer_stay_on_a_frozen_engine(hosts):
    before = hosts.tasks()
    hosts.freeze_engine("b")
    hosts.within(20, lambda: hosts.record("b") == ("ready", "broken"))
    hosts.run(25)
    assert hosts.tasks() == before
    assert hosts.health("a")["details"].startswith("Running replicas are not affected")

    hosts.end_replica("b", "web")
    hosts.run(8)
    assert hosts.tasks() == before
    assert hosts.health("a")["details"].startswith("1 of 2 replicas there does not answer")
    hosts.within(6, lambda: hosts.running("a") + hosts.running("c") == ["web", "web", "web"])
    assert (hosts.running("b"), hosts.record("b")) == (["db"], ("ready", "broken"))


def test_a_restart_of_the_engine_moves_nothing(hosts):
    hosts.stop_engine("b")
    hosts.run(15)
    assert [hosts.running(name) for name in "ac"] == [["web"], ["web"]]
    hosts.repair_engine("b")
    hosts.within(10, hosts.is_well)
    assert [hosts.running(name) for name in "abc"] == [["web"], ["db", "web"], ["web"]]


def test_nothing_moves_if_all_engines_are_away(hosts):
    before = hosts.tasks()
    for name in "abc":
        hosts.stop_engine(name)
        hosts.run(0.7)
    hosts.run(30)
    assert hosts.tasks() == before
    assert [hosts.record(name)[0] for name in "abc"] == ["ready"] * 3
    assert [hosts.machine(name)["health"] for name in "abc"] == ["broken"] * 3


def test_a_host_that_boots_without_its_engine_loses_its_replicas(hosts):
    hosts.stop_engine("b")
    hosts.kill("b")
    hosts.start("b")
    hosts.within(25, lambda: hosts.running("a") + hosts.running("c") == ["web", "web", "web"])
    hosts.kill("b")
    hosts.start("b")
    for _ in range(12):
        hosts.run(1)
        assert hosts.record("b") == ("down", "broken")


@pytest.mark.release("long-tests")
@pytest.mark.parametrize("order", ["start-first", "stop-first"])
def test_a_release_goes_around_a_broken_host(hosts, order):
    hosts.freeze_engine("b")
    hosts.within(20, lambda: hosts.record("b") == ("ready", "broken"))
    hosts.deploy(web="web:2", order=order)
    hosts.within(25, lambda: hosts.service("web")["update"]["state"] == "completed")
    assert hosts.running("a") + hosts.running("c") == ["web", "web", "web"]

    hosts.deploy(web="web:2", db="db:2", order=order)
    hosts.run(3)
    assert "db" in hosts.running("b")
    assert "update-blocked" in [one["kind"] for one in hosts.health("a")["problems"]]
    hosts.repair_engine("b")
    hosts.within(45, lambda: hosts.service("db")["update"]["state"] == "completed")


def test_a_release_that_begins_as_a_disk_fails_continues_on_other_hosts(hosts):
    """Its replicas still answer, so the node is not down."""
    with hosts.broken_disk("c", "read-only"):
        hosts.deploy(web="web:2", replicas=6)

        def is_released():
            for name in "abc":
                hosts.hosts[name].table.hear_replicas(map(identity, "abc"), hosts.system(name).now_ns)
            return hosts.service("web")["update"]["state"] == "completed"

        hosts.within(45, is_released)
        assert hosts.record("c") == ("ready", "broken")


def test_a_drain_does_not_wait_for_a_broken_host(hosts):
    hosts.freeze_engine("b")
    hosts.within(20, lambda: hosts.record("b") == ("ready", "broken"))
    hosts.drain("b")
    hosts.within(5, lambda: hosts.running("a") + hosts.running("c") == ["web", "web", "web"])


def test_an_engine_that_keeps_failing_stays_broken(hosts):
    hosts.stop_engine("b")
    hosts.within(10, lambda: hosts.record("b")[1] == "broken")
    hosts.repair_engine("b")
    hosts.within(3, lambda: hosts.record("b")[1] == "healthy")
    for _ in range(2):
        hosts.stop_engine("b")
        hosts.within(10, lambda: hosts.record("b")[1] == "broken")
        hosts.repair_engine("b")
        hosts.run(3)
        assert hosts.record("b")[1] == "broken"
    hosts.within(20, lambda: hosts.record("b") == ("ready", "healthy"))


def test_new_replicas_avoid_a_degraded_host_and_every_host_names_the_part(hosts):
    with hosts.fault("c", "connector"):
        hosts.within(6, lambda: hosts.record("c") == ("ready", "degraded"))
        assert {hosts.health(name)["headline"] for name in "abc"} == {"The connector on c does not work."}
        hosts.deploy(replicas=7)
        hosts.within(5, lambda: hosts.service("web")["running"] == 7)
        assert hosts.running("c") == ["web"]
    hosts.within(8, lambda: hosts.record("c") == ("ready", "healthy"))


def test_a_path_is_only_blamed_if_the_leader_hears_both_hosts(hosts):
    with hosts.fault("b", "peers", "c"):
        hosts.within(6, lambda: not hosts.is_well())
        assert hosts.health("c")["headline"] == "There is no connection between the hosts b and c."
        hosts.kill("c")
        hosts.run(6)
        assert "hosts-divided" not in [one["kind"] for one in hosts.health("a")["problems"]]


def test_a_node_that_is_down_can_be_inspected(hosts):
    hosts.kill("c")
    hosts.within(15, lambda: hosts.record("c")[0] == "down")
    node = hosts.ask("a", AskNode(node=hosts.node_of("c"), with_facts=True))
    assert (node["state"], node["status"], node["availability"]) == ("UNREACHABLE", "down", "active")
