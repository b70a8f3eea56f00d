"""What the twin sequences cannot show: commands that overlap, and the very moment at which one returns."""

from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from urllib.request import urlopen

import pytest
from twin_project import PATIENCE_S, TwinProject, TwinServer, server as server
from waiting import until
from yard_process import ROOT

pytestmark = [pytest.mark.engines, pytest.mark.compose, pytest.mark.timeout(300)]

OFFICE = """
services:
  api:
    image: busybox:1
    init: true
    hostname: office
    command: sh -c 'echo service >/tmp/index.html; exec httpd -f -h /tmp'
    stop_signal: SIGUSR1
    stop_grace_period: 60s
    volumes: [./work:/work]
  client: {image: "busybox:1", init: true, command: sleep 600}
"""
IMPORT = """
trap 'sleep 2; wget -qO- api; exit 7' USR1
echo command >/tmp/index.html
httpd -h /tmp
echo $(hostname) $HOSTNAME $(cat /etc/hostname)
touch /work/begun
while true; do sleep 1; done
"""
SITE = """
services:
  db: {image: "busybox:1", init: true, command: sleep 600}
  web:
    image: busybox:1
    init: true
    command: sh -c 'cat /page /run/secrets/key >/tmp/index.html; exec httpd -f -h /tmp'
    depends_on: [db]
    ports: ["127.0.0.1:${WEB_PORT}:80"]
    volumes: ["./page:/page:ro"]
    secrets: [key]
secrets: {key: {file: key}}
"""
BLOG = """
services:
  migrate:
    image: busybox:1
    command: sh -c 'sleep 1; test ! -e /work/broken && echo migrated >>/work/log'
    volumes: [./work:/work]
  web:
    image: busybox:1
    init: true
    command: sh -c 'until rm /work/crash; do sleep 0.1; done 2>/dev/null; exit 3'
    restart: "no"
    depends_on: {migrate: {condition: service_completed_successfully}}
    volumes: [./work:/work, data:/data]
  tool: {image: "busybox:1", profiles: [tools], volumes: [cache:/cache]}
volumes: {data: {}, cache: {}}
"""


@pytest.fixture
def shop(server: TwinServer, tmp_path: Path) -> Iterator[TwinProject]:
    project = TwinProject("raftyard", tmp_path / "shop", server.environment | {"WEB_PORT": str(server.port + 20)})
    yield project
    project.run("raftyard down")


def test_a_one_off_command_has_its_host_name_but_no_clients_and_may_clean_up_after_down(shop: TwinProject) -> None:
    shop.write(OFFICE)
    (shop.folder / "work").mkdir()
    shop.write(IMPORT, "work/import.sh")
    shop.up()
    command = shop.start("raftyard run -T api sh /work/import.sh")
    until((shop.folder / "work/begun").exists, PATIENCE_S)
    visits = "for name in $(yes office api | head -n 10); do wget -qO- $name; done"
    assert set(shop.run(f"raftyard exec client sh -c '{visits}'").split()) == {"service"}
    shop.run("raftyard down")
    lines = command.communicate()[0].splitlines()
    assert (lines[0], lines[-1], command.returncode) == ("office office office", "service", 7)


@pytest.mark.release("twin")
def test_the_first_request_after_start_and_restart_gets_the_current_answer(shop: TwinProject) -> None:
    def visit() -> str:
        with urlopen(f"http://127.0.0.1:{shop.environment['WEB_PORT']}") as response:
            return response.read().decode()

    def read_start(service: str) -> datetime:
        return datetime.fromisoformat(shop.inspect(f"shop-{service}-1")["State"]["StartedAt"])

    for name, text in {"compose.yaml": SITE, "page": "a", "key": "1"}.items():
        shop.write(text, name)
    shop.up()
    for name, text, commands, answer in [
        ("page", "b", ["restart"], "b1"),
        ("key", "2", ["restart"], "b2"),
        ("key", "3", ["stop", "start"], "b3"),
        ("page", "c", ["stop", "start"], "c3"),
    ]:
        shop.write(text, name)
        for command in commands:
            shop.run(f"raftyard {command}")
        assert {visit() for _ in range(10)} == {answer}
        assert read_start("db") < read_start("web")
    started = read_start("web")
    assert "updated" not in shop.run("raftyard up")  # It may still have to monitor the release of the last secret.
    assert read_start("web") == started
    assert "is up to date" in shop.run("raftyard up")


@pytest.mark.release("twin")
def test_start_and_run_wait_for_jobs_and_start_includes_crashed_replicas(shop: TwinProject) -> None:
    def is_running() -> bool:
        return "shop-web-1" in shop.run("docker ps --format {{.Names}}")

    work = shop.folder / "work"
    work.mkdir()
    shop.write(BLOG)
    shop.up()
    shop.write("", "work/crash")
    until(lambda: '"given_up": 1' in shop.run("raftyard service show web --json"), PATIENCE_S)
    shop.run("raftyard start")
    assert is_running()
    shop.run("raftyard stop")
    assert shop.run("raftyard run -T web cat /work/log").count("migrated") == 2
    shop.run("raftyard stop")
    shop.write("", "work/broken")
    assert "shop_web stays stopped" in shop.run("raftyard start", code=1)
    assert not is_running()


@pytest.mark.release("twin")
def test_a_stack_returns_beside_another_one_after_docker_has_restarted(shop: TwinProject, tmp_path: Path) -> None:
    blog = TwinProject("raftyard", tmp_path / "blog", shop.environment)
    for project in (blog, shop):
        project.write(OFFICE.replace("[./work:/work]", "[]"))
        project.up()
    shop.run(f"{ROOT}/.ci/engines restart docker TERM")  # The containers keep running.
    shop.run("raftyard down")
    assert "connector does not start" not in shop.run("raftyard up")
    for project in (shop, blog):
        assert project.run("raftyard run -T client wget -qO- api") == "service"
    blog.run("raftyard down")


@pytest.mark.release("twin")
def test_down_deletes_the_volumes_that_an_earlier_down_has_kept(shop: TwinProject) -> None:
    (shop.folder / "work").mkdir()
    shop.write(BLOG)
    shop.up()
    shop.run("raftyard run -T tool touch /cache/kept")
    shop.run("raftyard down")
    for command, left in [("down", {"shop_cache"}), ("--profile tools down", set())]:
        shop.run(f"raftyard {command} --volumes --yes")
        assert {"shop_data", "shop_cache"}.intersection(shop.run("docker volume ls --quiet").split()) == left
    assert (shop.folder / "work/log").exists()
