"""A deployment neither replaces another project with the same name, nor a release that has overtaken it."""

import subprocess
from pathlib import Path

import pytest
from project_in_place import project as project

from raftyard.actors.errors import Conflict
from raftyard.actors.frontdoor.base.command_sender import CommandSender
from raftyard.actors.state.values.commands import OLDEST_RULES
from raftyard.cli.stacks import deployment, reading
from raftyard.projects import document

pytestmark = pytest.mark.slow

QUICK = {"deploy": {"update_config": {"monitor": "10ms"}}}
UP = "up --no-wait"


def app(tag):
    return QUICK | {"image": f"app:{tag}", "restart": "always"}


def services(project):
    return sorted(service["name"] for service in project.client.ask("GET", "stacks/shop")["services"])


# -- projects in folders of the same name


@pytest.fixture
def blog(project, tmp_path, monkeypatch):
    """A second folder `shop`, after the first has deployed its queue."""
    project.write(queue=app(1))
    project.run(UP)
    (folder := tmp_path / "blog/shop").mkdir(parents=True)
    monkeypatch.chdir(folder)
    project.write(blog=app(1))
    return project


@pytest.mark.parametrize("command", ["up", "up --yes", "up blog", "stack deploy compose.yaml shop"])
def test_a_script_does_not_replace_another_project(blog, tmp_path, command):
    error = " ".join(blog.run(command, 1).stderr.split())
    assert str(tmp_path / "shop") in error
    assert "`raftyard up -p NAME`" in error and "`raftyard down -p shop`" in error
    assert services(blog) == ["shop_queue"]


def test_nor_does_a_program_even_after_a_deployment_without_a_directory(blog):
    blog.client.deploy({"services": {"worker": app(2)}}, name="shop")
    with pytest.raises(Conflict, match="none of this project's services"):
        blog.client.deploy(".")


def test_both_pieces_of_advice_work(blog):
    blog.run(f"{UP} -p blog")
    assert services(blog) == ["shop_queue"]
    blog.run("down -p shop")
    blog.run(UP)
    assert services(blog) == ["shop_blog"]


def test_whoever_has_seen_the_removal_may_replace_the_project(blog, monkeypatch):
    plan = blog.run("plan up").stdout
    assert "shop_queue is removed" in plan
    with monkeypatch.context() as terminal:
        for module in (deployment, reading):
            terminal.setattr(module, "is_attended", lambda: True)
        assert "shop_queue is removed" in blog.run(UP, 1, answer="n").stderr
    blog.run(f"{UP} --version {plan.partition('--version ')[2].split()[0]}")
    assert "shop_blog" in services(blog)


def test_a_project_may_move_and_then_rename_its_only_service(blog):
    blog.write(queue=app(1))
    blog.run(UP)
    blog.write(jobs=app(1))
    blog.run(UP)
    assert "shop_jobs" in services(blog)


def test_a_service_of_a_disabled_profile_counts_as_shared(blog):
    blog.write(blog=app(1), queue=app(1) | {"profiles": ["later"]})
    blog.run(UP)
    assert services(blog) == ["shop_blog", "shop_queue"]


def test_a_stack_of_the_previous_release_has_the_directory_of_its_labels(project):
    labels = {"queue": {"project.working_dir": "/srv/queue/shop"}}
    project.client.deploy({"services": {"queue": app(1)}, "x-compose-labels": labels}, name="shop")
    project.write(blog=app(1))
    assert "/srv/queue/shop" in project.run(UP, 1).stderr


def test_no_deployment_waits_for_an_upgrade_to_record_its_directory(project, monkeypatch):
    monkeypatch.setattr(CommandSender, "allows", lambda _, rules: rules <= OLDEST_RULES)
    project.write(queue=app(1))
    project.run(UP)
    assert "directory" not in project.client.ask("GET", "stacks/shop")


# -- overtaken deployments


@pytest.fixture
def shop(project):
    project.write(web=app(1), worker=app(1))
    project.run(UP)
    project.write(web=app(2), worker=app(2))
    return project


@pytest.fixture
def during_build(monkeypatch):
    """Lets somebody else act while the next deployment prepares its images."""
    actions = []
    monkeypatch.setattr(document, "prepare_images", lambda *_, **__: actions and actions.pop()())
    return actions.append


def release(shop, web, worker, commit=None):
    shop.client.ask("PUT", "stacks/shop", {"services": {"web": app(web), "worker": app(worker)}}, commit=commit)


def images(shop):
    return [shop.spec(service)["image"] for service in ("web", "worker")]


