"""The commands that users of Docker Compose type in a project's directory, with simulated replicas."""

import json
import shlex
import subprocess
from collections.abc import Iterator
from pathlib import Path

import falcon
import pytest
from click.testing import CliRunner

from raftyard.actors import Live, OrchestratorSettings, start_orchestrator
from raftyard.actors.errors import InvalidRequest
from raftyard.actors.projects.loader import reference_loader
from raftyard.actors.projects.project_names import find_project_name
from raftyard.actors.projects.sources import Sources
from raftyard.api import Client, create_server
from raftyard.api.errors import Malformed
from raftyard.api.formats.query import FIELDS
from raftyard.cli import main
from raftyard.cli.stacks.stopping import stop_services
from raftyard.server.rest_to_actors import ActorClusters

pytestmark = pytest.mark.slow

SHOP = """
name: shop
services:
  web: {image: nginx, depends_on: [db], deploy: {replicas: 2}}
  db: {image: redis}
  tool: {image: busybox, profiles: [tools]}
"""


@pytest.fixture(scope="module")
def server() -> Iterator[Client]:
    with Live() as system:
        rest = create_server(ActorClusters(system))
        start_orchestrator(system, OrchestratorSettings(nodes=1))
        rest.start()
        yield Client(f"http://localhost:{rest.open(0)}")
        rest.stop()


@pytest.fixture
def client(server: Client, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Client]:
    (tmp_path / "compose.yaml").write_text(SHOP)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("RAFTYARD_API", server.url)
    run("up -d --no-wait")
    yield server
    for name in replicas(server):
        server.delete(name)


def run(command: str, code: int = 0) -> str:
    result = CliRunner().invoke(main, shlex.split(command), catch_exceptions=False)
    assert result.exit_code == code, result.output
    return result.output


def replicas(client: Client) -> dict[str, int]:
    return {service["name"]: service["replicas"] for service in client.services()}


def test_a_project_stops_and_starts_in_the_order_of_its_dependencies(client: Client) -> None:
    run("scale web=3")
    assert run("stop") == "shop_web stopped\nshop_db stopped\n"
    assert run("ps -q") == ""
    assert run("start web") == "shop_db starts\nshop_web starts\n"
    assert replicas(client) == {"shop_web": 3, "shop_db": 1}
    run("stop db")
    assert run("restart") == "shop_db starts\nshop_web restarts, version 3\n"


def test_stop_start_and_restart_leave_a_disabled_profile_alone(client: Client) -> None:
    run("up --no-wait tool")
    assert "shop_tool" not in run("restart")
    assert run("stop") == "shop_web stopped\nshop_db stopped\n"
    run("stop tool")
    assert sorted(run("start").splitlines()) == ["shop_db starts", "shop_web starts"]
    assert "shop_tool" not in run("restart")
    assert "shop_tool" in run("status --json")


@pytest.mark.parametrize(
    "command", ["--profile tools stop", "stop --profile *", "stop shop", "stop -p shop --profile tools"]
)
def test_a_profile_is_included_if_it_is_enabled_or_the_stack_is_named(client: Client, command: str) -> None:
    run("up --no-wait tool")
    assert "shop_tool stopped" in run(command)


def test_a_mistake_in_the_file_does_not_keep_a_project_from_stopping(client: Client) -> None:
    run("up --no-wait tool")
    Path("compose.yaml").write_text(SHOP.replace("nginx", "'${GONE:?}'"))
    assert run("stop").count(" stopped") == 3
    for command in ("start", "restart", "down --volumes --yes"):
        assert "add --profile '*'" in run(command, code=2)
    assert run("start --profile *").count(" starts") == 3


@pytest.mark.parametrize("other_file", ["", SHOP.replace("name: shop", "name: blog")], ids=["none", "another's"])
def test_a_stack_that_is_named_without_its_file_is_meant_as_a_whole(
    client: Client, other_file: str, monkeypatch: pytest.MonkeyPatch, tmp_path_factory: pytest.TempPathFactory
) -> None:
    run("up --no-wait tool")
    assert "shop_tool" not in run("stop -p shop")
    monkeypatch.chdir(tmp_path_factory.mktemp("elsewhere"))
    if other_file:
        Path("compose.yaml").write_text(other_file)
    assert "shop_tool stopped" in run("stop -p shop")


def test_nothing_is_selected_if_all_profiles_are_disabled(client: Client) -> None:
    Path("compose.yaml").write_text(SHOP.replace("{image", "{profiles: [a], image").replace(", profiles: [tools]", ""))
    assert run("restart") == ""


