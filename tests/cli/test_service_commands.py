"""`raftyard service` against a program whose replicas are processes."""

import json
import re
from collections.abc import Callable, Iterator
from contextlib import closing
from itertools import islice
from typing import Any

import click.testing
import pytest
from waiting import until

from raftyard.actors import Live, OrchestratorSettings, start_orchestrator
from raftyard.actors.runtimes import last_output, output_store
from raftyard.actors.runtimes.processes.runtime import ProcessRuntime
from raftyard.api import Client, create_server
from raftyard.cli import main
from raftyard.server.rest_to_actors import ActorClusters

pytestmark = pytest.mark.slow

COUNTS = "echo started; n=0; while [ $n -lt 100 ]; do n=$((n+1)); echo line $n; sleep 0.02; done; exec sleep 1000"
Run = Callable[..., click.testing.Result]


@pytest.fixture(scope="module")
def port(tmp_path_factory: pytest.TempPathFactory) -> Iterator[int]:
    runtime = ProcessRuntime(tmp_path_factory.mktemp("processes"), "home")
    with Live() as system:
        server = create_server(ActorClusters(system))
        start_orchestrator(system, OrchestratorSettings(nodes=1, engines={"process": runtime}, home="home"))
        server.start()
        port = server.open(0)
        yield port
        client = Client(f"http://localhost:{port}")
        for service in client.ask("GET", "services")["results"]:
            client.ask("DELETE", f"services/{service['name']}")
        until(lambda: not runtime.list_replicas())
        server.stop()


@pytest.fixture
def client(port: int) -> Client:
    return Client(f"http://localhost:{port}")


@pytest.fixture
def run(port: int, monkeypatch: pytest.MonkeyPatch) -> Run:
    monkeypatch.setenv("RAFTYARD_API", f"localhost:{port}")
    return lambda *arguments: click.testing.CliRunner().invoke(main, ["service", *arguments])


def make(client: Client, name: str, replicas: int = 1, **spec: Any) -> None:
    client.ask("PUT", f"services/{name}", {"replicas": replicas, **spec})


def test_the_output_of_all_replicas_is_printed_and_told_apart(run: Run, client: Client):
    make(client, "web", 2, command=["sh", "-c", COUNTS])
    until(lambda: {"web.1 | started", "web.2 | started"} <= set(run("logs", "web").stdout.splitlines()))
    assert len(json.loads(run("logs", "web", "--tail", "1", "--json").stdout)["results"]) == 2


def test_the_output_of_one_replica_is_printed_by_the_name_that_its_lines_have(run: Run, client: Client):
    make(client, "two", 2, command=["sh", "-c", "echo hello; sleep 1000"])
    until(lambda: run("logs", "two").stdout.count("hello") == 2)
    assert run("logs", "two.2").stdout == "two.2 | hello\n"
    assert "no replica of two.3 has any output" in run("logs", "two.3").stderr
    make(client, "two.3", command=["sh", "-c", "echo a service; sleep 1000"])
    until(lambda: run("logs", "two.3").stdout == "two.3.1 | a service\n")
    assert run("logs", "nothing.1").exit_code == 4


def test_followed_lines_come_once_and_in_order(client: Client):
    make(client, "log", command=["sh", "-c", COUNTS])
    until(lambda: client.ask("GET", "services/log/logs")["results"])
    found = client.follow("services/log/logs", follow="true")
    texts = [next(found)["text"] for _ in range(40)]
    found.close()  # type: ignore[attr-defined]
    assert texts == ["started", *(f"line {number}" for number in range(1, 40))]


def test_scaling_beyond_the_bounds_of_the_autoscaler_says_so(run: Run, client: Client):
    make(client, "auto", command=["sleep", "1000"], autoscale={"max": 1, "target": 50, "metric": "cpu_milli"})
    assert run("scale", "auto=3").stdout == "auto scaled to 1 replica, because it is autoscaled from 1 to 1\n"
    client.delete("auto")


