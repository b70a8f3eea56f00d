"""`raftyard up` takes a project over from the real Docker Compose, and `raftyard down` gives it back."""

import re
import signal
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from engine_case import Raftyard
from moving_project import MovingProject
from waiting import until

pytestmark = [pytest.mark.engines, pytest.mark.timeout(600)]

COMPOSE = """
services:
  db:
    image: redis:7
    command: redis-server --appendonly yes
    container_name: notes-db
    restart: always
  app:
    image: busybox:1
    command: sleep 600
    stop_signal: SIGKILL
    depends_on: [db]
  tool: {image: busybox:1, command: sleep 600, stop_signal: SIGKILL, profiles: [tools]}
"""
EVERYTHING = """
services:
  db:
    image: redis:7
    command: redis-server --requirepass ${PASSWORD:-example}
    environment: [EMPTY=, MISSING, "PRICE=5$$"]
    ports: ["127.0.0.1:16390:6379", "6379"]
    volumes: [./files:/files/, named:/named, bound:/bound, /cache, "./settings.conf:/etc/settings.conf:ro"]
    secrets: [settings]
    tmpfs: [/scratch]
  app: {image: busybox:1, entrypoint: [sleep], command: "600", user: "1000", stop_signal: SIGKILL}
  idle: {image: busybox:1, entrypoint: "", command: sleep 600, stop_signal: SIGKILL}
volumes:
  named:
  bound: {driver_opts: {type: none, o: bind, device: "${BOUND}"}}
secrets:
  settings: {file: ./settings.conf}
"""
RESOLVES_ONCE = """
x-base: &base {image: "busybox:1", stop_signal: SIGKILL, restart: always}
services:
  app: {<<: *base, command: "sh -c 'echo hello >/tmp/index.html && exec httpd -f -h /tmp'"}
  front:
    <<: *base
    command: sh -c 'ping -c 1 app | grep -oE -m 1 "([0-9]+[.]){3}[0-9]+" >/tmp/backend && sleep 600'
    ports: ["127.0.0.1:16391:80"]
    depends_on: [app]
"""
FETCH = "docker exec notes-front-1 sh -c 'wget -q -T 3 -O- $(cat /tmp/backend)'"
COUNT = "docker exec notes-db redis-cli incr visits"
on_docker = pytest.mark.parametrize("raftyard", ["docker"], indirect=True)
"""On Podman, Compose does not inherit the anonymous volumes of a placeholder."""


@pytest.fixture
def notes(raftyard: Raftyard, tmp_path: Path) -> Iterator[MovingProject]:
    with closing(MovingProject(tmp_path / "notes", raftyard.environment)) as project:
        project.write(COMPOSE)
        yield project


def test_a_failed_takeover_starts_the_same_containers_again(notes: MovingProject) -> None:
    notes.run("docker compose up -d")
    before = notes.compose_containers()
    assert notes.run(COUNT) == "1"
    notes.write(COMPOSE.replace("sleep 600", "'false'", 1))
    assert "the stack would replace them" in notes.run("raftyard up --dry-run")

    output = notes.run("raftyard up --yes", code=1)

    assert "running again" in output
    assert "Compose:\n  app: the command would change\nraftyard: " in output, "the only difference"
    assert notes.compose_containers() == before
    assert notes.run(COUNT) == "2"
    notes.run("docker compose exec app ping -c 1 db")


@pytest.mark.release("takeovers")
@pytest.mark.parametrize("commands", [["raftyard up"], ["raftyard down", "docker compose up -d"]], ids=["on", "back"])
@on_docker
def test_an_interrupted_takeover_is_undone_and_a_killed_one_can_be_ended(notes: MovingProject, commands) -> None:
    notes.run("docker compose up -d")
    before = notes.compose_containers()
    assert notes.run(COUNT) == "1"
    for number in (signal.SIGINT, signal.SIGKILL):
        assert notes.compose_containers() == before
        with notes.start("raftyard up --yes") as up:
            assert any(re.search(r"\d of \d running", line) for line in up.stdout)
            up.send_signal(number)
            up.communicate()
    for command in commands:
        notes.run(command)
    assert notes.run(COUNT) == "2"
    assert "handover" not in str(notes.compose_containers())


@pytest.mark.release("takeovers")
def test_refusals_leave_compose_running_and_their_advice_helps(notes: MovingProject, tmp_path: Path) -> None:
    notes.write("services: {app: {environment: {MODE: live}}}", "live.yaml")
    notes.run("docker compose -f compose.yaml -f live.yaml --profile tools up -d")
    assert notes.run(COUNT) == "1"
    namesake = MovingProject(tmp_path / "other", notes.environment)
    namesake.write(COMPOSE)
    assert "another project called notes" in namesake.run("raftyard up -p notes --yes", code=1)
    up = "raftyard up " + notes.run("raftyard up --yes", code=1).rpartition("with: ")[2]
    notes.run(notes.run(f"{up} --yes", code=1).rpartition("run: ")[2])
    before = notes.compose_containers()
    assert "--yes" in notes.run(up, code=1)
    for mistake, message in (
        ("image: 127.0.0.1:1/missing", "cannot be pulled"),
        ("deploy: {placement: {constraints: [node.labels.zone == moon]}}", "would not start"),
    ):
        notes.write(f"services: {{app: {{{mistake}}}}}", "mistake.yaml")
        assert message in notes.run(f"{up} -f mistake.yaml --yes", code=1)
    notes.write("x-raftyard: {copies: 2}", "copies.yaml")
    assert "once without `copies`" in notes.run(f"{up} -f copies.yaml --yes", code=2)
    assert notes.compose_containers() == before

    notes.run(f"{up} --yes")
    assert notes.run(COUNT) == "2"


