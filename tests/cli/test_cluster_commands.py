"""`raftyard status`, `cluster`, `node`, `link`, `task` and `events`, and what all commands share."""

import json
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

import click.testing
import pytest

from raftyard.actors import Live, OrchestratorSettings, RaftyardError, start_orchestrator
from raftyard.api import Client, create_server
from raftyard.cli import main
from raftyard.server.rest_to_actors import ActorClusters

pytestmark = pytest.mark.slow

Run = Callable[..., click.testing.Result]


@pytest.fixture(scope="module")
def client() -> Iterator[Client]:
    with Live() as system:
        server = create_server(ActorClusters(system))
        start_orchestrator(system, OrchestratorSettings(nodes=3))
        server.start()
        client = Client(f"http://localhost:{server.open(0)}")
        until_answered(
            lambda: [node["stats"]["availability"] for node in client.all("nodes")["results"]] == ["active"] * 3
        )
        client.ask("PUT", "services/web", {"replicas": 6})
        until_answered(lambda: client.ask("GET", "services/web")["running"] == 6)
        yield client
        server.stop()


@pytest.fixture
def run(client: Client, monkeypatch: pytest.MonkeyPatch) -> Run:
    monkeypatch.setenv("RAFTYARD_API", client.url)
    return lambda *arguments: click.testing.CliRunner().invoke(main, arguments)


def until_answered(holds: Callable[[], Any]) -> None:
    end = time.monotonic() + 30
    while True:
        try:
            if holds():
                return
        except RaftyardError, KeyError:  # No leader yet.
            pass
        assert time.monotonic() < end
        time.sleep(0.02)


def rows(ran: click.testing.Result) -> dict[str, list[str]]:
    """The cells of each row by the first one; none of them may be empty."""
    assert ran.exit_code == 0, ran.output
    return {first: cells for first, *cells in map(str.split, filter(None, ran.stdout.splitlines()))}


def test_the_status_says_that_all_is_well_or_what_is_wrong(run: Run) -> None:
    well = run("status").stdout
    assert well.startswith("All is well: all 6 replicas are running. Replicas are simulated. node_")
    assert len(well.splitlines()) == 1

    assert run("node", "pause", "node_1").stdout == "node_1 is paused\n"
    until_answered(
        lambda: rows(run("status"))["node_1"][3] == "pause"
    )  # The node itself says so, and learns it a little later.
    run("node", "activate", "node_1")
    until_answered(lambda: run("status").stdout == well)


def test_a_node_is_drained_and_activated(run: Run, client: Client) -> None:
    assert run("node", "drain", "node_2", "--max-parallel", "1").stdout == "node_2 is being drained\n"
    until_answered(lambda: client.ask("GET", "nodes/node_2")["load"] == 0)
    until_answered(lambda: rows(run("node", "list"))["node_2"][3] == "drain")
    assert "Availability:" in run("node", "inspect", "node_2").stdout
    assert len(run("task", "list", "--node", "node_2").stdout.splitlines()) == 1
    assert len(run("task", "list", "--service", "web").stdout.splitlines()) == 7
    assert run("node", "activate", "node_2", "node_1").stdout == "node_2 is active\nnode_1 is active\n"


def test_a_drain_is_waited_for_and_says_what_else_runs_on_the_machine(run: Run, client: Client) -> None:
    ran = run("node", "drain", "node_2", "--wait")
    assert (ran.exit_code, client.node("node_2")["load"]) == (0, 0), ran.output
    assert "node_2 is drained, but a reboot would stop:\n  the replicas of node_0" in ran.stdout
    assert "ambiguous" in run("node", "drain", "localhost").stderr
    run("node", "activate", "node_2")


def test_labels_of_a_node_are_added_and_removed_one_by_one(run: Run, client: Client) -> None:
    assert run("node", "update", "node_0", "--label", "zone=a", "--label", "rack=1").exit_code == 0
    assert run("node", "update", "node_0", "--label", "rack=", "--capacity", "90").exit_code == 0
    shown = client.ask("GET", "nodes/node_0")
    assert (shown["labels"], shown["capacity"]) == ({"zone": "a"}, 90)
    assert run("node", "update", "node_0").exit_code == 2


def test_a_node_is_added_and_removed(run: Run) -> None:
    assert run("node", "add", "node_x", "--capacity", "5").stdout.startswith("node_x added")
    assert "node_x" in run("node", "list", "-o", "name").stdout.splitlines()
    assert run("node", "remove", "node_x").exit_code == 0
    assert "node_x" not in run("node", "list", "-o", "name").stdout.splitlines()


