"""`raftyard rehearse` in the directory of a project."""

import json
import shlex
from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import yaml
from click.testing import CliRunner, Result

from raftyard.actors.runtimes.containers.client.api import EngineFailure
from raftyard.actors.scenarios import Simulation
from raftyard.actors.scenarios.format import ClusterShape, HostShape
from raftyard.api import Client, create_app
from raftyard.cli import main
from raftyard.cli.rehearsal import local_images, real_cluster
from raftyard.cli.rehearsal.project import ProjectReader
from raftyard.embedded.wsgi import DirectResponse
from raftyard.server.rest_to_actors import ActorClusters

pytestmark = pytest.mark.slow

SHOP = """
name: shop
services:
  web:
    image: shop
    depends_on: [db]
    healthcheck: {test: "true", start_interval: 100ms}
  db: {image: mariadb, volumes: ["./data:/var/lib/mysql"]}
"""


@pytest.fixture(autouse=True)
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    (tmp_path / "compose.yaml").write_text(SHOP)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/no-engine.sock")
    return tmp_path


def run(command: str, code: int = 0) -> Result:
    result = CliRunner().invoke(main, shlex.split(command), catch_exceptions=False)
    assert result.exit_code == code, result.output
    return result


def test_the_table_names_what_is_down_and_the_limits_set_the_exit_code() -> None:
    result = run("rehearse --seeds 1 --event lose-node_0 --no-advice --max-downtime 1h --max-data-loss 0", code=1)
    assert "lose-node_0  db (web)  until repaired  ./data: all lost" in result.stdout
    assert "Your application does not run" in result.stdout
    assert "lose-node_0: db stays down (--max-downtime)" in result.stderr
    assert "lose-node_0: volume ./data: all lost (--max-data-loss)" in result.stderr


@pytest.mark.release("long-tests")
def test_a_start_time_lengthens_a_release_and_the_advised_lines_remove_its_downtime(project: Path) -> None:
    command = "rehearse --seeds 1 --event good-release --start-time web=8s --json --max-downtime 5"
    report = json.loads(run(command, code=1).stdout)
    assert 8 <= report["events"][0]["services"]["shop_web"]["down_s"] <= 10
    [advice] = report["advice"]
    changed = yaml.safe_load(SHOP)
    changed["services"]["web"] |= yaml.safe_load(advice["yaml"])["services"]["web"]
    (project / "compose.yaml").write_text(json.dumps(changed))
    assert json.loads(run(command).stdout)["events"][0]["services"]["shop_web"]["verdict"] == "stays-up"