def test_down_keeps_the_services_of_a_disabled_profile(client: Client) -> None:
    run("up tool")
    assert "keeps the services of disabled profiles: shop_tool" in run("down --volumes --yes")
    assert replicas(client) == {"shop_tool": 1}
    assert "stack shop removed" in run("--profile * down")


def test_start_and_restart_return_when_the_services_run(client: Client) -> None:
    run("stop")
    run("start")
    assert {service["name"]: service["running"] for service in client.services()} == {"shop_web": 2, "shop_db": 1}
    assert run("restart") == "shop_db restarts, version 2\nshop_web restarts, version 2\n"
    assert {task["version"] for task in client.all("tasks")["results"] if task["state"] == "RUNNING"} == {2}


def test_a_service_that_does_not_start_fails_the_command_but_holds_up_no_restart(client: Client) -> None:
    client.ask("PATCH", "services/shop_db", {"placement": {"constraints": ["node.labels.disk == ssd"]}})
    printed = run("restart --timeout 0.2", code=5)
    assert "shop_web restarts" in printed and "not ready after 0.2 s" in printed


def test_a_restart_includes_the_services_that_ask_for_it(client: Client) -> None:
    Path("compose.yaml").write_text(SHOP.replace("[db]", "{db: {condition: service_started, restart: true}}"))
    run("up")
    assert [line.split()[0] for line in run("restart db").splitlines()] == ["shop_db", "shop_web"]


def test_down_spares_the_command_of_a_disabled_profile(client: Client) -> None:
    document = {"services": {"tool": {"image": "busybox"}}}
    name = client.ask("POST", "stacks/shop/services/shop_tool/temporary", document)["name"]
    assert name in run("down")
    assert replicas(client) == {name: 1}


def test_a_one_off_command_is_no_member_of_its_stack(client: Client) -> None:
    name = client.ask("POST", "services/shop_web/temporary", {})["name"]
    stack = client.ask("GET", "stacks/shop")
    assert (stack["service_count"], [one["name"] for one in stack["temporary_services"]]) == (2, [name])
    Path("compose.yaml").write_text(SHOP.replace("nginx", "nginx:2"))
    for command in ("up --timeout 20", "restart", "stop", "stop shop", "start"):
        assert name not in run(command)
    assert client.service(name)["version"] == 1 and name in run("ps -p shop")
    assert run("down").startswith(f"{name} stopped\n")
    assert not client.services()


@pytest.fixture
def leaving(client: Client) -> dict:
    """The service `db`, which has left the file, and stays because the release waits for a node."""
    run("up")
    waiting = "later: {image: busybox, deploy: {placement: {constraints: [node.labels.disk == ssd]}}}"
    Path("compose.yaml").write_text(f"name: shop\nservices: {{web: {{image: nginx}}, {waiting}}}")
    run("up --no-wait")
    service = client.service("shop_db")
    assert service["is_leaving"]
    return service


def test_a_restart_spares_a_service_that_has_left_the_file(leaving: dict) -> None:
    restarted = run("restart --no-wait")
    assert "shop_web restarts" in restarted
    assert "shop_db" not in restarted


def test_nobody_waits_for_the_start_of_a_service_that_has_left_the_file(leaving: dict) -> None:
    run("stop web db")
    lines = run("start --wait web db").splitlines()
    assert [line for line in lines if "shop_db" in line] == ["shop_db starts"]


def test_a_service_that_has_left_the_file_may_be_removed_during_a_stop(client: Client, leaving: dict) -> None:
    client.delete("shop_db")
    assert stop_services(client, [leaving]) == []


def test_down_needs_only_the_name_and_can_be_repeated(client: Client) -> None:
    Path("compose.yaml").write_text("name: shop\nservices: {web: {image: '${GONE:?}', ports: !reset []}}")
    assert "stack shop removed" in run("down")
    assert "nothing to remove" in run("down --volumes")
    assert replicas(client) == {}


def test_a_command_suggests_an_upgrade_if_the_server_does_not_know_its_request(client: Client, monkeypatch) -> None:
    def refuse_sizes(req: falcon.Request) -> bool:
        if "sizes" in req.params:
            raise Malformed("unknown query parameter sizes", "did you mean size?", code="unknown-parameter")
        return True

    monkeypatch.setitem(FIELDS, "sizes", FIELDS["sizes"]._replace(read=refuse_sizes))
    with pytest.raises(InvalidRequest) as refused:
        client.all("volumes", sizes="false")
    assert refused.value.hint == "did you mean size?"
    assert "older version than this command, upgrade it" in run("down --volumes --yes", 2)