def cut(client: Client) -> set[tuple[str, str]]:
    names = {node["address"]: node["stats"]["id"] for node in client.all("nodes")["results"]}
    links = client.ask("GET", "connections")
    return {(names[a], names[b]) for a, row in links.items() for b, is_up in row.items() if not is_up}


def test_links_are_cut_in_both_directions_or_one_and_restored(run: Run, client: Client) -> None:
    assert run("link", "cut", "node_0", "node_1").stdout == "node_0-node_1 cut\n"
    assert cut(client) == {("node_0", "node_1"), ("node_1", "node_0")}
    assert run("link", "restore", "node_0", "node_1", "--one-way").stdout == "node_0->node_1 restored\n"
    assert cut(client) == {("node_1", "node_0")}
    assert "  cut  " in run("link", "list").stdout
    assert run("link", "cut", "node_1").stdout == "node_1-all cut\n"
    assert len(cut(client)) == 4
    assert run("link", "restore").stdout == "all links restored\n"
    assert not cut(client)


def test_a_node_whose_name_contains_a_dash_is_cut_off(run: Run, client: Client) -> None:
    client.add("rack-1")
    assert run("link", "cut", "rack-1", "node_0").exit_code == 0
    assert cut(client) == {("rack-1", "node_0"), ("node_0", "rack-1")}
    run("link", "restore", "rack-1")
    assert not cut(client)
    client.remove("rack-1")


def test_every_report_has_the_formats_of_lists(run: Run) -> None:
    assert run("node", "inspect", "node_1", "-o", "name").stdout == "node_1\n"
    assert run("cluster", "inspect", "-o", "name").stdout.split() == ["node_0", "node_1", "node_2", "web"]
    assert "COMMITTED" in run("cluster", "inspect", "-o", "wide").stdout
    assert run("status", "-o", "name").stdout == ""


def test_a_connection_is_made_slow_in_both_directions(run: Run, client: Client) -> None:
    assert run("link", "update", "node_0", "node_1", "--delay", "1ms").exit_code == 0
    assert [client.ask("GET", f"links/{ends}")["delay"] for ends in ("node_0/node_1", "node_1/node_0")] == ["1ms"] * 2
    assert "Delay:      1ms" in run("link", "inspect", "node_0", "node_1").stdout
    run("link", "update", "node_0", "node_1", "--delay", "0ms")
    refused = run("link", "update", "node_0", "node_1", "--loss", "2")
    assert refused.exit_code == 2


def test_a_cluster_is_created_used_and_removed(run: Run, client: Client) -> None:
    assert run("cluster", "create", "other", "--nodes", "1").stdout == "cluster other created with 1 node\n"
    until_answered(lambda: Client(client.url, cluster="other").ask("GET", "stats")["leader"])
    assert rows(run("cluster", "list"))["other"][1:] == ["1", "0", "0", "0", "0"]
    other = f"{client.url}/clusters/other"
    for where in (["--cluster", "other"], ["--url", other], ["--api", other]):
        assert "All is well: no services yet." in run("status", *where).stdout
    assert run("cluster", "remove", "other").exit_code == 0
    assert run("status", "--url", other).exit_code == 4


def test_a_leader_hands_over(run: Run, client: Client) -> None:
    leader = client.ask("GET", "stats")["leader"]
    target = next(node for node in client.nodes() if node["address"] != leader)
    assert run("cluster", "transfer", target["address"]).stdout == f"{target['id']} leads cluster 0\n"
    assert rows(run("cluster", "list"))["0"][0] == target["id"]


def test_every_list_is_also_json_or_names_and_has_the_name_that_docker_gives_it(run: Run, client: Client) -> None:
    for output in (["-o", "json"], ["--json"]):
        assert json.loads(run("service", "ls", *output).stdout)["results"][0]["name"] == "web"
    assert run("service", "list", "-o", "name").stdout == "web\n"
    assert "VERSION" in run("service", "list", "-o", "wide").stdout
    assert run("service", "list", "-o", "wide", "--json").exit_code == 2