def test_a_service_is_scaled_shown_listed_and_removed(run: Run, client: Client):
    make(client, "api", command=["sleep", "1000"])
    assert run("scale", "api=3").stdout == "api scaled to 3 replicas\n"
    until(lambda: "3 of 3 replicas running" in run("show", "api").stdout)
    assert "api" in run("list").stdout
    assert run("remove", "api").exit_code == 0
    assert run("show", "api").exit_code == 4


def test_a_service_is_shown_with_its_settings(run: Run, client: Client):
    make(
        client,
        "set",
        0,
        command=["sh", "-c", "exec sleep 9"],
        env={"A": "1", "B": "two words"},
        placement={"constraints": ["node.labels.gpu == yes"]},
        limits={"memory_mib": 64},
    )
    shown = run("show", "set").stdout.splitlines()
    assert shown[2:] == [
        "command:      sh -c 'exec sleep 9'",
        "variables:    A=1",
        "              B=two words",
        "constraints:  node.labels.gpu == yes",
        "limits:       memory_mib 64",
        "updates stop a replica first, because its update_config does not say start-first",
        "a failed update is not rolled back, because its update_config does not say rollback",
    ]


def test_control_characters_of_a_service_do_not_reach_the_terminal(run: Run, client: Client):
    make(client, "red", image="\x1b[31mred", runtime="simulated")
    assert r" \x1b[31mred" in run("list").stdout


def test_a_task_shows_how_the_last_one_in_its_slot_ended(run: Run, client: Client):
    restart = {"delay_s": 0.05, "max_delay_s": 0.05}
    make(client, "bad", command=["sh", "-c", "echo no database; sleep 0.2; exit 3"], restart=restart)
    until(lambda: re.search(r"^bad\.1 .* exit 3, .* no database$", run("show", "bad").stdout, re.MULTILINE))
    task = until(lambda: client.ask("GET", "services/bad/tasks")["results"])[0]
    assert task["restarts"] >= 1
    assert "no database" in task["last_exit"]["reason"]


def test_an_update_that_waits_for_a_job_says_so(run: Run, client: Client):
    def deploy(job: str, service: str) -> None:
        make(client, "migrate", mode="replicated-job", command=job.split())
        make(client, "shop", command=service.split(), depends_on={"migrate": "completed"})

    deploy("true", "sleep 1000")
    until(lambda: "1 of 1 replicas running" in run("show", "shop").stdout)
    assert "replaced" not in run("show", "shop").stdout
    deploy("sleep 1000", "sleep 1001")
    told = "updating: 0 of 1 replicas replaced; waiting for migrate to be completed"
    assert told in run("show", "shop").stdout.splitlines()


def test_wrong_names_and_sizes_are_refused(run: Run):
    unknown = run("logs", "nothing")
    assert (unknown.exit_code, "`raftyard service list`" in unknown.stderr) == (4, True)
    assert run("scale", "web:3").exit_code == 2


def test_an_update_is_paused_and_resumed_and_a_cron_service_run(run: Run, client: Client):
    make(client, "api", replicas=2, command=["sleep", "1000"])
    until(lambda: client.ask("GET", "services/api")["running"] == 2)
    client.ask("PATCH", "services/api", {"command": ["sleep", "1001"], "update": {"monitor_s": 1000}})
    assert run("pause", "api").stdout == "update of api paused\n"
    assert client.ask("GET", "services/api")["update"]["state"] == "paused"
    assert run("resume", "api").stdout == "update of api resumed\n"
    assert client.ask("GET", "services/api")["update"]["state"] == "updating"
    make(client, "mails", mode="cron", schedule="0 0 1 1 *", command=["true"])
    assert run("run", "mails").stdout == "mails started\n"
    until(lambda: client.ask("GET", "services/mails")["completed"] == 1)
    assert "is replicated and has no schedule" in run("run", "api").stderr