def test_an_exact_name_wins_over_a_short_one(client: Client) -> None:
    run("service create web --image nginx")
    run("scale web=5 db=0")
    assert replicas(client) == {"shop_web": 2, "shop_db": 0, "web": 5}
    assert "service shop_db" in run("service inspect db")
    assert run("-p shop stop web") == "shop_web stopped\n"


def test_nothing_stops_if_one_name_is_wrong(client: Client) -> None:
    assert "wbe" in run("stop db wbe", 4)
    assert "single replica" in run("stop web.1", 2)
    assert replicas(client) == {"shop_web": 2, "shop_db": 1}


def test_ps_shows_the_project_in_its_directory_and_everything_elsewhere(client: Client, monkeypatch) -> None:
    def list_stacks(command: str) -> set[str]:
        return {task["service"].split("_")[0] for task in json.loads(run(f"{command} --json"))["results"]}

    run("--project-name=test -f compose.yaml up")
    assert (list_stacks("ps"), list_stacks("ps --all")) == ({"shop"}, {"shop", "test"})
    monkeypatch.chdir("/")
    assert (list_stacks("ps"), list_stacks("ps test")) == ({"shop", "test"}, {"test"})
    assert "no compose.yaml" in run("stop", 2)


def test_up_changes_only_the_named_services(client: Client) -> None:
    def read_versions() -> list[int]:
        return [client.service(name)["version"] for name in ("shop_web", "shop_db")]

    run("up --no-wait --force-recreate web")
    assert read_versions() == [2, 1]
    Path("compose.yaml").write_text(SHOP.replace("nginx", "nginx:2").replace("redis", "redis:2"))
    run("up --no-wait --no-deps web")
    assert read_versions() == [3, 1]
    run("up --no-wait --remove-orphans web")
    assert read_versions() == [3, 2]
    assert "there is no service wbe" in run("up wbe", 2)
    assert "expected SERVICE=N" in run("up --scale web", 2)


def test_up_with_names_only_removes_other_services_on_request(client: Client) -> None:
    Path("compose.yaml").write_text("name: shop\nservices: {web: {image: 'nginx:2'}}")
    assert "removed" not in run("up --dry-run web") + run("up --no-wait web")
    assert set(replicas(client)) == {"shop_web", "shop_db"}
    run("up --no-wait --remove-orphans web")
    # It is only removed once the update of web has worked.
    staying = [service["name"] for service in client.all("services")["results"] if not service.get("is_leaving")]
    assert staying == ["shop_web"]


NAMELESS = "services: {web: {image: nginx}}\n"


@pytest.mark.compose
@pytest.mark.parametrize(
    ("files", "here", "sources"),
    [
        ({}, "My Shop.2/sub", Sources()),
        ({}, "current", Sources()),
        ({"sub/other.yml": NAMELESS}, "current", Sources(files=("sub/other.yml",))),
        ({"compose.yaml": SHOP, ".env": "COMPOSE_PROJECT_NAME=live"}, "current", Sources()),
        ({"compose.yaml": SHOP, "compose.override.yaml": "name: a-${STAGE}", ".env": "STAGE=b"}, "current", Sources()),
        ({"sub/compose.yaml": SHOP}, "current", Sources(project_directory="sub")),
        ({"x.yml": SHOP, "x.env": "COMPOSE_FILE=x.yml"}, "current", Sources(env_files=("x.env",))),
    ],
)
def test_a_project_has_the_name_that_compose_gives_it(files, here, sources, tmp_path: Path, monkeypatch) -> None:
    (tmp_path / "My Shop.2/sub").mkdir(parents=True)
    (tmp_path / "current").symlink_to("My Shop.2")
    for name, text in ({"compose.yaml": NAMELESS} | files).items():
        (tmp_path / "current" / name).write_text(text)
    monkeypatch.chdir(tmp_path / here)
    monkeypatch.setenv("PWD", str(tmp_path / here))
    config = subprocess.check_output([*reference_loader(), *sources.file_options(), "config", "--format", "json"])
    assert find_project_name(sources) == json.loads(config)["name"]


def test_stats_shows_the_project_of_its_directory(client: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    run("-p other up")
    assert "shop_web" in (shown := run("stats --no-stream")) and "other_web" not in shown
    monkeypatch.chdir("/")
    assert "other_web" in run("stats --no-stream")
