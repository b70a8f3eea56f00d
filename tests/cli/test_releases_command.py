"""`raftyard releases`, and rollbacks to a release with a number."""

import json
import shutil
import subprocess
from pathlib import Path

import pytest
from project_in_place import project as project

from raftyard.actors.errors import Conflict, InvalidRequest
from raftyard.cli.stacks import dangers
from raftyard.projects.git_commit import find_commit

pytestmark = pytest.mark.slow
needs_git = pytest.mark.skipif(not shutil.which("git"), reason="needs Git")

QUICK = {"deploy": {"update_config": {"monitor": "10ms"}, "rollback_config": {"monitor": "10ms"}}}


def git(*words):
    command = ["git", "-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false", *words]
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout.strip()


def commit_all():
    git("init")
    git("add", ".")
    git("commit", "-m", "Release")
    return git("rev-parse", "HEAD")


@pytest.fixture
def shop(project):
    project.write(web=QUICK | {"environment": {"PASSWORD": "hunter1"}})
    project.run("up")
    project.write(web=QUICK | {"image": "app:2", "environment": {"PASSWORD": "hunter2"}})
    return project


@needs_git
def test_the_list_says_what_has_changed_without_any_secret(shop):
    commit = commit_all()
    shop.run("up")
    shop.run("restart web")

    head, second, first, target = shop.run("releases").stdout.splitlines()

    assert head.split() == ["RELEASE", "AGE", "AUTHOR", "COMMIT", "OUTCOME", "CHANGES"]
    assert second.endswith(f"{commit[:7]}  worked   web: image app:2, variable PASSWORD")
    assert (first.split()[0], target) == ("1", "A rollback returns to release 1.")
    as_json, events = shop.run("releases web --json").stdout, shop.run("events").stdout
    assert json.loads(as_json)["results"][0]["commit"] == shop.client.releases("shop")[0]["commit"] == commit
    assert f"Release 2 of shop (web: image app:2, variable PASSWORD; commit {commit[:7]})" in events
    assert "hunter" not in as_json + events + str(shop.client.ask("GET", "stacks/shop/rollback", to_release=1))
    assert shop.run("releases shop -o name").stdout.split() == ["2", "1"]
    with pytest.raises(InvalidRequest):
        shop.client.ask("PUT", "stacks/shop", {"services": {"web": {"image": "app:3"}}}, commit="main")


def test_an_old_credential_only_returns_with_a_confirmation(shop, monkeypatch):
    shop.run("up")
    for command in ("rollback 1", "rollback shop 1", "rollback web 1", "stack rollback shop 1"):
        refused = shop.run(command, 1)
        assert "returns to release 1" in refused.stdout
        assert "no longer be valid: PASSWORD" in refused.stderr and "add --yes" in refused.stderr
    with pytest.raises(Conflict, match="no longer be valid"):
        shop.client.rollback_stack("shop", to_release=1)
    assert "choose one of 1, 2" in shop.run("rollback 7", 1).stderr
    monkeypatch.setattr(dangers, "is_attended", lambda: True)
    shop.run("rollback 1", 1, answer="n\n")
    assert shop.spec("web")["image"] == "app:2"

    shop.run("rollback 1 --yes")

    assert "already runs release 1" in shop.run("rollback 1").stdout
    shop.client.rollback_stack("shop", to_release=2, confirm=True)
    assert [release.get("restores") for release in shop.client.releases("shop")] == [2, 1, None, None]


@pytest.mark.parametrize("command", ["rollback", "rollback web"])
def test_a_script_that_rolls_back_after_a_failed_up_loses_no_good_release(shop, command):
    shop.run("up")
    failing = QUICK | {"x-raftyard": {"simulate": {"fails_to_start": True}}}
    shop.write(web=failing | {"image": "app:3"})
    shop.run("up", 1)

    assert "already been rolled back" in shop.run(command, 1).stderr
    assert shop.spec("web")["image"] == "app:2"
    shop.run(f"{command} --yes")
    assert shop.spec("web")["image"] == "app:1"


@pytest.mark.parametrize("command", ["rollback", "rollback web"])
def test_a_rollback_that_fails_does_not_claim_success(shop, command):
    shop.write(web=QUICK | {"image": "app:3", "x-raftyard": {"simulate": {"fails_to_start": True}}})
    shop.run("up", 1)
    assert "rolled back," not in shop.run(f"{command} 2 --yes", 1).stdout


@pytest.mark.parametrize("command", ["stack rollback shop", "service rollback shop_web"])
@pytest.mark.parametrize("option", ["", "--wait"])
def test_a_rollback_says_if_it_has_not_waited(shop, command, option):
    shop.write(web=QUICK | {"image": "app:3"})
    shop.run("up")
    said = shop.run(f"{command} --yes {option}").stderr
    assert ("did not wait for the replicas" in said) == (not option)


@needs_git
def test_a_commit_is_dirty_if_a_tracked_file_differs(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    git("init")
    Path("compose.yaml").write_text("1")
    assert find_commit(tmp_path) == ""
    commit = commit_all()
    Path(".env").write_text("A=1")
    assert find_commit(tmp_path) == commit
    Path("compose.yaml").write_text("22")
    assert find_commit(tmp_path) == f"{commit}-dirty"
