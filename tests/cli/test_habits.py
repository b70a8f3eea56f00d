"""What users of Docker Compose type either works, or gets advice that does. The replicas are simulated."""

import json
import re
import shlex
import subprocess
from collections.abc import Iterator
from pathlib import Path
from random import Random

import click
import pytest
from click.testing import CliRunner

from raftyard.actors import Live, OrchestratorSettings, start_orchestrator
from raftyard.actors.projects.loader import load, reference_loader
from raftyard.actors.projects.sources import Sources
from raftyard.actors.runtimes.simulated.runtime import EngineFaults, SimulatedEngine
from raftyard.api import Client, create_server
from raftyard.cli import main
from raftyard.cli.habits import advice
from raftyard.server.rest_to_actors import ActorClusters

pytestmark = pytest.mark.slow

SHOP = """
name: shop
services:
  web:
    image: nginx:1
    command: [echo, own]
    depends_on: [db]
    deploy: {update_config: {monitor: 10ms}}
  db:
    image: redis
    volumes: [data:/data, logs:/logs]
    deploy: {update_config: {monitor: 10ms}}
volumes:
  data:
  logs: {name: journal}
"""
COMPOSE_COMMANDS = """
alpha attach bridge build commit config convert cp create down events exec export images kill logs ls pause port ps
publish pull push restart rm run scale start stats stop top unpause up version volumes wait watch
""".split()
"""Those of Docker Compose 2 and 5."""


@pytest.fixture(scope="module")
def server() -> Iterator[Client]:
    settings = OrchestratorSettings(nodes=1, engines={"container": SimulatedEngine(Random(0), EngineFaults())})
    with Live() as system:
        rest = create_server(ActorClusters(system))
        start_orchestrator(system, settings)
        rest.start()
        yield Client(f"http://localhost:{rest.open(0)}")
        rest.stop()


@pytest.fixture
def project(server: Client, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Client]:
    """A project that is not deployed. It is read without Docker Compose, which is faster."""
    (tmp_path / "compose.yaml").write_text(SHOP)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("RAFTYARD_API", server.url)
    monkeypatch.setattr("raftyard.actors.projects.loader.find_compose", lambda: None)
    yield server
    for service in server.services():
        server.delete(service["name"])


@pytest.fixture
def client(project: Client) -> Client:
    run("up --no-wait")
    return project


def run(command: str, code: int = 0) -> str:
    result = CliRunner().invoke(main, shlex.split(command), catch_exceptions=False, prog_name="raftyard")
    assert result.exit_code == code, f"{command}: {result.output}"
    return result.output


def follow_advice(output: str) -> str:
    return run(re.findall("run: raftyard (.*)", output)[0])


def edit(old: str, new: str) -> None:
    Path("compose.yaml").write_text(SHOP.replace(old, new))


def image_of(client: Client, service: str) -> str:
    return client.service(service)["spec"]["image"]


def has_advice(output: str) -> bool:
    return output.startswith("raftyard: ") and "\n  " in output


def read_compose_help(*words: str) -> str:
    return subprocess.check_output([*reference_loader(), *words, "--help"], text=True)


@pytest.mark.parametrize("name", COMPOSE_COMMANDS)
def test_every_command_of_compose_exists_or_names_its_equivalent(name: str) -> None:
    if name in main.commands:
        assert run(f"{name} --help").startswith(f"Usage: raftyard {name} ")
    else:
        assert re.search("\n  .*`(raftyard|docker compose)", run(f"-f compose.yaml {name} web", 2))


@pytest.mark.compose
def test_every_option_of_compose_exists_or_gets_advice() -> None:
    def list_options(page: str) -> list[str]:
        return [name for names in re.findall(r"^ {2,6}(?:(-\w), )?(--[\w-]+)", page, re.M) for name in names if name]

    overview = read_compose_help()
    assert set(re.findall(r"^  ([a-z]+)  ", overview, re.M)) <= set(COMPOSE_COMMANDS)
    for option in set(list_options(overview)) - {"--dry-run"}:
        value = "x" if re.search(rf"{option}(, --\S+)? (string|int)", overview) else ""
        assert run(f"{option} {value} version").startswith("raftyard, version")
    for name in sorted(set(COMPOSE_COMMANDS) & set(main.commands)):
        own = {option for one in main.commands[name].params for option in one.opts + one.secondary_opts}
        missing = [option for option in list_options(read_compose_help(name)) if option not in own]
        assert [option for option in missing if not has_advice(run(f"{name} {option}", 2))] == [], name


