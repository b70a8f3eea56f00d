"""`raftyard up` says things once, and offers the user's registry login if a pull is denied."""

import json
import os
from base64 import b64encode
from contextlib import suppress
from pathlib import Path

import pytest
from msgspec.structs import replace
from project_in_place import project as project

from raftyard.actors.causes.kinds import ImageNotPulled
from raftyard.actors.errors import InvalidRequest
from raftyard.actors.runtimes.simulated import images, runtime as simulated
from raftyard.cli.client.docker_logins import find_docker_login
from raftyard.cli.errors import Failed
from raftyard.cli.stacks import deployment

pytestmark = pytest.mark.slow

QUICK = {"deploy": {"update_config": {"monitor": "10ms"}, "rollback_config": {"monitor": "10ms"}}}
HUB = "hub.example:5000"


@pytest.fixture
def shop(project):
    return project


@pytest.fixture
def docker_config(tmp_path, monkeypatch):
    for name in ("SUDO_USER", "REGISTRY_AUTH_FILE", "XDG_RUNTIME_DIR"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))
    file = tmp_path / "config.json"
    file.write_text(json.dumps({"auths": {HUB: {"auth": b64encode(b"ann:s3cret").decode()}}}))
    return file


def test_a_note_is_printed_when_it_becomes_true(shop):
    web = QUICK | {"volumes": ["./data:/data"], "network_mode": "bridge", "environment": ["A=${UNSET_A}"]}
    shop._engine.refuses_mounts = ""
    shop.write(web=web)
    first = shop.run("up").stderr
    assert all(note in first for note in ("not set, so empty: UNSET_A", "./data is used in place", "ignored"))

    unchanged = shop.run("up")
    assert unchanged.output == "stack shop is up to date, release 1\n"

    shop.write(web=web | {"image": "app:2"})
    released = shop.run("up")
    assert (released.stderr, "deployed" in released.stdout) == ("", True)
    assert "looking for" not in released.stdout

    shop.write(web=web | {"image": "app:2", "volumes": ["./data:/data", "./logs:/logs"]})
    assert shop.run("up").stderr == "raftyard: compose.yaml: ./data, ./logs are used in place\n"
    assert "used in place" in shop.run("plan up").stderr
    with pytest.raises(InvalidRequest):
        shop.client.ask("PUT", "stacks/shop/notes", {"digests": ["a"] * 101})


def test_up_is_not_up_to_date_if_it_starts_something_or_finds_a_newer_image(shop):
    shop.write(web=QUICK)
    shop.run("up")
    shop.run("stop")
    assert "deployed" in shop.run("up").stdout
    shop._engine.images.build("app:1", "sha256:newer")
    assert "deployed" in shop.run("up").stdout
    assert "up to date" in shop.run("up").stdout


def test_a_failed_post_start_runs_again_in_a_new_replica(shop, monkeypatch):
    failing, see = {1}, simulated._seen

    def see_with_hook(replica, *more):
        return replace(see(replica, *more), start_problem="it ended with 1" * (replica.wanted.version in failing))

    monkeypatch.setattr(simulated, "_seen", see_with_hook)
    shop.write(web=QUICK | {"post_start": [{"command": "warm-up"}]})
    assert "post-start command" in shop.run("up", 1).stderr
    assert "deployed" in shop.run("up").stdout
    assert "up to date" in shop.run("up").stdout


@pytest.mark.parametrize(
    "refusal", ["no basic auth credentials", "You have reached your unauthenticated pull rate limit."]
)
def test_a_login_is_only_passed_on_with_consent(shop, docker_config, monkeypatch, refusal):
    monkeypatch.setattr(images, "ImageNotPulled", lambda image, answer: ImageNotPulled(image=image, answer=refusal))
    shop.write(web=QUICK)
    shop.run("up")
    shop.write(web=QUICK | {"image": f"{HUB}/app:2"})
    shop._engine.images.registry.needs_login = True
    advice = f"raftyard registry login {HUB} --from-docker"
    assert advice in shop.run("up", 1).stderr

    monkeypatch.setattr(deployment, "is_attended", lambda: True)
    assert advice in shop.run("up --yes", 1, answer="y\n").stderr
    assert advice in shop.run("up", 1, answer="\n").stderr
    assert shop.run("registry list -q").stdout == ""

    assert "s3cret" not in shop.run("up", answer="y\n").output
    assert shop._engine.images.logins[HUB].password == "s3cret"


def test_the_advised_command_passes_a_login_on(shop, docker_config):
    assert shop.run(f"registry login {HUB} --from-docker").stdout == f"all hosts are logged in to {HUB} as ann\n"
    assert "docker login" in shop.run("registry login ghcr.io --from-docker", 2).stderr
    assert "--username" in shop.run("registry login ghcr.io", 2).stderr


