"""What users see of the backups before releases, through the command line, REST and Python."""

import json
import math
import re
import shlex
from pathlib import Path

import pytest
from served_simulation import served_simulation

from raftyard.actors.errors import InvalidRequest, RolloutFailed
from raftyard.actors.projects import loader

pytestmark = pytest.mark.slow


def document(tag, exit_code=0):
    ending = {"simulate": {"run_s": 0.2, "exit_code": exit_code}}
    services = {
        "db": {"image": "db", "volumes": ["data:/data"]},
        "migrate": {"image": f"shop:{tag}", "restart": "no", "depends_on": ["db"], "x-raftyard": ending},
        "web": {"image": f"shop:{tag}", "depends_on": {"migrate": {"condition": "service_completed_successfully"}}},
    }
    backup = {"to": "sftp:nas:/srv", "password": "secret"}
    return {"name": "shop", "services": services, "volumes": {"data": {"x-raftyard": {"backup": backup}}}}


class Shop:
    def __init__(self, served):
        self.served, self.client = served, served.client
        self.repositories = served.sim.orchestrator_settings.engines["container"].volumes.repositories

    def run(self, command, code=0):
        result = self.served.run(*shlex.split(command))
        assert result.exit_code == code, result.output
        return result.output

    def up(self, tag, options="", exit_code=0):
        Path("compose.yaml").write_text(json.dumps(document(tag, exit_code)))
        return self.run(f"up {options}", exit_code)


@pytest.fixture
def shop(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(loader, "reference_loader", lambda: None)
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/no-engine")
    with served_simulation() as served:
        shop = Shop(served)
        shop.up(1)
        yield shop


def test_up_shows_the_backup_and_the_lists_name_its_release(shop):
    shop.repositories.takes_s["backup"] = 3
    output = shop.up(2)
    assert re.search(r"shop_data +backing up", output)
    assert re.search(r"web +.*waiting for the backup before the release", output)
    [id] = re.findall(r"shop_data was backed up first, as (\w+)", output)
    assert re.search(rf"(?m)^ +2 .* shop_data {id}", shop.run("releases"))
    assert re.search(rf"{id} .* before release 2", shop.run("volume backups shop_data"))
    assert "shop_data" not in shop.up(3, "--no-backup")


def test_a_failure_and_a_rollback_print_commands_that_work(shop):
    failure = shop.up(2, exit_code=1)
    [back] = re.findall("Go back: raftyard (.*)", failure)
    [restore] = re.findall("raftyard (volume restore .*)", failure)
    assert "Later writes are then only in the replaced data" in failure
    assert f"  raftyard {restore}\n" in shop.up(2, exit_code=1)
    assert f"  raftyard {restore}\n" in shop.run(back)
    assert "shop_data restored" in shop.run(restore)


@pytest.mark.parametrize("command", ["up", "service update shop_web --image shop:3 --wait"])
def test_each_attempt_says_why_its_backup_has_failed_and_how_to_do_without(shop, command):
    shop.repositories.problem = "connection refused"
    Path("compose.yaml").write_text(json.dumps(document(2)))
    for _ in range(2):
        output = " ".join(shop.run(command, 1).split())
        assert "The backup failed: connection refused." in output
        assert "deploy with --no-backup" in output
    assert "backup failed" not in shop.run(f"{command} --no-backup")


def test_a_caller_without_time_does_not_skip_the_backup(shop):
    shop.repositories.problem = "connection refused"
    Path("compose.yaml").write_text(json.dumps(document(2)))
    shop.run("up --no-wait --timeout 0")
    with pytest.raises(RolloutFailed, match="--no-backup"):
        shop.client.ask("POST", "rollout", {"stack": "shop"}, wait="60s")
    assert shop.client.releases("shop")[0]["backups"][0]["state"] == "failed"


def test_a_backup_that_makes_progress_does_not_count_against_the_wait_of_a_request(shop):
    shop.repositories.takes_s["backup"], shop.repositories.stuck_after_s = 45, math.inf
    verdict = shop.client.ask("PUT", "stacks/shop", document(2), wait="30s")["verdict"]
    assert (verdict["state"], verdict["backups"][0]["state"]) == ("succeeded", "made")


def test_a_request_can_limit_or_skip_the_backup(shop):
    shop.repositories.takes_s["backup"] = 1_000
    with pytest.raises(RolloutFailed):
        shop.client.ask("PUT", "stacks/shop", document(2), wait="60s", backup_within_s=3)
    assert shop.client.releases("shop")[0]["backups"][0]["problem"] == "it did not end within 3 s"
    skipped = shop.client.ask("PUT", "stacks/shop", document(2), wait="60s", backup_within_s=0)
    assert skipped["verdict"]["state"] == "succeeded"
    with pytest.raises(InvalidRequest, match="backup_within_s"):
        shop.client.ask("PUT", "stacks/shop", document(6), backup_within_s=-1)


def test_python_learns_the_command_from_the_error(shop):
    with pytest.raises(RolloutFailed) as raised:
        shop.client.deploy(document(2, exit_code=1), name="shop", within=60)
    assert "`raftyard volume restore shop_data " in raised.value.__notes__[-1]
