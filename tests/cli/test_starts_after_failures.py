"""`start`, `restart` and `run` after a release was held, or a job has failed."""

import json
import re
from pathlib import Path

import pytest
from served_simulation import served_simulation

from raftyard.actors.projects import loader

pytestmark = pytest.mark.slow

AFTER_JOB = {"migrate": {"condition": "service_completed_successfully"}}


def write_file(tag, kind="job", exit_code=0):
    app_tag, db_tag = (1, tag) if kind == "database" else (tag, 1)
    app = {"image": f"shop:{app_tag}", "restart": "always", "depends_on": ["db"]}
    services = {
        "db": {"image": f"db:{db_tag}", "restart": "always", "volumes": ["data:/data"]},
        "app": app,
        "nginx": {"image": "nginx", "restart": "always", "depends_on": ["app"]},
    }
    if kind == "step":
        app["pre_start"] = [{"command": "migrate"}]
    elif kind != "no job":
        ending = {"simulate": {"run_s": 0.2, "exit_code": exit_code}}
        services["migrate"] = {"image": app["image"], "restart": "no", "depends_on": ["db"], "x-raftyard": ending}
        app["depends_on"] = AFTER_JOB
    volumes = {"data": {"x-raftyard": {"backup": {"to": "sftp:nas:/srv", "password": "secret"}}}}
    Path("compose.yaml").write_text(json.dumps({"name": "shop", "services": services, "volumes": volumes}))


@pytest.fixture
def served(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(loader, "reference_loader", lambda: None)
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/no-engine")
    with served_simulation() as served:
        yield served


def run(served, command, code=0):
    result = served.run(*command.split())
    assert result.exit_code == code, result.output
    return result.output


def engine_of(served):
    return served.sim.orchestrator_settings.engines["container"]


def list_images(served):
    return sorted(one.wanted.spec.image for one in engine_of(served)._replicas.values() if one.state == "running")


def image_of_command(served, service):
    name = served.client.ask("POST", f"services/shop_{service}/temporary")["name"]
    return served.client.service(name)["spec"]["image"]


def hold_release(served, kind):
    write_file(1, kind)
    run(served, "up")
    engine_of(served).volumes.repositories.problem = "connection refused"
    write_file(2, kind)
    run(served, "up", 1)
    engine_of(served).volumes.repositories.problem = ""


OLD = ["db:1", "nginx", "shop:1"]


@pytest.mark.parametrize("kind", ["job", "step", "database"])
def test_start_and_restart_bring_back_what_ran_before_a_held_release(served, kind):
    hold_release(served, kind)
    for command in ("start", "start --wait", "start app nginx", "restart"):
        run(served, "stop")
        assert "--no-backup" not in run(served, command)
        assert list_images(served) == OLD, command
    for command, restarts in [("restart app", 1), ("restart --wait app", 1), ("restart nginx", 1), ("restart", 3)]:
        before = len(engine_of(served).starts)
        run(served, command)
        assert (list_images(served), len(engine_of(served).starts) - before) == (OLD, restarts), command
    assert re.search(r"(?ms)deployed, release 2$.*^(app|db) +updated", run(served, "up"))
    assert list_images(served) != OLD


def test_a_command_gets_the_previous_version_of_a_held_service_but_the_new_one_of_a_job(served):
    hold_release(served, "job")
    assert (image_of_command(served, "app"), image_of_command(served, "migrate")) == ("shop:1", "shop:2")


@pytest.mark.parametrize("first_kind", ["job", "no job"])
def test_the_previous_version_starts_although_the_job_of_a_release_fails(served, first_kind):
    write_file(1, first_kind)
    run(served, "up")
    write_file(2, exit_code=1)
    run(served, "up", 1)
    run(served, "stop")
    run(served, "start", 1)
    assert list_images(served) == OLD


@pytest.mark.parametrize("releases", [1, 2])
def test_start_repeats_a_failed_job_before_it_starts_its_dependents(served, monkeypatch, releases):
    for tag in range(releases):
        write_file(tag)
        run(served, "up")
    run(served, "stop")
    engine = type(engine_of(served))
    end = engine._end
    with monkeypatch.context() as patch:
        patch.setattr(engine, "_end", lambda self, replica, _, why="": end(self, replica, 1, why))
        for _ in range(3):
            output = run(served, "start", 1)
            assert "shop_migrate starts" in output and "shop_app stays stopped" in output
            assert "shop_migrate is not stopped" not in output and list_images(served) == ["db:1"]
    run(served, "start")
    assert list_images(served) == ["db:1", "nginx", f"shop:{releases - 1}"]
