"""`raftyard stack` and `raftyard plan` with a running server, and their errors without one."""

import json
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from threading import Thread

import click.testing
import pytest
from program import Program, program

from raftyard.cli import main

pytestmark = pytest.mark.slow

SHOP = """
services:
  web:
    image: shop:${TAG:-1}
    ports: [8443:443]
    depends_on: {db: {condition: service_started, required: false}}
    deploy: {replicas: 2}
  db:
    image: postgres:17
"""


@pytest.fixture(scope="module")
def running(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Program]:
    with program(tmp_path_factory.mktemp("clients")) as made:
        made.start()
        # A leader may answer before its first entry, which records the nodes: until then there is no room for anything.
        made.wait_for(lambda: all("availability" in node["stats"] for node in nodes_of(made)))
        yield made


def nodes_of(made: Program) -> list[dict]:
    return made.call("GET", "/clusters/0")[1]["nodes"]


@pytest.fixture
def raftyard(running: Program, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setenv("RAFTYARD_API", f"localhost:{running.port}")

    def run(*arguments: str, input: str | None = None) -> click.testing.Result:
        return click.testing.CliRunner().invoke(main, arguments, input=input)

    yield run
    for stack in running.call("GET", "/clusters/0/stacks")[1]["results"]:
        running.call("DELETE", f"/clusters/0/stacks/{stack['name']}")


@pytest.fixture
def shop(tmp_path: Path) -> str:
    (tmp_path / "shop.yaml").write_text(SHOP)
    return str(tmp_path / "shop.yaml")


def wait_until_placed(running: Program, stack: str, replicas: int) -> None:
    running.wait_for(lambda: running.call("GET", f"/clusters/0/stacks/{stack}")[1]["placed"] == replicas)


def test_a_stack_is_planned_deployed_shown_listed_and_removed(running, raftyard, shop, monkeypatch) -> None:
    planned = raftyard("plan", "stack", shop, "shop")
    assert planned.exit_code == 0, planned.output
    assert "3 to start" in planned.stdout
    assert "to apply exactly this plan, add: --version 0" in planned.stdout
    assert "shop.yaml: services.web.depends_on.db.required is ignored" in planned.stderr

    deployed = raftyard("stack", "deploy", shop, "shop", "--version", "0")
    assert deployed.exit_code == 0
    assert "shop_web" in deployed.stdout
    assert len(deployed.stderr.splitlines()) == 1
    wait_until_placed(running, "shop", 3)

    listed = raftyard("stack", "list").stdout.splitlines()
    assert listed[0].split() == ["STACK", "VERSION", "SERVICES", "REPLICAS", "RUNNING", "PENDING"]
    assert listed[1].split()[0] == "shop"
    assert "shop:1" in raftyard("stack", "show", "shop").stdout
    assert json.loads(raftyard("stack", "show", "shop", "--json").stdout)["placed"] == 3

    monkeypatch.setenv("TAG", "2")
    assert 'image: "shop:1" -> "shop:2" (replaces' in raftyard("plan", "stack", shop, "shop").stdout

    assert raftyard("stack", "deploy", shop, "shop", "--version", "1").exit_code == 1
    assert raftyard("stack", "remove", "shop").exit_code == 0
    gone = raftyard("stack", "show", "shop")
    assert (gone.exit_code, gone.stderr.splitlines()[0]) == (4, "raftyard: no stack 'shop' in cluster 0")


def test_a_deployment_is_waited_for_until_all_of_it_runs(raftyard, shop) -> None:
    deployed = raftyard("stack", "deploy", shop, "shop", "--wait", "--timeout", "60")
    assert deployed.exit_code == 0, deployed.output
    *_, progress, note = deployed.stdout.splitlines()
    assert progress == "web  2 of 2 running"
    assert note.startswith("shop_db and shop_web are simulated: nothing really runs")


def test_a_token_for_one_stack_sees_its_status_and_logs(raftyard, shop, monkeypatch) -> None:
    monkeypatch.setenv("RAFTYARD_TOKEN", raftyard("token", "create", "ci", "--deploy", "shop").stdout.strip())
    assert raftyard("stack", "deploy", shop, "shop", "--wait", "--timeout", "60").exit_code == 0
    status = raftyard("status", "--exit-code")
    assert (status.exit_code, status.stdout.startswith("All is well")) == (0, True), status.output
    assert raftyard("logs", "shop_db.1").exit_code == 0
    assert "needs the right read" in raftyard("logs", "blog_db.1").stderr


def test_simulated_replicas_need_no_image_to_be_built(raftyard, tmp_path) -> None:
    (tmp_path / "compose.yaml").write_text("services: {web: {build: .}, api: {build: ., image: api:1}}")
    shown = raftyard("stack", "deploy", str(tmp_path / "compose.yaml"), "Shop")
    assert shown.exit_code == 0, shown.output
    assert ("shop-web" in shown.stdout, "api:1" in shown.stdout) == (True, True)


def test_a_plan_that_leaves_something_waiting_ends_with_1_and_says_why(raftyard) -> None:
    planned = raftyard("plan", "service", "big", "--patch", "{}", "--replicas", "500")
    assert planned.exit_code == 4
    planned = raftyard("plan", "loss", "node_0", "node_1")
    assert planned.exit_code == 0
    assert "only 1 of 3 voters would remain" in planned.stdout
    assert json.loads(raftyard("plan", "drain", "node_0", "--json").stdout)["plan"] == "drain"


def test_nodes_have_the_names_that_other_commands_accept(running, raftyard) -> None:
    running.call("PUT", "/clusters/0/services/web", {"replicas": 3})
    running.wait_for(lambda: running.call("GET", "/clusters/0/services/web")[1]["placed"] == 3)
    listed = ("task", "list"), ("link", "list"), ("link", "inspect", "node_0", "node_1"), ("cluster", "list")
    for shown in (*listed, ("service", "inspect", "web"), ("plan", "drain", "node_1")):
        table = raftyard(*shown).stdout
        assert ("node_" in table, "localhost" in table) == (True, False), table
    assert json.loads(raftyard("task", "list", "--json").stdout)["results"][0]["node"].startswith("localhost:")
    running.call("DELETE", "/clusters/0/services/web")


def test_every_node_in_turn_is_asked_about(running, raftyard) -> None:
    told = raftyard("plan", "loss", "--each")
    assert told.exit_code == 0
    assert "Any one of the 3 nodes can fail" in told.stdout
    assert "All nodes run on the same machine" in told.stdout
    running.call("PUT", "/clusters/0/services/full", {"replicas": 290})
    running.wait_for(lambda: running.call("GET", "/clusters/0/services/full")[1]["placed"] == 290)
    told = raftyard("plan", "loss", "--each")
    running.call("DELETE", "/clusters/0/services/full")
    assert told.exit_code == 1
    assert "more replicas would wait (full 9" in told.stdout


def test_a_plan_says_for_whom_others_have_to_go(running, raftyard) -> None:
    running.call("PUT", "/clusters/0/services/low", {"replicas": 300, "priority": 0})
    running.wait_for(lambda: running.call("GET", "/clusters/0/services/low")[1]["placed"] == 300)
    running.call("PATCH", "/clusters/0/settings", {"preemption": True})
    running.call("PUT", "/clusters/0/services/big", {"replicas": 0, "priority": 90})
    planned = raftyard("plan", "service", "big", "--replicas", "2")
    running.call("PATCH", "/clusters/0/settings", {"preemption": False})
    for name in ("low", "big"):
        running.call("DELETE", f"/clusters/0/services/{name}")
    assert planned.exit_code == 1, planned.output
    assert "    2 stopped to make room for big, which has a higher priority" in planned.stdout.splitlines()
    assert "preempted by big" in planned.stdout


def test_a_spec_is_planned_from_a_file(raftyard, tmp_path) -> None:
    spec = tmp_path / "spec.json"
    spec.write_text('{"image": "nginx", "replicas": 500}')
    planned = raftyard("plan", "service", "big", "--spec", str(spec))
    assert planned.exit_code == 1
    assert "+ big: 500 replicas, version 0: 300 to start, 200 waiting" in planned.stdout
    assert "0 of 100 slots free, 1 needed" in planned.stdout
    assert raftyard("plan", "service", "big", "--spec", str(spec), "--replicas", "3").exit_code == 0


@pytest.mark.parametrize(
    ("arguments", "code", "told"),
    [
        (("plan", "service", "web"), 2, "specify what to change"),
        (("plan", "service", "web", "--patch", "{"), 2, "is not valid JSON"),
        (("plan", "service", "web", "--patch", '{"priority": NaN}'), 2, "NaN and infinity are not allowed"),
        (("plan", "drain", "node_0", "--deadline", "inf"), 2, "NaN and infinity are not allowed"),
        (("stack", "show", ""), 2, "the name must not be empty"),
        (("stack", "remove", ""), 2, "the name must not be empty"),
        (("plan", "loss"), 2, "specify either nodes or --each"),
        (("plan", "drain", "node_77"), 4, "no node 'node_77'"),
        (("plan", "drain", "node_0", "--cluster", "7"), 4, "no cluster '7'"),
        (("stack", "deploy", "nothing.yaml", "shop"), 2, "does not exist"),
    ],
)
def test_an_impossible_request_ends_with_its_documented_exit_code(raftyard, arguments, code, told) -> None:
    ran = raftyard(*arguments)
    assert ran.exit_code == code
    assert told in ran.output


def test_a_mistake_in_a_stack_file_is_reported_with_its_path(raftyard, tmp_path) -> None:
    file = tmp_path / "wrong.yaml"
    file.write_text("services: {web: {deploy: {replica: 3}}}")
    ran = raftyard("stack", "deploy", str(file), "shop")
    assert ran.exit_code == 2
    assert "$.services.web.deploy.replica" in ran.stderr
    assert "did you mean replicas?" in ran.stderr


def test_without_a_program_there_is_no_answer(monkeypatch) -> None:
    ran = click.testing.CliRunner().invoke(main, ["stack", "list", "--api", "localhost:1"])
    assert ran.exit_code == 3
    assert "no server answers at http://localhost:1 (Connection refused)" in ran.stderr
    assert "start one with `raftyard serve`, or specify its URL with --url" in ran.stderr


def test_a_port_beside_the_url_is_for_the_file(raftyard, tmp_path, monkeypatch):
    monkeypatch.setenv("PORT", "127.0.0.1:4000")
    (tmp_path / "app.yaml").write_text('services: {web: {image: a, ports: ["${PORT:-3000}:3000"]}}')
    assert raftyard("stack", "deploy", str(tmp_path / "app.yaml"), "app").exit_code == 0
    spec = json.loads(raftyard("service", "inspect", "app_web", "-o", "json").stdout)["spec"]
    assert (spec["ports"][0]["host_ip"], spec["ports"][0]["published"]) == ("127.0.0.1", 4000)


VAULT = """
services:
  web:
    image: a
    command: serve --api-key ${PASSWORD}
    environment: {DB_PASSWORD: "${PASSWORD}", DB: "postgres://shop:${PASSWORD}@db", MODE: fast}
    secrets: [key]
    configs: [site]
secrets: {key: {environment: PASSWORD}}
configs: {site: {content: "port 1\\nrequirepass ${PASSWORD}"}}
"""


def test_no_answer_shows_a_password_and_none_is_lost(raftyard, running, tmp_path, monkeypatch):
    (tmp_path / "vault.yaml").write_text(VAULT)
    monkeypatch.setenv("PASSWORD", "of-last-year")
    deploy = ("stack", "deploy", str(tmp_path / "vault.yaml"), "vault")
    printed = raftyard("plan", "stack", str(tmp_path / "vault.yaml"), "vault", "-o", "json").output
    printed += raftyard(*deploy, "-o", "json").output
    monkeypatch.setenv("PASSWORD", "of-this-year")
    plan = raftyard("plan", "stack", str(tmp_path / "vault.yaml"), "vault").output
    assert "env.DB_PASSWORD: changed, but not shown (replaces replicas)" in plan
    assert "secrets./run/secrets/key: changed, but not shown" in plan
    assert "configs./site: changed, but not shown" in plan
    raftyard(*deploy)
    for words in (("service", "inspect", "vault_web"), ("stack", "inspect", "vault"), ("service", "list")):
        printed += raftyard(*words).output + raftyard(*words, "-o", "json").output
    assert "DB_PASSWORD" in printed
    spec = json.loads(raftyard("service", "inspect", "vault_web", "-o", "json").stdout)["spec"]
    (tmp_path / "spec.json").write_text(json.dumps(spec | {"env": spec["env"] | {"MODE": "slow"}}))
    assert raftyard("service", "update", "vault_web", "--spec", str(tmp_path / "spec.json")).exit_code == 0
    assert raftyard("service", "update", "vault_web", "--patch", '{"env": {"MODE": "fast"}}').exit_code == 0
    again = raftyard("plan", "stack", str(tmp_path / "vault.yaml"), "vault").output
    assert ": 1 unchanged\n" in again and "->" not in again
    assert "of-" not in (printed + plan + again).replace(str(tmp_path), "")  # pytest has it in its directories.
    copied = raftyard("service", "create", "vault_copy", "--spec", str(tmp_path / "spec.json"))
    assert "vault_copy has no secret /run/secrets/key yet\n  send its content" in copied.output


class Webhook(BaseHTTPRequestHandler):
    """Keeps the titles of what it is sent."""

    titles: list[str] = []

    def do_POST(self) -> None:
        self.titles.append(json.loads(self.rfile.read(int(self.headers["Content-Length"])))["title"])
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_: object) -> None:
        """Prints nothing."""