def list_advised_commands() -> list[str]:
    tables = [*advice.COMMANDS.values(), *advice.OPTIONS.values(), *advice.VALUES.values(), advice.ARGUMENTS]
    texts = " ".join(text for table in tables for text in table.values())
    names = {"USER@HOST": "me@host", "SERVICE": "web", "STACK": "shop", "VOLUME": "data", "HOST": "node_0"}
    commands = set(re.findall("`raftyard ([^`]+)`", texts))
    return sorted(re.sub("|".join(names), lambda found: names[found[0]], command) for command in commands)


def test_every_advised_command_has_valid_arguments() -> None:
    for words in [command.split() for command in list_advised_commands()]:
        command = main
        while isinstance(command, click.Group):
            command = command.commands[words.pop(0)]
        if words or command.name not in ("cp", "exec", "forward"):  # These are only mentioned.
            command.make_context(command.name, words).close()


@pytest.mark.parametrize(
    ("mistake", "advised"),
    [
        ("domain list", "x-raftyard: {domains:"),
        ("secret create key", "declare secrets:"),
        ("help pull", "`raftyard up --pull always`"),
        ("token add ci", "`raftyard token create`"),
        ("certificate create", "`raftyard certificate add`"),
        ("volume delete data", "`raftyard volume remove`"),
        ("restore shop_data", "`raftyard volume restore VOLUME`"),
        ("down web", "`raftyard stop SERVICE`"),
        ("down --dry-run", "nothing was done"),
        ("--dry-run volume remove data", "nothing was done"),
        ("deploy --pull never", "`raftyard up --pull always`"),
        ("stack deploy compose.yaml shop --pull always", "--pull takes no value"),
        ("stack deploy --pull always shop", "--pull takes no value"),
        ("exec -p shop web sh", "raftyard -p PROJECT exec"),
        ("-p shop service remove web", "use full names"),
        ("run --interactive=false web env", "use -n"),
        ("logs -f compose.yaml web", "raftyard -f compose.yaml logs web"),
        ("stauts", "'status'"),
    ],
)
def test_a_mistake_gets_a_way_forward(project: Client, mistake: str, advised: str) -> None:
    assert advised in run(mistake, 2)


@pytest.mark.parametrize("words", ["--ansi never", "-f compose.yaml", "--dry-run", "-p 9000 serve"])
def test_options_of_compose_never_start_a_server(words: str) -> None:
    run(words, 2)


def test_a_dry_run_shows_the_changes_and_makes_none(project: Client) -> None:
    assert "+ shop_web: 1 replica" in run("up -d --dry-run")
    assert project.services() == []
    run("deploy --no-wait --pull")
    edit("nginx:1", "nginx:2")
    assert '"nginx:1" -> "nginx:2"' in run("--dry-run up")
    assert "nginx:2" in run("stack deploy shop --dry-run")
    only_db = run("up --dry-run --scale db=0 --force-recreate db")
    assert "1 -> 0 replicas" in only_db and "--force-recreate" in only_db and "nginx:2" not in only_db
    assert (image_of(project, "shop_web"), project.service("shop_db")["replicas"]) == ("nginx:1", 1)


def test_rollback_undoes_the_change_of_a_project_a_stack_or_a_service(project: Client, monkeypatch) -> None:
    client = project
    run("up")  # A rollback only returns to a version that has served.
    edit("nginx:1", "nginx:2")
    run("up")
    assert run("rollback --dry-run") == "stack shop returns to release 1\n  web: image nginx:1\n"
    assert image_of(client, "shop_web") == "nginx:2"
    assert "stack shop rolled back" in run("rollback")
    assert image_of(client, "shop_web") == "nginx:1"
    assert "bring back what was rolled back in release 3" in run("rollback --no-wait web", 1)
    assert "shop_web rolled back" in run("rollback --no-wait web --yes")
    assert image_of(client, "shop_web") == "nginx:2"
    run("service remove web")
    run("rollback --no-wait web")
    assert "needs the name of a service" in run("rollback --to-version 1", 2)
    assert "either one stack" in run("rollback web shop", 2)
    assert "wbe" in run("rollback wbe", 4)
    monkeypatch.chdir("/")
    run("stack remove shop")
    assert "db, web: restored" in run("rollback --no-wait shop --yes")


