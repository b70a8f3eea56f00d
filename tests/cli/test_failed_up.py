"""What `up` does about other releases, and with `--rollback-on-failure` about its own."""

import json

import pytest
from project_in_place import project as project

from raftyard.actors.errors import Conflict
from raftyard.cli.stacks import deployment

pytestmark = pytest.mark.slow

QUICK = {"deploy": {"update_config": {"monitor": "10ms"}, "rollback_config": {"monitor": "10ms"}}}
UP = "up --rollback-on-failure"


def app(tag, **simulate):
    return QUICK | {"image": f"app:{tag}", "x-raftyard": {"simulate": simulate}}


def images(shop):
    return [shop.spec(service)["image"] for service in ("web", "worker")]


@pytest.fixture
def shop(project):
    for tag in (1, 2):
        project.write(web=app(tag), worker=app(tag))
        assert "warning" not in project.run("up").stderr
    return project


def after_call(monkeypatch, name, action):
    """Let somebody else act right after a step of `up`."""
    step = getattr(deployment, name)

    def call(*arguments, **options):
        result = step(*arguments, **options)
        action()
        return result

    monkeypatch.setattr(deployment, name, call)


def test_a_failed_release_is_undone_as_a_whole_and_up_still_fails(shop):
    shop.write(web=app(3, fails_to_start=True), worker=app(3))
    assert "stack shop rolled back, now at release 4" in shop.run(UP, 1).stdout
    assert images(shop) == ["app:2", "app:2"]
    assert "already been rolled back" in shop.run("rollback", 1).stderr

    assert json.loads(shop.run(f"{UP} --json", 1).stdout)["release"] == 5
    assert images(shop) == ["app:2", "app:2"]


def test_a_refusal_names_the_command_that_undoes_the_release(project):
    def db(tag):
        return QUICK | {"image": f"redis:{tag}", "volumes": ["/data"]}

    project.write(web=app(1), db=db(7))
    project.run("up")
    project.write(web=app(2, fails_to_start=True), db=db(8))
    assert "to accept these risks, run `raftyard rollback -p shop 1 --yes`" in project.run(UP, 1).stderr
    assert project.spec("db")["image"] == "redis:8"

    project.run("rollback -p shop 1 --yes")
    assert project.spec("db")["image"] == "redis:7"


def test_nothing_is_undone_after_an_invalid_file_a_timeout_or_an_automatic_rollback(shop):
    shop.write(web=app(2) | {"ports": ["none"]}, worker=app(2))
    shop.run(UP, 2)
    shop.write(web=app(3, fails_to_start=True), worker=app(2))
    assert "nothing is left of release 3" in shop.run(UP, 1).stderr
    shop.write(web=app(2), worker=app(4, start_s=600))
    shop.run(f"{UP} --timeout 0", 5)
    assert (images(shop), len(shop.client.releases("shop"))) == (["app:2", "app:4"], 4)
    assert "omit --no-wait" in shop.run(f"{UP} --no-wait", 2).stderr


def test_an_overtaken_deployment_leaves_the_newer_release_alone(shop, monkeypatch):
    shop.write(web=app(3, start_s=600), worker=app(3))
    winner = {"services": {"web": app(4), "worker": app(4)}}
    after_call(monkeypatch, "warn_of_undone_rollback", lambda: shop.client.deploy(winner, name="shop"))
    assert "release 4 is newer than this deployment" in shop.run(UP, 1).stderr
    assert images(shop) == ["app:4", "app:4"]


def test_a_program_can_undo_its_own_deployment_once(shop):
    deployed = shop.client.deploy({"services": {"web": app(3), "worker": app(2)}}, name="shop", within="30s")
    shop.client.rollback_stack("shop", undo=deployed["log_index"], within="30s")
    with pytest.raises(Conflict, match="release 4 is newer"):
        shop.client.rollback_stack("shop", undo=deployed["log_index"])
    with pytest.raises(Conflict, match="rolled back in release 4"):
        shop.client.rollback_stack("shop")
    assert images(shop) == ["app:2", "app:2"]


def test_a_release_fails_if_it_waits_for_a_health_check_that_cannot_run(project):
    project._engine._test = lambda replica: "the check ended with 127: sh: curl: not found"
    db = app(1) | {"healthcheck": {"test": ["CMD", "curl"], "interval": "100ms"}}
    project.write(db=db, web=app(1) | {"depends_on": {"db": {"condition": "service_healthy"}}})
    assert "has a health check that cannot run" in " ".join(project.run("up", 1).output.split())
    project.run("up --no-deps web")
    project.write(db=db, web=app(1) | {"depends_on": ["db"]})
    project.run("up")


def test_the_releases_from_before_down_overtake_nothing(shop):
    shop.run("down")
    shop.write(web=app(3), worker=app(3))
    assert "warning" not in shop.run("up").stderr


@pytest.mark.parametrize("rollback", ["rollback", "rollback web"])
def test_up_warns_of_a_commit_that_was_rolled_back(project, monkeypatch, rollback):
    def warns(commit, tag):
        monkeypatch.setattr(deployment, "find_commit", lambda _: commit)
        project.write(web=app(tag))
        return "a commit that was rolled back" in project.run("up").stderr

    first, second, third = (digit * 40 for digit in "abc")
    assert [warns(first, 1), warns(second, 2)] == [False, False]
    project.run(rollback)
    assert [warns(second, 3), warns(second, 3), warns(f"{third}-dirty", 4)] == [True, False, False]
    project.run(rollback)
    assert not warns(f"{third}-dirty", 5)
    project.run(rollback)
    assert warns(f"{third}-dirty", 5)