@pytest.mark.skipif(os.name != "posix", reason="the helper is a shell script")
@pytest.mark.parametrize("config", [{"credsStore": "safe"}, {"credHelpers": {HUB: "safe"}}], ids=["store", "helper"])
def test_a_credential_helper_is_asked(docker_config, monkeypatch, config):
    helper = Path(docker_config.parent, "docker-credential-safe")
    helper.write_text("""#!/bin/sh\necho '{"Username": "bob", "Secret": "token"}'\n""")
    helper.chmod(0o755)
    monkeypatch.setenv("PATH", str(helper.parent), prepend=os.pathsep)
    docker_config.write_text(json.dumps(config))
    login = find_docker_login(HUB)
    assert (login.username, login.password) == ("bob", "token")
    helper.write_text("#!/bin/sh\necho locked; exit 1\n")
    with pytest.raises(Failed, match="credential helper"):
        find_docker_login(HUB)


@pytest.mark.parametrize("content", ["", "[]", '{"auths": {"hub.example:5000": {}}}', '{"auths": 5}', "\ufeff{}"])
def test_a_file_without_a_login_never_ends_in_a_traceback(docker_config, content):
    docker_config.write_text(content, encoding="utf-8")
    with suppress(Failed):
        assert find_docker_login(HUB) is None


def test_a_failed_up_ends_with_the_state_of_each_service_and_a_command_that_restores_them(shop):
    shop.write(web=QUICK, worker=QUICK)
    shop.run("up")
    broken = {"x-raftyard": {"simulate": {"fails_to_start": True}}}
    shop.write(web=QUICK | {"environment": ["A=1"]}, worker=QUICK | broken | {"volumes": ["/data"]})
    *_, web, worker, logs, command = shop.run("up", 1).stderr.splitlines()
    assert (web, worker) == ("web     runs release 2", "worker  is DOWN with release 2")
    shop.run(logs.removeprefix("Logs: raftyard "))
    assert "stack shop returns to release 1" in shop.run(command.removeprefix("Go back: raftyard ")).stdout


def test_a_failed_up_gives_a_shared_cause_once_and_no_advice_that_does_not_fit(shop):
    shop.write(web={"ports": ["8080:80"]} | QUICK, worker=QUICK)
    shop.run("up")
    crashes = {"x-raftyard": {"simulate": {"run_s": 0.01, "exit_code": 3}}}
    shop.write(web={"ports": ["8080:80"]} | crashes, worker=crashes)
    failed = shop.run("up", 1)
    assert failed.stderr.startswith("Release 2 of shop failed: web and worker exited with code 3.\n")
    assert "Migrations" not in failed.stderr and failed.stderr.count("raftyard ") == 1
    assert failed.stderr.endswith("Logs: raftyard logs shop_web shop_worker\n")
    assert "deployed" not in failed.output and "stop-first" not in failed.output


def test_a_good_up_ends_with_a_line_for_each_changed_service(shop):
    shop.write(web=QUICK, db=QUICK, old=QUICK, worker=QUICK)
    shop.run("up")
    shop.write(web=QUICK | {"image": "app:2"}, db=QUICK, new=QUICK, worker=QUICK | {"scale": 2})
    plan = shop.run("plan up").stdout
    assert plan.count("gets another image") == 1 and "or tagged: shop_db, shop_worker" in plan
    summary = shop.run("up").stdout.partition("stack shop deployed, release 2\n")[2].splitlines()
    changes = dict(line.split(maxsplit=1) for line in summary)
    assert changes == {"new": "created", "old": "removed", "web": "updated: image app:2", "worker": "scaled to 2"}


def test_up_says_if_an_updated_service_keeps_its_containers(shop):
    def summarize(**web):
        shop.write(web=QUICK | web, db=QUICK)
        return shop.run("up").stdout.splitlines()[-1]

    summarize()
    assert summarize(depends_on=["db"]) == "web  updated: depends_on; it keeps its containers"
    assert summarize() == "web  updated: depends_on; it keeps its containers"
    assert summarize(image="app:2") == "web  updated: image app:2"


def test_the_notice_about_a_rolled_back_update_ends_with_the_next_release(shop):
    shop.write(web=QUICK, worker=QUICK)
    assert "stack shop deployed, release 1" in shop.run("up --no-wait").stdout
    shop.run("up")
    shop.write(web={"x-raftyard": {"simulate": {"run_s": 0.01, "exit_code": 3}}}, worker=QUICK)
    shop.run("up", 1)
    assert "was rolled back" in shop.run("status").stdout
    shop.write(web=QUICK, worker=QUICK | {"environment": ["A=1"]})
    shop.run("up")
    assert "was rolled back" not in shop.run("status").stdout


def test_mistakes_of_beginners_are_explained(shop):
    shop.write(web={"domains": ["shop.example.com"]})
    assert "domains belongs below x-raftyard" in shop.run("up", 2).stderr
    labels = {
        "traefik.enable": "true",
        "traefik.http.routers.web.rule": "Host(`shop.example.com`)",
        "traefik.http.routers.web.middlewares": "limit",
        "traefik.http.middlewares.limit.ratelimit.average": "5",
    }
    shop.write(web=QUICK | {"labels": labels})
    assert "cannot name a project" in shop.run("up -p <b>", 2).stderr
    assert "the router gets no domain" in shop.run("up").stderr