def test_a_cron_run_that_waits_is_not_reported_as_started(run: Run, client: Client):
    make(client, "schema", mode="replicated-job", command=["sleep", "1000"])
    make(client, "sums", mode="cron", schedule="0 0 1 1 *", command=["true"], depends_on={"schema": "completed"})
    assert run("run", "sums").stdout == "sums has not started yet, because it waits for schema to be completed\n"


def test_a_service_is_created_updated_and_rolled_back_once_its_replicas_run(run: Run, client: Client):
    created = run("create", "new", "-p", "0:80/udp", "-e", "A=1", "--wait", "--timeout", "30", "--", "sleep", "1000")
    assert created.exit_code == 0, created.output
    assert created.stdout.startswith("new created with 1 replica\n")
    assert created.stdout.endswith("new  1 of 1 running\n")
    spec = client.ask("GET", "services/new")["spec"]
    assert (spec["command"], spec["env"], spec["ports"][0]["target"]) == (["sleep", "1000"], {"A": "1"}, 80)
    assert "raftyard service update new" in run("create", "new").stderr

    assert run("update", "new", "--patch", '{"env": {"A": "2"}}').stdout == "new updated, version 2\n"
    assert run("rollback", "new").stdout == "new rolled back, version 3\nnew returns to version 1\n"
    assert client.ask("GET", "services/new")["spec"]["env"] == {"A": "1"}
    assert run("update", "new").exit_code == 2
    assert run("update", "new", "--replicas", "2", "--version", "1").exit_code == 1


def test_an_update_keeps_the_ports_and_variables_that_it_does_not_name(run: Run, client: Client):
    def spec(*options: str) -> tuple[Any, ...]:
        assert run("update", "edge", *options).exit_code == 0
        shown = client.ask("GET", "services/edge")["spec"]
        ports = [(port["published"], port["target"]) for port in shown.get("ports", ())]
        return ports, shown.get("env", {}), shown["command"], shown.get("force_update", 0)

    make(client, "edge", command=["sleep", "1000"], ports=[{"published": 0, "target": 80}], env={"A": "1"})

    assert spec("-p", "0:81", "-e", "B=2")[:2] == ([(0, 80), (0, 81)], {"A": "1", "B": "2"})
    assert spec("-p", "0:81", "--publish-rm", "80", "--env-rm", "A")[:2] == ([(0, 81)], {"B": "2"})
    assert spec("--command", "sleep '999'")[2:] == (["sleep", "999"], 0)
    assert spec("--force")[3] > 0


def test_an_update_adds_and_removes_domains(run: Run, client: Client):
    def domains(*options: str) -> list[Any]:
        changed = run("update", "site", *options)
        assert changed.exit_code == 0, changed.output
        found = client.ask("GET", "services/site")["spec"].get("domains", ())
        return [(one["name"], one.get("path", ""), one.get("target", 0)) for one in found]

    make(client, "site", command=["sleep", "1000"], domains=["shop.test", "shop.test/Api"])
    assert domains("--domain", "new.test") == [("shop.test", "", 0), ("shop.test", "/Api", 0), ("new.test", "", 0)]
    assert domains("--domain-add", "Shop.test:81", "--domain-rm", "new.test", "--domain-rm", "shop.test/Api") == [
        ("shop.test", "", 81)
    ]
    refused = run("update", "site", "--domain-rm", "other.test")
    assert (refused.exit_code, "site has no domain other.test; it has shop.test" in refused.stderr) == (2, True)
    assert domains("--domain-rm", "shop.test") == []


def test_a_domain_that_is_added_again_keeps_its_guard(run: Run, client: Client):
    make(client, "site", command=["sleep", "1000"], domains=[{"name": "shop.test", "password": "ops:sesame"}])
    assert run("update", "site", "--domain", "shop.test:81").exit_code == 0
    found = client.ask("GET", "services/site")["spec"]["domains"]
    assert found == [{"name": "shop.test", "target": 81, "password": ["ops:<hidden>"]}]