def git(*words):
    command = ["git", "-c", "user.name=Ann", "-c", "user.email=ann@example.com", "-c", "commit.gpgsign=false", *words]
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout.strip()


@pytest.fixture
def commits(shop):
    """Four commits in a row. The third is checked out."""
    git("init")
    git("add", ".")
    made = []
    for number in range(4):
        git("commit", "--allow-empty", "-m", f"Change {number}")
        made.append(git("rev-parse", "HEAD"))
    git("checkout", made[2])
    return made


@pytest.mark.parametrize("command", [UP, "up --yes", "up web", "stack deploy compose.yaml shop"])
def test_an_overtaken_deployment_is_refused_until_it_is_repeated(shop, during_build, command):
    during_build(lambda: release(shop, 3, 3))
    error = " ".join(shop.run(command, 1).stderr.split())
    assert "release 2 of shop has overtaken this deployment" in error and "raftyard releases -p shop" in error
    assert images(shop) == ["app:3", "app:3"]
    shop.run(UP)
    assert images(shop) == ["app:2", "app:2"]


def test_so_is_the_first_deployment_of_a_program(project, during_build):
    project.write(web=app(2), worker=app(2))
    during_build(lambda: release(project, 3, 3))
    with pytest.raises(Conflict, match="release 1 of shop has overtaken"):
        project.client.deploy(".")


def test_so_is_one_whose_dangers_the_user_has_accepted(shop, during_build, monkeypatch):
    monkeypatch.setattr(deployment, "is_attended", lambda: True)
    shop.write(web=app(2))
    during_build(lambda: release(shop, 3, 3))
    assert "overtaken" in shop.run(UP, 1, answer="y").stderr


@pytest.mark.parametrize(("other", "code"), [(0, 0), (1, 0), (2, 1), (3, 1)])
def test_git_lets_only_a_newer_commit_through(shop, commits, during_build, other, code):
    during_build(lambda: release(shop, 3, 3, commits[other]))
    shop.run(UP, code)
    assert images(shop) == 2 * ["app:3" if code else "app:2"]


@pytest.mark.parametrize(("other", "code"), [(0, 1), (1, 0)])
def test_a_shallow_clone_only_knows_its_parent(shop, commits, during_build, monkeypatch, tmp_path, other, code):
    git("clone", "--depth", "1", Path.cwd().as_uri(), str(tmp_path / "job/shop"))
    monkeypatch.chdir(tmp_path / "job/shop")
    during_build(lambda: release(shop, 3, 3, commits[other]))
    shop.run(UP, code)


def test_a_checkout_during_the_build_does_not_make_the_older_files_newer(shop, commits, during_build):
    git("checkout", commits[1])
    during_build(lambda: (release(shop, 3, 3, commits[2]), git("checkout", commits[3])))
    shop.run(UP, 1)


def test_the_same_project_may_be_deployed_twice_at_once(shop, during_build):
    during_build(lambda: release(shop, 2, 2))
    shop.run(UP)


def test_another_build_of_the_same_file_is_no_such_repetition(shop, during_build):
    def built(mark):
        return app(2) | {"x-raftyard": {"force_update": mark}}

    shop.write(web=built(7), worker=app(2))
    during_build(lambda: shop.client.deploy({"services": {"web": built(8), "worker": app(2)}}, name="shop"))
    assert "overtaken" in shop.run(UP, 1).stderr


def test_different_services_may_be_deployed_at_once(shop, during_build):
    during_build(lambda: release(shop, 1, 3))
    shop.run(f"{UP} web")
    assert images(shop) == ["app:2", "app:3"]


def test_but_not_if_that_would_remove_a_service_of_the_other_release(shop, during_build):
    added = {"services": {"web": app(1), "worker": app(1), "mail": app(1)}}
    during_build(lambda: shop.client.deploy(added, name="shop"))
    assert "overtaken" in shop.run(f"{UP} web --remove-orphans", 1).stderr


def test_a_mistake_in_the_variables_is_explained_although_the_commit_is_looked_up_first(shop):
    shop.write({".env": "A='open"}, web=app(2))
    assert "is not closed" in shop.run("up -p shop", 2).stderr


@pytest.mark.parametrize("command", ["scale web=3", "restart web", "stop worker", "down"])
def test_a_change_that_is_no_release_overtakes_nothing(shop, during_build, command):
    during_build(lambda: shop.run(command))
    shop.run(UP)
    assert images(shop) == ["app:2", "app:2"]