@pytest.mark.release("long-tests")
def test_the_saved_advice_gives_the_promised_table_with_the_printed_files(
    project: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (project / "init.sh").write_text("#!/bin/sh\n")
    (project / "compose.yaml").write_text("""
        name: shop
        services: {db: {image: mariadb, volumes: ["data:/var/lib/mysql", "./init.sh:/init.sh:z"]}}
        volumes: {data: {}}
    """)
    (project / "compose.override.yaml").write_text("services: {files: {image: files, volumes: ['./files:/files']}}")

    result = run("rehearse --event lose --json --save-advice advice.yaml")

    report, saved = json.loads(result.stdout), yaml.safe_load((project / "advice.yaml").read_text())
    assert saved["services"]["db"] == {"volumes": ["./init.sh:/init.sh:ro,z"]}
    assert saved["volumes"]["data"]["x-raftyard"]["on_loss"] == "restore"
    assert [*saved["services"]["files"]["volumes"][0]["x-raftyard"]] == ["backup"]
    assert report["advised"]["remaining"] == ["files: tied to its host by ./files."]
    again = f"rehearse {result.stderr.rpartition('raftyard up ')[2]} --event lose --json --no-advice"
    assert "BACKUP_" in run(again, code=2).stderr
    monkeypatch.setenv("BACKUP_DESTINATION", "s3:example.com/backups")
    monkeypatch.setenv("BACKUP_PASSWORD", "secret")
    assert json.loads(run(again).stdout)["events"] == report["advised"]["events"]


@pytest.mark.release("long-tests")
def test_the_report_fits_100_columns_and_its_file_names_the_costs_too(project: Path) -> None:
    (project / "conf").mkdir()
    (project / "conf/site.conf").write_text("server {}")
    names = [f"service-with-long-name-{letter}" for letter in "abc"]
    services: dict[str, Any] = {name: {"image": "redis", "volumes": [f"data-of-{name}:/data"]} for name in names}
    services["docs"] = {"image": "nginx", "volumes": ["./conf:/etc/nginx/conf.d:ro"], "depends_on": names}
    document = {"name": "shop", "services": services, "volumes": {f"data-of-{name}": {} for name in names}}
    (project / "compose.yaml").write_text(json.dumps(document))

    printed = run("rehearse --event lose --save-advice advice.yaml").stdout

    assert max(map(len, printed.splitlines())) <= 100
    assert all(f"data-of-{name}" in printed.partition("Advice:")[0] for name in names)
    assert "`raftyard up --send ./conf`" in printed
    for text in (printed, (project / "advice.yaml").read_text()):
        words = " ".join(text.replace("#", "").split())
        assert "`anywhere: true`" in text and "Each backup pauses them" in words and "cut off for ten minutes" in words


def test_the_first_table_is_printed_before_advice_is_tried(monkeypatch: pytest.MonkeyPatch) -> None:
    def press_ctrl_c(*_: object) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr(ProjectReader, "change_project", press_ctrl_c)

    result = CliRunner().invoke(main, ["rehearse", "--event", "good-release"])

    assert result.exit_code != 0 and "good-release  web" in result.stdout


def test_advice_does_not_replace_another_file(project: Path) -> None:
    (project / "notes.yaml").write_text("mine")
    assert "is not earlier advice" in run("rehearse --save-advice notes.yaml", code=2).stderr


def test_the_volumes_of_local_images_count_and_other_images_are_named_as_a_guess(
    project: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def inspect_image(image: str) -> dict[str, Any]:
        if image != "ledger":
            raise EngineFailure(404, "no such image")
        return {"Config": {"Volumes": {"/books/": {}}}}

    docker = SimpleNamespace(inspect_image=inspect_image)
    engine = SimpleNamespace(is_remote=False, socket="", client=lambda: nullcontext(docker))
    monkeypatch.setattr(local_images, "user_engine", lambda: engine)
    (project / "compose.yaml").write_text("name: shop\nservices: {a: {image: ledger}, b: {image: unknown}}")

    printed = run("rehearse --event lose-node_0 --no-advice --max-data-loss 0", code=1).stderr

    assert "volume a:/books: all lost" in printed
    assert "--max-data-loss relies on a guess" in printed and "images are not here: b." in printed


def test_a_saved_event_can_be_watched_with_the_printed_command(project: Path) -> None:
    printed = run("rehearse --seeds 1 --event drain-node_1 --save saved").stderr
    run(printed.rpartition("raftyard ")[2])
    assert "drain-node_1" in (project / "timeline.html").read_text(encoding="utf-8")


def test_a_service_that_cannot_start_fails_the_rehearsal(project: Path) -> None:
    constraints = ["node.name == node_0", "node.name != node_0"]
    service = {"image": "shop", "deploy": {"placement": {"constraints": constraints}}}
    (project / "compose.yaml").write_text(json.dumps({"name": "shop", "services": {"web": service}}))
    printed = run("rehearse --seeds 1 --event drain-node_0", code=1).stderr
    assert "not served even before any event: web" in printed and "cannot be placed" in printed


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--event flood", "there is no such event; there are: lose, lose-node_0"),
        ("--start-time shop=3s", "there is no service shop; there are: db, web"),
        ("--start-time web", "expected SERVICE=TIME"),
        ("--max-downtime soon", "'soon' is not a duration"),
        ("--save-advice advice.yaml --no-advice", "cannot be used with --no-advice"),
        ("--save-advice compose.yaml", "the advice builds on compose.yaml"),
        ("--save-advice missing/advice.yaml", "the directory missing does not exist"),
        ("--hosts 2 --url localhost:1", "omit --hosts"),
    ],
)
def test_a_wrong_option_is_explained(options: str, message: str) -> None:
    assert message in run(f"rehearse {options}", code=2).stderr


def test_a_cluster_is_only_read_for_its_hosts_placement_and_start_times(monkeypatch: pytest.MonkeyPatch) -> None:
    hosts = [HostShape(name=name, labels={"zone": name}) for name in ("a", "b", "c", "d")]
    methods: set[str] = set()
    with Simulation(cluster=ClusterShape(hosts=hosts, start_times={"shop_web": "6s"}), always=()) as sim:
        services = {
            "web": {"image": "shop", "healthcheck": {"test": "true", "start_interval": "100ms"}},
            "db": {"image": "mariadb"},
        }
        for service, zone in zip(services.values(), "dc", strict=True):
            service["deploy"] = {"placement": {"constraints": [f"node.labels.zone == {zone}"]}}
        sim.deploy({"stack": "shop", "services": services}, within="30s")
        app = create_app(ActorClusters(sim.system))

        class DirectClient(Client):
            def _sent(self, request: Any, timeout_s: float | None) -> Any:
                methods.add(request.method)
                return DirectResponse(app, request)

        monkeypatch.setattr(real_cluster, "connect", lambda url, _: DirectClient(url))
        report = json.loads(run("rehearse --url http://localhost:8000 --seeds 1 --event drain-node_0 --json").stdout)

    assert methods == {"GET"}
    assert report["placement"] == {"shop_db": ["node_2"], "shop_web": ["node_3"]}
    assert 5.5 <= report["start_times_s"]["shop_web"] <= 6.5