def test_options_before_a_command_select_the_project(client: Client, monkeypatch, capfd) -> None:
    Path("other.yaml").write_text(SHOP.replace("name: shop", "name: test").replace("journal", "other"))
    run("--ansi never -fother.yaml up -d")
    run("service create web --image nginx")
    run("-f other.yaml exec web hostname")
    assert capfd.readouterr().out == "test_web.1\n"
    assert run("-p test scale web=2") == "test_web scaled to 2 replicas\n"
    assert "test_data" in run("-p test volume inspect data")
    assert "shop_" not in run("-p test stats --no-stream") + run("-p test ps")
    assert "none_web" in run("-p none exec web hostname", 4)
    monkeypatch.setenv("RAFTYARD_API", "localhost:1")
    assert run(f"--url {client.url} ls -q") == run(f"--url={client.url} stack ls -q") == "shop\ntest\n"


def test_a_volume_has_its_short_name_in_the_project(client: Client, monkeypatch) -> None:
    run("up")
    assert json.loads(run("volume inspect data --json"))["name"] == "shop_data"
    for command in ("backup data", "backups data", "restore data", "remove data", "use data node_0"):
        assert "shop_data" in CliRunner().invoke(main, ["volume", *command.split()]).output, command
    assert json.loads(run("volume inspect logs --json"))["name"] == "journal"
    assert "there is no volume dta\n  did you mean shop_data?" in run("volume backup dta", 4)
    monkeypatch.chdir("/")
    assert "there is no volume data\n  did you mean shop_data" in run("volume backup data", 4)


def test_an_exact_name_of_a_volume_wins_unless_a_project_is_stated(client: Client) -> None:
    client.ask("PUT", "services/cache", {"image": "redis", "volumes": [{"source": "data", "target": "/data"}]})
    assert run("volume backups data", 4).startswith("raftyard: data ")
    assert run("-p shop volume backups data", 4).startswith("raftyard: shop_data ")


@pytest.mark.release("long-tests")
def test_run_takes_the_options_of_compose(client: Client, capfd) -> None:
    def output_of(command: str) -> str:
        return run(command) + capfd.readouterr().out

    Path("more.env").write_text("A=file\nB='two words'\n")
    assert output_of("run --rm -T --no-deps -q web") == "own\n"
    assert output_of("run --entrypoint 'echo first' web second") == "first second\n"
    assert output_of("run --entrypoint hostname web").startswith("shop_web")
    assert "A=option\nB=two words\n" in output_of("run --env-from-file more.env -e A=option -u me -w /tmp web env")
    assert "the command is missing" in run("run --entrypoint '' web", 2)
    assert "a second database server would destroy the files in shop_data" in run("run db", 1)
    run("stop db")
    assert run("run db") == ""
    assert run("run --no-deps web true") == ""
    assert run("run web true") == "shop_db starts\n"


def test_a_misspelt_extension_is_pointed_out_every_time(project: Client) -> None:
    edit("    depends_on", "    x-raftyrd: {domains: [example.com]}\n    depends_on")
    scenario = "scenario: typo\nversion: 1\nsteps:\n  - deploy: {path: .}\n"
    Path("typo.scenario.yaml").write_text(scenario)
    for command in ("up --dry-run", "up --no-wait", "up --no-wait", "scenario run typo.scenario.yaml"):
        assert "services.web.x-raftyrd is ignored: did you mean x-raftyard?" in run(command), command


@pytest.mark.compose
def test_a_misspelt_extension_in_an_included_file_is_pointed_out(tmp_path: Path) -> None:
    (tmp_path / "compose.yaml").write_text("include: [more.yaml]\n")
    (tmp_path / "more.yaml").write_text("x-raftyrd: {copies: 2}\nservices: {web: {image: nginx}}\n")
    [warning] = load(Sources(files=(str(tmp_path / "compose.yaml"),)), "shop").warnings
    assert warning.startswith("x-raftyrd in more.yaml is ignored: did you mean x-raftyard?")


def test_released_meanings_stay_but_say_what_else_may_be_meant(client: Client) -> None:
    assert "--previous" not in follow_advice(run("logs -p shop"))
    assert "--previous" not in run("logs -p web")
    follow_advice(run("service create blog nginx"))
    assert image_of(client, "blog") == "nginx" and not client.service("blog")["spec"].get("command")
    assert "taken as" not in run("service create job sleep 5")


def test_status_lists_the_services_of_a_stack(client: Client) -> None:
    run("service create other --image nginx")
    assert re.findall(r"^(\w+) +replicated", run("status shop"), re.M) == ["shop_web", "shop_db"]
    assert "shpo" in run("status shpo", 4)


def test_a_host_is_drained_like_its_node(project: Client) -> None:
    assert run("host drain --no-wait node_0") == "node_0 is being drained\n"
    assert run("host activate node_0") == "node_0 is active\n"