def test_the_name_of_an_image_as_command_is_explained(run: Run, client: Client):
    run("create", "mistaken", "no-such-nginx")

    def problems() -> list[Any]:
        return [one for one in client.ask("GET", "health")["problems"] if one.get("service") == "mistaken"]

    (found,) = until(problems)
    assert found["sentence"] == "mistaken cannot start: no such command: no-such-nginx."
    assert found["reason"] == "For a container, specify its image: --image no-such-nginx"
    until(lambda: "last error: no such command: no-such-nginx" in str(client.ask("GET", "services/mistaken")))
    run("remove", "mistaken")


def test_the_order_of_docker_is_explained(run: Run):
    refused = run("create", "--name", "web", "nginx")
    assert refused.exit_code == 2
    assert "raftyard service create web --image IMAGE" in refused.stderr


@pytest.mark.parametrize("option", [("-p", "http"), ("-e", "A")])
def test_wrong_ports_and_variables_are_refused(run: Run, option: tuple[str, str]):
    refused = run("create", "wrong", *option)
    assert (refused.exit_code, "expected" in refused.stderr) == (2, True)


def test_the_output_of_a_crashed_replica_is_found_after_it_was_replaced_and_its_service_removed(
    run: Run, client: Client, monkeypatch: pytest.MonkeyPatch
):
    crashes = 'if mkdir "$0" 2>/dev/null; then echo No Database; exit 3; fi; echo works; exec sleep 1000'
    volume = {"type": "volume", "source": "crash", "target": "/state"}
    make(client, "crash", command=["sh", "-c", crashes, "/state/ran"], volumes=[volume], restart={"delay_s": 0})
    until(lambda: "works" in run("logs", "crash").stdout)
    until(lambda: run("logs", "crash", "--previous").stdout == "crash.1 | No Database\n")
    assert run("logs", "crash.1", "--since", "1h", "--grep", "database").stdout == "crash.1 | No Database\n"
    assert run("logs", "crash", "--previous", "--grep", "works").stdout == ""
    assert "omit follow" in run("logs", "crash", "-p", "-f").stderr
    run("remove", "crash")
    until(lambda: run("logs", "crash", "--previous").stdout.startswith("crash.1 | works\n"))
    assert run("logs", "crash", "--since", "1h").stdout.startswith("crash.1 | No Database\ncrash.1 | works\n")
    until(lambda: run("logs", "crash").exit_code == 4)
    monkeypatch.setattr(output_store.OutputStore, "read_lines", lambda *_: None)
    monkeypatch.setattr(last_output, "KEPT_S", 0)
    assert "the stored log of an ended crash.1 cannot be read" in run("logs", "crash", "--since", "1h").stderr


def test_a_long_log_is_complete_or_says_that_it_is_not(run: Run, client: Client):
    make(client, "long", command=["sh", "-c", "echo payment failed; seq 12000; exec sleep 1000"])
    until(lambda: run("logs", "long", "-n", "1").stdout == "long.1 | 12000\n")
    texts = ["payment failed", *map(str, range(1, 12_001))]
    printed = [f"long.1 | {text}" for text in texts]

    for options in (("--tail", "all"), ("--since", "7d")):
        assert run("logs", "long", *options).output.splitlines() == printed
    assert run("logs", "long", "--tail", "11000").output.splitlines() == printed[-11_000:]
    assert run("logs", "long", "--grep", "PAYMENT").output.splitlines() == printed[:1]
    assert [line["text"] for line in client.logs("long", since="1h")] == texts
    with closing(client.logs("long", tail="all", follow=True)) as followed:
        assert [line["text"] for line in islice(followed, len(texts))] == texts

    cut = run("logs", "long")
    assert (cut.stdout.splitlines(), "use --tail all" in cut.stderr) == (printed[-1_000:], True)
    assert not json.loads(run("logs", "long", "--json").stdout)["metadata"]["is_complete"]
    assert not client.ask("GET", "services/long/logs")["metadata"]["is_complete"]
