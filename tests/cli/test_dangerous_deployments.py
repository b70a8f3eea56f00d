"""A deployment says what it destroys, asks on a terminal, and does not empty a value because a variable is unset."""

import json
from pathlib import Path
from types import SimpleNamespace

import pytest
from served_simulation import served_simulation

from raftyard.actors.errors import InvalidRequest
from raftyard.actors.projects import loader
from raftyard.cli.stacks import dangers as questions, deployment
from raftyard.cli.stacks.commands import preview

pytestmark = pytest.mark.slow


@pytest.fixture
def served(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with served_simulation() as served:
        yield served


def stack_of(services: dict) -> dict:
    return {"services": services, "volumes": {"data": None, "other": None, "theirs": {"external": True}}}


def deploy(served, services: dict, *options: str, answer: str | None = None):
    Path("compose.yaml").write_text(json.dumps(stack_of(services)))
    return served.run("stack", "deploy", "compose.yaml", "shop", *options, input=answer)


def db(*volumes: str, name: str = "db", image: str = "db:1") -> dict:
    return {name: {"image": image, "volumes": list(volumes)}}


def web(*domains: dict | str, name: str = "web") -> dict:
    return {name: {"image": "web", "x-raftyard": {"domains": list(domains)}}}


WIKI, MAILER = "sha256:" + "a" * 64, "sha256:" + "b" * 64
GUARDED = {"name": "shop.test", "password": ["ann:secret"], "allow": ["10.0.0.0/8"]}
OFFICE = {"name": "shop.test", "allow": ["10.0.0.0/8"]}


@pytest.mark.parametrize(
    ("before", "after", "kinds", "words"),
    [
        (db("data:/data", "/cache") | web(OFFICE), db("data:/data", "/cache", image="db:2") | web(OFFICE), "", ""),
        (db(), db("data:/data") | web(OFFICE), "", ""),
        (db("data:/data"), web(), "service-removed data-left", "the volume shop_data is left behind"),
        (db("data:/data"), db("data:/data", name="pg"), "service-removed", "shop_db is removed"),
        (db("/data"), db("/data", name="pg"), "service-removed data-left starts-empty", "shop_pg starts empty"),
        (db("/data", image=WIKI), db(name="mail", image=MAILER), "service-removed data-left", "after seven days"),
        (db("/data", image="redis"), web(), "service-removed data-left", "(/data) is left behind"),
        (db("/data", image=WIKI), db(name="pg", image=WIKI), "service-removed data-left starts-empty", "shop_pg"),
        (db("data:/data"), db("other:/data"), "data-left starts-empty", "shop_other replaces the volume shop_data"),
        (db("data:/data"), db("data:/date"), "starts-empty", "shop_db starts empty at /data"),
        (db("data:/data"), db("theirs:/data"), "data-left other-data", "continues with other data"),
        (db("data:/a", "other:/b"), db("data:/b", "other:/a"), "other-data other-data", "other data at /a"),
        (db("/srv/a:/data"), db("/srv/b:/data"), "data-left starts-empty", "may start empty"),
        (db("/data"), db("data:/data"), "starts-empty", "replaces its anonymous volume"),
        (db("data:/data"), db("data:/data") | db("data:/data", name="pg"), "second-writer", "shop_db and shop_pg"),
        (db("data:/data"), db("data:/data") | db("data:/data:ro", name="pg"), "", ""),
        (db("/srv/a:/data"), {"db": db("/srv/a:/data")["db"] | {"scale": 2}}, "second-writer", "directory /srv/a"),
        (web("shop.test"), web(), "domain-removed", "The domain shop.test of shop_web is removed"),
        (web(GUARDED), web(OFFICE), "guard-removed", "shop.test loses its password"),
        (web(OFFICE), web("shop.test", name="app"), "service-removed guard-removed", "list of allowed addresses"),
        (web(OFFICE), web("new.test"), "domain-removed guard-removed", "new.test lacks"),
        (web("shop.test", OFFICE | {"path": "/a"}), web("shop.test"), "domain-removed guard-removed", "/a loses"),
    ],
)
def test_the_plan_and_the_deployment_list_the_same_dangers(served, before, after, kinds, words):
    assert "dangers" not in served.client.ask("PUT", "stacks/shop", stack_of(before))
    served.sleep(3)

    planned = served.client.ask("POST", "plan", {"stack": {"name": "shop", "document": stack_of(after)}})
    dangers = served.client.ask("PUT", "stacks/shop", stack_of(after)).get("dangers", [])

    assert dangers == planned.get("dangers", [])
    assert [danger["kind"] for danger in dangers] == kinds.split()
    assert words in " ".join(danger["sentence"] for danger in dangers)


@pytest.mark.parametrize(
    ("is_terminal", "options", "answer", "remaining"),
    [
        (True, (), "\n", "shop_db"),
        (True, (), "y\n", "shop_web"),
        (True, ("--yes",), "", "shop_web"),
        (False, (), "", "shop_web"),
    ],
)
def test_a_terminal_is_asked_and_a_script_is_told(served, monkeypatch, is_terminal, options, answer, remaining):
    monkeypatch.setattr(deployment, "is_attended", lambda: is_terminal)
    assert deploy(served, db()).stderr == deploy(served, db(image="db:2")).stderr == ""

    ran = deploy(served, web(), *options, answer=answer)

    assert ran.stderr.count("warning: The service shop_db is removed.") == 1
    assert ("Deploy shop anyway?" in ran.stderr) == bool(answer)
    assert ran.exit_code == (remaining == "shop_db")
    assert [service["name"] for service in served.client.services()] == [remaining]


@pytest.mark.parametrize("command", ["scale shop_db=2", "service update shop_db --replicas 2"])
@pytest.mark.parametrize(("answer", "replicas"), [("n\n", 1), ("y\n", 2), ("", 2)])
def test_scaling_asks_about_a_second_writer(served, monkeypatch, command, answer, replicas):
    monkeypatch.setattr(questions, "is_attended", lambda: True)
    deploy(served, db("data:/data"))

    ran = served.run(*command.split(), *([] if answer else ["--yes"]), input=answer)

    assert ran.stderr.count("warning: The volume shop_data gets a second writer") == 1
    assert served.client.service("shop_db")["replicas"] == replicas


def test_a_rollback_names_the_data_that_it_leaves(served):
    deploy(served, db("data:/data"))
    deploy(served, db("other:/data"))
    assert "shop_other is left behind" in served.run("stack", "rollback", "shop", "--dry-run").stderr


def test_the_rollback_of_a_service_names_the_port_that_it_opens(served):
    for port in ("8080:80", "127.0.0.1:8080:80"):
        deploy(served, {"web": {"image": "web", "ports": [port]}})
        served.sleep(10)
    assert "Port 8080/tcp of shop_web opens" in served.run("service", "rollback", "shop_web").stderr


@pytest.mark.parametrize("command", ["stack rollback shop", "service rollback shop_db --to-version 1"])
def test_a_terminal_is_asked_about_any_danger_of_a_rollback_and_a_script_only_stops_at_risks(
    served, monkeypatch, command
):
    for password in ({}, {"PASSWORD": "hunter1"}):
        deploy(served, {"db": {"image": "db", "environment": password}})
        served.sleep(8)
    refused = served.run(*command.split())
    assert (refused.exit_code, refused.stderr.count("shop_db loses credentials")) == (1, 1)
    assert served.run(*command.split(), "--yes").exit_code == 0
    served.sleep(8)

    monkeypatch.setattr(questions, "is_attended", lambda: True)
    assert "Roll back anyway?" in served.run("service", "rollback", "shop_db", "--to-version", "2", input="n\n").stderr
    monkeypatch.setattr(questions, "is_attended", lambda: False)
    warned = served.run("service", "rollback", "shop_db", "--to-version", "2")
    assert (warned.exit_code, warned.stderr.count("may no longer be valid: PASSWORD")) == (0, 1)


@pytest.mark.parametrize("command", ["service remove shop_db", "stack remove shop", "scale shop_db=1"])
def test_deleting_anonymous_volumes_is_asked_about_or_reported(served, monkeypatch, command):
    deploy(served, {"db": db("/data")["db"] | {"scale": 2}})
    served.sleep(3)

    monkeypatch.setattr(questions, "is_attended", lambda: True)
    assert served.run(*command.split(), input="n\n").exit_code == 1
    assert served.client.service("shop_db")["replicas"] == 2
    monkeypatch.setattr(questions, "is_attended", lambda: False)
    ran = served.run(*command.split())

    assert (ran.exit_code, " ".join(ran.stderr.split()).count("is deleted")) == (0, 1)


def test_a_change_of_one_service_has_the_dangers_of_a_deployment(served):
    spec = {"image": "db", "env": {"PASSWORD": "hunter1"}, "volumes": [{"source": "data", "target": "/data"}]}
    served.client.ask("PUT", "services/db", spec)

    patched = served.client.ask("PATCH", "services/db", {"volumes": None})
    replaced = served.client.ask("PUT", "services/db", {"image": "db"})

    kinds = [danger["kind"] for danger in (*patched["dangers"], *replaced["dangers"])]
    assert kinds == ["data-left", "starts-empty", "credential-removed"]


def test_the_refusal_names_each_variable_with_that_default(served, monkeypatch):
    monkeypatch.setattr(loader, "reference_loader", lambda: None)
    environment = {"PASSWORD": "${ONE:-example}", "URL": "postgres://app:${TWO:-example}@db/shop"}
    services = {"db": {"image": "db", "environment": environment}}
    Path(".env").write_text("ONE=sesame\nTWO=rotated-1\n")
    deploy(served, services)
    Path(".env").unlink()
    assert "ONE and TWO are not set, so URL of shop_db" in " ".join(deploy(served, services).stderr.split())


@pytest.mark.parametrize(
    "service",
    [
        {"environment": {"PASSWORD": "${VALUE:-example}"}},
        {"environment": {"URL": "postgres://app:${VALUE-example}@db/v${TAG:-1}"}},
        {"command": 'redis-server --requirepass "${VALUE:-example}"'},
    ],
)
def test_a_credential_that_falls_back_to_its_default_is_refused(served, monkeypatch, service):
    monkeypatch.setattr(loader, "reference_loader", lambda: None)
    services, variables = {"db": {"image": "db"} | service}, Path(".env")
    for value in ("sesame", "rotated-1"):
        variables.write_text(f"VALUE={value}\n")
        assert deploy(served, services).stderr == ""
    sent = {"name": "shop", "document": json.dumps(stack_of(services))}
    version = served.client.service("shop_db")["version"]

    variables.unlink()
    ran = deploy(served, services, "--yes")

    assert ran.exit_code != 0 and "VALUE is not set, so " in " ".join(ran.stderr.split())
    for request in (("POST", "plan", {"stack": sent}), ("PUT", "stacks/shop", {"document": sent["document"]})):
        with pytest.raises(InvalidRequest, match="would fall back to the file's default"):
            served.client.ask(*request)
    assert served.client.service("shop_db")["version"] == version
    variables.write_text("VALUE=example\n")
    assert deploy(served, services).exit_code == 0
    variables.unlink()
    assert deploy(served, services).exit_code == 0


@pytest.mark.parametrize("name", ["db", "renamed"])
@pytest.mark.parametrize("is_removed", [False, True])
def test_neither_a_removal_nor_a_new_name_lets_a_password_fall_back(served, name, is_removed):
    service = {"image": "db", "environment": {"PASSWORD": "${VALUE:-example}"}}
    Path(".env").write_text("VALUE=sesame\n")
    deploy(served, {"db": service})
    if is_removed:
        served.client.ask("DELETE", "stacks/shop")
    Path(".env").unlink()

    ran = deploy(served, {name: service})

    assert ran.exit_code != 0 and f"so PASSWORD of shop_{name} would get" in " ".join(ran.stderr.split())


def test_a_forgotten_profile_is_no_danger(served):
    services = web() | {"db": {"image": "db", "volumes": ["data:/data"], "profiles": ["all"]}}
    deploy(served, services, "--profile", "all")
    assert "warning" not in deploy(served, services).output


@pytest.mark.parametrize(
    ("service", "value"),
    [
        ({"command": 'redis-server --requirepass "${VALUE}"'}, "open-sesame"),
        ({"command": "serve --release $TAG --auth $VALUE --port 80"}, "a b"),
        ({"command": "redis-server ${VALUE:+--requirepass $VALUE}"}, "sesame"),
        ({"environment": {"PASSWORD": "${VALUE:-}"}}, "sesame"),
        ({"environment": {"PASSWORD": "admin:${VALUE}"}}, "sesame"),
        ({"environment": {"URL": "postgres://${NEVER}:${VALUE}@db/v${TAG}"}}, "sesame"),
        ({"environment": ["VALUE"]}, "sesame"),
        ({"image": "db:1${VALUE}"}, "-alpine"),
        ({"volumes": ["${VALUE}/db:/data"], "command": "serve $NEVER"}, "/srv"),
    ],
)
@pytest.mark.parametrize("has_compose", [False, pytest.param(True, marks=pytest.mark.campaign)])
def test_an_unset_variable_does_not_empty_a_value_in_use(served, monkeypatch, service, value, has_compose):
    if not has_compose:
        monkeypatch.setattr(loader, "reference_loader", lambda: None)
    services, variables = {"db": {"image": "db"} | service}, Path(".env")
    variables.write_text(f"TAG=1\nVALUE={value}\n")
    assert deploy(served, services).exit_code == 0

    variables.write_text("TAG=2\n")
    refused = deploy(served, services, "--yes")
    assert refused.exit_code == 2
    assert "\n  VALUE: used in " in refused.stderr
    assert served.client.service("shop_db")["version"] == 1

    variables.write_text("TAG=2\nVALUE=\n")
    assert deploy(served, services).exit_code == 0
    variables.write_text("TAG=3\n")
    services["db"]["working_dir"] = "/new"
    assert deploy(served, services).exit_code == 0


def test_a_variable_that_never_had_a_value_does_not_stop_other_changes(served):
    def service(tag: str, **env: str) -> dict:
        command = f'serve --password "$NEVER" --release {tag} $NEVER'
        return {"db": {"image": f"db:{tag}", "command": command, "environment": {"TOKEN": "$NEVER"} | env}}

    deploy(served, service("1.2", MODE="fast", DEBUG="1"))
    assert deploy(served, service("1.3", MODE="")).exit_code == 0


@pytest.mark.parametrize(
    ("name", "options", "answer", "is_deployed"),
    [
        ("shop-db-1", (), None, False),
        ("shop-db-1", (), "y\n", True),
        ("shop-db-1", ("--yes",), None, True),
        ("shop-db-1.handover", (), None, True),
    ],
)
def test_a_stack_only_starts_beside_the_anonymous_volumes_of_compose_if_the_user_agrees(
    served, monkeypatch, name, options, answer, is_deployed
):
    container = SimpleNamespace(
        name=name, project="shop", folder="", anonymous_volumes={"/data": "a" * 64}, is_offer="handover" in name
    )
    engine = SimpleNamespace(list_compose_containers=lambda *_: [container], list_volume_names=list)
    for module in (deployment, preview):
        monkeypatch.setattr(module, "find_local_engine", lambda _: engine)

    planned = deploy(served, db("/data"), "--dry-run")
    result = deploy(served, db("/data"), *options, answer=answer)

    assert (result.exit_code == 0, bool(served.client.services())) == (is_deployed, is_deployed), result.output
    for output in (planned.output, result.output):
        assert ("raftyard up -p shop -f compose.yaml" in output) == (not container.is_offer)


def test_down_says_which_anonymous_volumes_are_kept(served):
    deploy(served, db("/data", image="redis") | db("/data", name="cache"))
    served.sleep(3)

    output = served.run("down", "-p", "shop").output

    assert "kept until you delete them: shop_db.1:anonymous" in output
    assert "the anonymous volumes of shop_cache will be deleted in 7 days" in output
    assert "removed, kept until deleted" in served.run("volume", "list").output