@pytest.mark.release("takeovers")
def test_a_takeover_without_an_exported_variable_is_refused_until_it_is_in_the_dotenv(notes: MovingProject) -> None:
    notes.write(EVERYTHING)
    notes.write("MODE=fast", "settings.conf")
    (notes.folder / "bound").mkdir()
    (notes.folder / "bound/order").touch()
    notes.write(f"BOUND={notes.folder}/bound\n", ".env")
    MovingProject(notes.folder, notes.environment | {"PASSWORD": "s3cret"}).run("docker compose up -d")
    before = notes.compose_containers()

    refusal = notes.run("raftyard up --yes", code=1)
    assert "db: the command would change, because PASSWORD has no value here" in refusal and "s3cret" not in refusal
    assert notes.compose_containers() == before

    notes.write(f"BOUND={notes.folder}/bound\nPASSWORD=s3cret\n", ".env")
    assert "differ" not in notes.run("raftyard up --yes")
    assert notes.run("raftyard exec db redis-cli --no-auth-warning -a s3cret ping") == "PONG"


@pytest.mark.release("takeovers")
@on_docker
def test_anonymous_data_follows_the_project_through_every_command(notes: MovingProject) -> None:
    steps = (
        ["raftyard up"],
        ["raftyard down", "docker compose up -d"],
        ["docker compose stop", "raftyard up"],
        ["docker volume prune -f", "raftyard restart --wait"],
        ["raftyard stop", "raftyard start app --wait"],
        ["raftyard down", "raftyard stack deploy notes --wait"],
    )
    for count, commands in enumerate(steps, 1):
        for command in commands:
            notes.run(command)
        assert notes.run(COUNT) == str(count)
    assert notes.compose_containers() == []


@pytest.mark.release("takeovers")
def test_a_stack_that_was_deployed_beside_compose_gets_its_data(notes: MovingProject) -> None:
    notes.run("docker compose up -d")
    assert notes.run(COUNT) == "1"
    notes.run("raftyard stack deploy notes --wait --yes")
    notes.run("raftyard up --yes")
    assert notes.run(COUNT) == "2"
    notes.run("docker volume prune -f")
    notes.run("raftyard restart db --wait")
    assert notes.run(COUNT) == "3"


@pytest.mark.release("takeovers")
def test_compose_that_was_started_by_habit_does_not_replace_the_data(notes: MovingProject) -> None:
    notes.write("services: {db: {image: 'redis:7', network_mode: none}}")
    notes.run("raftyard stack deploy notes --wait")
    notes.run("raftyard exec db redis-cli incr visits")
    notes.run("docker compose up -d")
    notes.run(re.search("docker rm .*", notes.run("raftyard up --yes", code=1))[0])
    notes.run("raftyard up")
    assert notes.run("raftyard exec db redis-cli incr visits") == "2"


@pytest.mark.release("takeovers")
def test_data_under_another_name_is_mentioned_and_only_deleted_on_request(notes: MovingProject) -> None:
    before = set(notes.run("docker volume ls -q").split())
    notes.write(COMPOSE.replace("restart: always", "volumes: [db:/data, /cache]") + "volumes: {db: }")
    notes.run("docker compose up -d")
    assert notes.run(COUNT) == "1"
    notes.run("docker compose stop")
    warning = notes.run("raftyard up -p renamed")
    assert "has data in notes_db, the anonymous volumes of notes-db" in warning
    notes.run("raftyard down -p renamed --volumes --yes")
    notes.run(re.search("raftyard up -p .*", warning)[0])
    assert "notes_db.1 | " in notes.run("raftyard logs")

    assert "Permanently delete notes_db" in notes.run("raftyard down --volumes", code=1)
    assert notes.run(COUNT) == "2"
    notes.run("raftyard down --volumes --yes")
    assert set(notes.run("docker volume ls -q").split()) <= before


@pytest.mark.release("takeovers")
def test_stack_deploy_says_how_to_get_the_anonymous_data_of_compose(notes: MovingProject) -> None:
    notes.run("docker compose up -d")
    assert notes.run(COUNT) == "1"
    notes.run("docker compose stop")
    notes.run(re.search("run: (.*)", notes.run("raftyard stack deploy notes --wait", code=1))[1])
    assert notes.run(COUNT) == "2"