def test_all_hosts_log_in_to_a_registry_and_out_again(running, raftyard) -> None:
    login = ("registry", "login", "https://registry.test:5000/v2/", "-u", "ann")
    ran = raftyard(*login, "--password-stdin", input="T0P-SECRET\n")
    assert ran.stdout == "all hosts are logged in to registry.test:5000 as ann\n", ran.output
    shown = raftyard("registry", "list", "-o", "json").stdout + raftyard("events", "-o", "json").stdout
    assert "registry.test:5000" in shown
    assert "T0P-SECRET" not in shown
    assert raftyard("registry", "logout", "registry.test:5000").stdout == "logged out of registry.test:5000\n"
    assert raftyard("registry", "logout", "registry.test:5000").exit_code == 4
    assert "use its host" in raftyard("registry", "logout", "no registry").output
    assert "use --password-stdin" in raftyard(*login).output


@pytest.mark.release("long-tests")
def test_a_webhook_is_added_tested_listed_and_removed(raftyard) -> None:
    with HTTPServer(("127.0.0.1", 0), Webhook) as hook:
        Thread(target=hook.serve_forever, args=(0.01,)).start()
        try:
            added = raftyard("notify", "add", f"http://127.0.0.1:{hook.server_port}/T0P-SECRET", "--name", "ops")
            assert added.stdout == "ops will be notified; try it: raftyard notify test ops\n", added.output
            assert raftyard("notify", "test", "ops").stdout == "message sent to ops\n"
        finally:
            hook.shutdown()
    assert Webhook.titles == ["This is a test of Raftyard's notifications."]
    listed = raftyard("notify", "list").stdout
    assert f"http://127.0.0.1:{hook.server_port}/<hidden>" in listed

    failed = raftyard("notify", "test", "ops")
    assert failed.exit_code == 1
    assert "the message did not reach ops: it cannot be reached: Connection refused" in failed.stderr
    assert "T0P-SECRET" not in listed + failed.output

    assert raftyard("notify", "remove", "ops").stdout == "ops removed\n"
    assert raftyard("notify", "test", "ops").exit_code == 4