def test_lists_are_complete_however_long(client: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("raftyard.api.calling.http_client.PAGE", 4)
    assert sorted(task["slot"] for task in client.all("tasks")["results"]) == [1, 2, 3, 4, 5, 6]


def test_events_are_selected_by_time_service_and_host(run: Run, client: Client) -> None:
    client.ask("PUT", "services/brief", {"replicas": 0})
    client.ask("DELETE", "services/brief")
    lines = run("events", "--since", "7d", "--service", "brief").stdout.splitlines()
    assert [line.partition("  ")[2] for line in lines] == ["brief deployed with 0 replicas", "brief removed"]
    assert "brief removed" in run("events", "--since", lines[0].partition("  ")[0]).stdout
    of_host = run("events", "--host", "node_1").stdout
    assert "node_1" in of_host and "brief" not in of_host
    assert "no events match" in run("events", "--since", "2999-01-01").stderr
    assert "for example 7d" in run("events", "--since", "yesterday").stderr


def test_events_are_printed_and_followed_until_ctrl_c(run: Run, client: Client) -> None:
    assert "  web deployed with 6 replicas\n" in run("events", "--kind", "service-set").stdout
    assert json.loads(run("events", "-n", "1", "--json").stdout)["metadata"]["count"] == 1
    assert "tasks-reported: " in run("events", "--all").stdout
    assert "tasks-reported" not in run("events").stdout
    assert len(run("events", "-n", "2").stdout.splitlines()) == 2
    elected = client.ask("GET", "events", kinds="leader-elected")["results"][0]["seq"]
    assert "elected leader in term 1" in run("events", "-n", "1", "--since", str(elected - 1)).stdout
    client.ask("PUT", "services/early", {"replicas": 0})
    # Whoever runs the tests in the background may ignore SIGINT.
    code = "from signal import *; signal(SIGINT, default_int_handler); from raftyard.cli import main; main()"
    command = [sys.executable, "-c", code, "events", "--follow", "--kind", "service-set", "--url", client.url]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        assert process.stderr is not None
        while "early deployed with 0 replicas" not in process.stdout.readline():
            assert process.poll() is None
        client.ask("PUT", "services/late", {"replicas": 0})
        assert "late deployed with 0 replicas" in process.stdout.readline()
        process.send_signal(signal.SIGINT)
        assert process.wait(30) == 130
        assert process.stderr.read() == ""
    assert run("service", "remove", "early", "late").exit_code == 0


def test_the_shell_completes_names(run: Run, client: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    assert "_RAFTYARD_COMPLETE=bash_complete" in run("completion", "bash").stdout
    assert "compdef" in run("completion", "zsh").stdout
    assert "complete --no-files --command raftyard" in run("completion", "fish").stdout
    monkeypatch.setenv("_RAFTYARD_COMPLETE", "bash_complete")
    for words, expected in (
        ("raftyard serv", ["serve", "service"]),
        ("raftyard service inspect w", ["web"]),
        (
            f"raftyard node drain --url {client.url} node_0 node_",
            ["node_0", "node_1", "node_2"],
        ),
        ("raftyard service inspect --url localhost:1 w", []),
    ):
        monkeypatch.setenv("COMP_WORDS", words)
        monkeypatch.setenv("COMP_CWORD", str(len(words.split()) - 1))
        ran = click.testing.CliRunner().invoke(main, prog_name="raftyard")
        assert ran.stdout.split() == [f"plain,{name}" for name in expected]


def test_replicas_return_to_a_node_on_request(run: Run, client: Client) -> None:
    client.drain("node_1", within=30)
    client.activate("node_1")
    until_answered(lambda: client.rebalance(dry_run=True)["moves"])  # Once the replicas run where they went.
    planned = run("cluster", "rebalance", "--dry-run", "--max-moves", "1").stdout
    assert (planned.startswith("1 replica would move\n"), planned.endswith("  node_1\n")) == (True, True)
    assert run("cluster", "rebalance", "--max-moves", "1").stdout.startswith("1 replica moving\n")
    until_answered(lambda: client.ask("GET", "rebalance")["state"] == "ended")
    assert client.node("node_1")["load"] == 1


def test_a_setting_of_the_cluster_is_changed(run: Run, client: Client) -> None:
    assert run("cluster", "update", "--preemption").stdout == "cluster 0 updated\n"
    assert client.settings()["preemption"] is True
    assert run("cluster", "update").exit_code == 2


def test_nodes_without_a_vote_say_whether_they_accept_replicas(run: Run, client: Client) -> None:
    names = [client.add(f"more_{number}") for number in range(5)]
    until_answered(lambda: sum(node["votes"] for node in client.nodes()) == 5)  # More do not get a vote.
    listed = rows(run("node", "list"))
    worker = next(name for name, cells in listed.items() if "worker" in cells)
    assert listed[worker][1:4] == ["ready", "worker", "active"]
    client.drain(worker)
    assert rows(run("status"))[worker][1:4] == ["ready", "worker", "drain"]
    client.remove(names)