@pytest.mark.release("takeovers")
@on_docker
def test_failing_containers_and_ignored_keys_are_found_while_compose_serves(notes: MovingProject) -> None:
    check = "healthcheck: {test: 'echo wrong port; false', interval: 1s, retries: 1}"
    notes.write(f"services: {{db: {{{check}}}, app: {{command: 'false', restart: always}}}}", "compose.override.yaml")
    notes.run("docker compose up -d")
    until(lambda: all(word in notes.run("docker compose ps") for word in ("unhealthy", "Restarting")), 60)
    refusal = notes.run("raftyard up --yes", code=1)
    assert "| wrong port" in refusal and "notes-app-1 keeps crashing" in refusal and "stopping" not in refusal

    optional = "depends_on: {db: {condition: service_started, required: false}}"
    advised = f"db: {{healthcheck: {{disable: true}}}}, app: {{deploy: {{replicas: 0}}, {optional}}}"
    notes.write(f"services: {{{advised}}}", "compose.override.yaml")
    said = notes.run("raftyard up --yes")
    assert said.count("db.required") == 1 and said.index("db.required") < said.index("Docker Compose is running")


@pytest.mark.release("takeovers")
@on_docker
def test_a_proxy_that_resolves_a_name_once_keeps_finding_its_backend(notes: MovingProject) -> None:
    notes.write(RESOLVES_ONCE)
    notes.run("docker compose up -d")
    commands = ["up --yes"], ["restart app --wait"], ["restart --wait"], ["up --force-recreate app"], ["down", "up"]
    for words in commands:
        for word in words:
            notes.run(f"raftyard {word}")
        until(lambda: notes.start(FETCH).communicate()[0].strip() == "hello", 30)
        assert notes.run("docker exec notes-front-1 cat /tmp/backend").startswith(("172.", "192.168."))  # Docker's
        assert notes.run("docker port notes-front-1").endswith(":16391")
    assert "raftyard-connector" not in notes.run("docker ps")
    notes.run("raftyard down")
    assert "notes_default" not in notes.run("docker network ls")


@pytest.mark.release("takeovers")
def test_a_restart_keeps_the_files_of_containers_and_brings_edited_ones(notes: MovingProject) -> None:
    notes.write("""
x-base: &base {image: "busybox:1", stop_signal: SIGKILL, restart: always, deploy: {update_config: {monitor: 1s}}}
services:
  app: {<<: *base, command: httpd -f -h /etc, volumes: ["./settings:/etc/settings:ro"]}
  sidecar: {<<: *base, command: sleep 600, network_mode: "service:app"}
""")
    notes.write("old", "settings")
    notes.run("raftyard up --yes")
    for service in ("app", "sidecar"):
        notes.run(f"docker exec notes-{service}-1 touch /mine")
    fetch = "docker exec notes-sidecar-1 wget -q -T 3 -O- 127.0.0.1/settings"
    for command in ("restart app", "restart"):
        notes.write(command, "edited")
        (notes.folder / "edited").rename(notes.folder / "settings")  # As editors do.
        notes.run(f"raftyard {command} --wait")
        notes.run("raftyard start --wait")
        until(lambda command=command: notes.start(fetch).communicate()[0] == command, 30)
        for service in ("app", "sidecar"):
            notes.run(f"docker exec notes-{service}-1 ls /mine")
    notes.run("raftyard up --force-recreate app")
    notes.run("docker exec notes-app-1 ls /mine", code=1)


IMPORTS = """
  new:
    image: busybox:1
    command: sh -c 'until [ -e /data/go ]; do sleep 0.2; done; touch /data/done; sleep 600'
    healthcheck: {test: "test -e /data/done", interval: 1s, retries: 1}
    stop_signal: SIGKILL
    volumes: [./data:/data]
"""


@pytest.mark.release("takeovers")
@on_docker
def test_an_import_outlasts_the_time_limit_of_a_takeover(notes: MovingProject) -> None:
    notes.run("docker compose up -d")
    assert notes.run(COUNT) == "1"
    notes.write(COMPOSE + IMPORTS)
    up = notes.start("raftyard up --yes --wait-timeout 12")
    assert "is unfinished: new may" in up.communicate()[0]
    assert up.returncode
    importing = notes.run("docker ps -q -f name=notes-new")
    notes.run(f"docker exec {importing} touch /data/go")
    notes.run("raftyard up --yes")
    assert (notes.run("docker ps -q -f name=notes-new"), notes.run(COUNT)) == (importing, "2")
    assert not notes.compose_containers()


@pytest.mark.release("takeovers")
@on_docker
def test_a_failed_takeover_only_waits_for_the_import_of_a_new_service(notes: MovingProject) -> None:
    old = "  old: {image: 'busybox:1', command: sleep 600, stop_signal: SIGKILL, volumes: [./old:/data]}"
    notes.write(COMPOSE + old)
    notes.run("docker compose up -d")
    hangs = IMPORTS.replace("new:", "old:").replace("./data", "./old")
    finishes = IMPORTS.replace("until [ -e /data/go ]; do sleep 0.2; done", "sleep 15")
    crashes = "  broken: {image: 'busybox:1', command: 'false', restart: always}"
    notes.write(COMPOSE + hangs + finishes + crashes)
    assert "running again" in notes.run("raftyard up --yes --wait-timeout 30", code=1)
    assert notes.run("ls data") == "done"
