"""The headline is what hurts visitors most, and the first remedy discards nothing."""

import pytest
from msgspec.structs import replace
from problem_examples import EXAMPLES, data, domain, engine, listening, loop, on_five_nodes, service

from raftyard.actors.problems.crashes import Loop
from raftyard.actors.problems.headline import health_of, of_cluster
from raftyard.actors.problems.kinds import KINDS
from raftyard.actors.problems.storage import StorageFailure, with_storage_problems
from raftyard.actors.state.volumes.problems import DataProblem

SITE = service("site", 1, has_clients=True, loop=loop(is_crash=True), running=1)
WORKER = service("worker", 1, pending=1, obstacle=on_five_nodes("gpu"))
AWAY = DataProblem(kind="away", volume="data", where="on node_1, which is down", has_backups=True, nodes=("node_1",))


@pytest.mark.parametrize("sentence", [one for one in EXAMPLES if EXAMPLES[one].get("stops") != "clients"])
def test_a_site_that_is_down_is_the_headline(sentence):
    """Unless a part of a host is broken, which may well be the reason."""
    is_cause = KINDS[EXAMPLES[sentence]["kind"]].is_cause
    headline = health_of([SITE, EXAMPLES[sentence]], None)["headline"]
    assert headline == (sentence if is_cause else "site keeps crashing.")


def test_a_service_that_is_down_comes_before_one_that_still_runs():
    failed_update = EXAMPLES["The update of web to version 2 failed."]
    two_leaders = EXAMPLES["Two nodes claim to lead. The actual leader is node_1."]

    health = health_of([two_leaders, failed_update, WORKER], None)

    assert health["problems"] == [WORKER, failed_update, two_leaders]
    assert health["details"] == "No GPU on 5 nodes. In all, 2 services and 1 other problem need attention."


def test_the_cause_comes_before_what_clients_get():
    assert health_of([domain(problem="port 443 is in use"), SITE], None)["headline"] == "site keeps crashing."


def test_failing_requests_and_closed_ports_come_first_unless_other_replicas_serve():
    for sentence in ("Most requests to web fail.", "Nothing listens on port 80 of web."):
        assert health_of([WORKER, EXAMPLES[sentence]], None)["headline"] == sentence
    assert health_of([engine(listeners=[listening(open=1)]), WORKER], None)["headline"] == WORKER["sentence"]


def test_a_warning_in_the_headline_does_not_hide_that_there_are_errors():
    exited = EXAMPLES["web has exited with code 1."] | {"stops": "clients"}

    health = health_of([WORKER, exited], None)

    assert (health["headline"], health["level"]) == (exited["sentence"], "error")


def test_a_site_in_another_cluster_counts_as_well():
    assert health_of([WORKER, of_cluster("big", health_of([SITE], None))], None)["headline"].startswith("Cluster big")


@pytest.mark.parametrize(("slots", "stops"), [(2, None), (3, "service")])
def test_a_service_is_down_if_all_of_its_replicas_keep_crashing(slots, stops):
    crashes = Loop(slot=1, count=5, span_ms=60_000, last_ms=0, is_crash=True, slots=slots)
    assert service(running=3, loop=crashes).get("stops") == stops


def test_a_host_that_is_away_has_not_lost_its_volume():
    with_backups = service("db", 1, pending=1, data=AWAY)
    without = service("db", 1, pending=1, data=data("away", AWAY.where, nodes=AWAY.nodes))

    for found in (with_backups, without):
        assert (found["kind"], found["command"]) == ("volume-away", "raftyard node list")
    assert "permanently lost, run `raftyard volume restore data --to NODE`" in with_backups["reason"]


def test_a_restore_is_not_sent_to_the_node_with_another_copy():
    away = replace(AWAY, others=("node_0",), restore_to="node_2")
    assert "`raftyard volume restore data --to node_2`" in service("db", 1, pending=1, data=away)["reason"]


def test_a_full_disk_is_not_answered_with_a_restore():
    silent = EXAMPLES["node_1 is unreachable; all 3 replicas are running."]
    full = StorageFailure("node_1", "", "log.db could not be written; free some space on the disk")

    health = health_of(with_storage_problems([silent, service("db", 1, pending=1, data=AWAY)], [full]), None)

    assert health["headline"] == "The disk of node_1 is full."
    assert "restore" not in str(health) and "unreachable" not in str(health)
