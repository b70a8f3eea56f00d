"""One user's week, played under the real Docker Compose and under Raftyard. Both must observe the same.

`docs/compose-differences.md` lists the intended differences. The long form has all events:

    bash .ci/long twin
"""

import os
import signal
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from http.client import HTTPException
from pathlib import Path
from urllib.request import ProxyHandler, build_opener

import pytest
from docker_facts import list_surprises, read_facts
from twin_project import (
    PATIENCE_S,
    TwinProject,
    TwinServer,
    play,
    restart_docker,
    server as server,
    without_live_restore as without_live_restore,
)
from waiting import until

pytestmark = [pytest.mark.engines, pytest.mark.compose, pytest.mark.image_store, pytest.mark.timeout(600)]

FILE = """
services:
  db:
    image: redis:7
    # Like RabbitMQ, it stores its data under its host name.
    command: sh -c 'mkdir -p /data/$$(hostname) && exec redis-server --dir /data/$$(hostname) --appendonly yes
      --appendfsync always --protected-mode no'
    restart: unless-stopped
    volumes: ["data:/data"]
  web:
    image: ${IMAGE:-busybox:1}
    init: true
    command: sh -c 'mkdir -p /www && ln -sf /etc/page /www/index.html && exec httpd -f -p 80 -h /www'
    restart: always
    ports: ["127.0.0.1:${WEB_PORT}:80"]
    expose: [3000]
    healthcheck: {test: "true", interval: 2s}
    volumes: ["./page:/etc/page:ro"]
volumes:
  data:
"""


class User(TwinProject):
    """Somebody with a small shop, who keeps all habits."""

    def __init__(self, program: str, folder: Path, environment: dict[str, str], port: int) -> None:
        super().__init__(program, folder, environment | {"WEB_PORT": str(port)})
        self.name, self._port = folder.name, port
        self.db, self.web = f"{self.name}-db-1", f"{self.name}-web-1"
        self.write(FILE)
        self.write("welcome", "page")

    def visit(self) -> str | None:
        browser = build_opener(ProxyHandler({}))
        with suppress(OSError, HTTPException), browser.open(f"http://127.0.0.1:{self._port}/", timeout=3) as answer:
            return answer.read().decode()
        return None

    def visit_domain(self) -> str | None:
        """Compose has no domains, so its visitors use the port."""
        if self.program != "raftyard":
            return self.visit()
        return self.try_to("curl -ksf -m 3 --noproxy * --resolve shop.test:443:127.0.0.1 https://shop.test")

    def ask_db(self, command: str) -> str | None:
        """Ask the database from the application, by the name of its service."""
        answer = self.try_to(f"docker exec {self.web} sh -c '(echo {command}; sleep 0.2) | nc -w 2 db 6379'")
        return answer and answer.split()[-1]

    def look(self) -> dict:
        """Wait until the site works, and return what its visitors and the application see."""
        until(lambda: self.ask_db("PING") == "+PONG", PATIENCE_S)
        return {
            "page": until(self.visit, PATIENCE_S),
            "orders": self.ask_db("INCR orders"),
            "writers": len(self.run(f"docker ps -q -f volume={self.name}_data").split()),
            "file outside of volumes": self.try_to(f"docker exec {self.db} cat /etc/key"),
        }

    def until_status_has(self, words: str) -> None:
        if self.program == "raftyard":
            until(lambda: words in self.start("raftyard status").communicate()[0], PATIENCE_S)


def takeover(user: User) -> object:
    user.run("docker compose up -d")
    user.look()
    before = read_facts(user)
    user.up()
    seen = user.look(), list_surprises(before, read_facts(user))
    user.run(f"docker exec {user.db} sh -c 'echo secret >/etc/key'")
    return seen


def proxy_reads_the_engine(user: User) -> object:
    until(lambda: user.inspect(user.web)["State"]["Health"]["Status"] == "healthy", PATIENCE_S)
    config = user.inspect(user.web)["Config"]
    labels = [config["Labels"][f"com.docker.compose.{key}"] for key in ("service", "container-number", "oneoff")]
    return config["Labels"]["com.docker.compose.project"] == user.name, labels, config["ExposedPorts"]


def dump_from_cron(user: User) -> object:
    return (
        user.run(f"docker exec {user.db} redis-cli get orders"),
        user.run("docker compose exec -T db redis-cli get orders"),
        user.run(f"docker run --rm --network {user.name}_default redis:7 redis-cli -h db get orders"),
        sorted(user.run("docker compose ps --format '{{.Service}} {{.State}}'").splitlines()),
        "Ready to accept connections" in user.run("docker compose logs db"),
    )


def crash(user: User) -> object:
    before = user.inspect(user.db)
    os.kill(before["State"]["Pid"], signal.SIGKILL)
    ended = None, 0, before["State"]["Pid"]
    until(lambda: user.inspect(user.db).get("State", {}).get("Pid") not in ended, PATIENCE_S)
    return user.look(), user.inspect(user.db)["Id"] == before["Id"]


def cold_backup(user: User) -> object:
    user.run(f"docker stop {user.db}")
    user.until_status_has("stopped or removed with Docker")
    files = user.run(f"docker run --rm -v {user.name}_data:/data busybox:1 find /data -name *.manifest")
    writers = user.run(f"docker ps -q -f volume={user.name}_data")
    user.run(f"docker start {user.db}")
    return len(files.split()), writers, user.look()


def edited_configuration(user: User) -> object:
    user.write("sale", "page")
    return user.visit()


def compose_up_out_of_habit(user: User) -> object:
    before = [user.inspect(name)["Id"] for name in (user.db, user.web)]
    user.run("docker compose up -d")
    user.until_status_has("All is well")
    return user.look(), [user.inspect(name)["Id"] for name in (user.db, user.web)] == before


def quick_restart(user: User) -> object:
    user.run("docker compose restart")
    seen = user.look()
    user.until_status_has("All is well")
    return seen, user.look()


def stop_and_up(user: User) -> object:
    user.run("docker compose stop")
    user.until_status_has(f"{user.name}_db has been stopped")
    user.until_status_has(f"{user.name}_web has been stopped")
    closed = user.visit()
    user.up()
    return closed, user.look()


def new_image(user: User) -> object:
    user.environment["IMAGE"] = "redis:7"
    user.up()
    return user.look(), user.run(f"docker exec {user.web} which redis-cli")


def scaling(user: User) -> object:
    user.write("services: {worker: {image: 'busybox:1', command: sleep 600, init: true}}", "compose.override.yaml")
    names = []
    for count in (2, 1):
        user.up(f"--scale worker={count}")
        until(lambda count=count: len(user.run(f"docker ps -aq -f name={user.name}-worker").split()) == count, 60)
        names.append(user.run(f"docker ps -f name={user.name}-worker --format {{{{.Names}}}}").replace(user.name, ""))
    return [sorted(found.split()) for found in names]


def dump_of_a_later_database(user: User) -> object:
    user.write("services: {cache: {image: 'redis:7', restart: always}}", "compose.override.yaml")
    user.up("--remove-orphans")
    visit = f"docker run --rm --network {user.name}_default redis:7 redis-cli -h cache ping"
    return until(lambda: user.try_to(visit), PATIENCE_S), user.look()


def shared_network(user: User) -> object:
    sidecar = "{image: 'busybox:1', command: sleep 600, init: true, network_mode: 'service:db', restart: always}"
    user.write(f"services: {{sidecar: {sidecar}}}", "compose.override.yaml")
    user.up("--remove-orphans")
    crashed = crash(user)
    if user.program != "raftyard":  # An intended difference: Compose leaves it in the network that has ended.
        user.run("docker compose restart sidecar")
    ping = f"docker exec {user.name}-sidecar-1 sh -c '(echo PING; sleep 0.2) | nc -w 2 127.0.0.1 6379'"
    return crashed, until(lambda: user.try_to(ping), PATIENCE_S)


def after_crash_of_docker(user: User) -> object:
    """Docker stops the containers that it finds. Version 20.10 does not always start Compose's again."""
    if user.program != "raftyard":
        user.run("docker compose start")
    return user.look()


def old_boot_script(user: User) -> None:
    user.run("docker compose up -d")


def after_boot_script(user: User) -> object:
    seen = user.look()
    user.until_status_has("All is well")
    return seen, user.look()


def stop_before_reboot(user: User) -> object:
    stopped = user.run(f"docker stop {user.db} {user.web}").count(user.name)
    user.until_status_has(f"{user.name}_db has been stopped")
    return stopped


def after_reboot_with_stops(user: User) -> object:
    """Only `restart: always` ends a stop."""
    page = until(user.visit, PATIENCE_S)
    user.until_status_has(f"{user.name}_db has been stopped")
    is_running = user.inspect(user.db)["State"]["Running"]
    user.run(f"{user.program} start db")
    return page, is_running, user.look()


def adding_a_domain(user: User) -> object:
    user.write("services: {web: {x-raftyard: {domains: [shop.test]}}}", "compose.override.yaml")
    user.up()
    return until(user.visit_domain, PATIENCE_S)


def compose_up_after_an_edit(user: User) -> object:
    """Compose replaces one container. The site keeps working, and the next `up` takes it back."""
    user.environment["IMAGE"] = "redis:7"
    user.run("docker compose up -d")
    user.until_status_has(f"Docker Compose now runs {user.name}_web")
    seen = user.look(), until(user.visit_domain, PATIENCE_S), user.run("docker ps -aq -f name=raftyard-connector")
    user.up()
    user.until_status_has("All is well")
    return seen, {**user.look(), "file outside of volumes": None}


def down_and_up_out_of_habit(user: User) -> object:
    user.run("docker compose down")
    user.run("docker compose up -d")
    user.until_status_has(f"Docker Compose now runs {user.name}_db")
    seen = user.look(), until(user.visit_domain, PATIENCE_S)
    user.up()
    user.until_status_has("All is well")
    return seen, user.look(), until(user.visit_domain, PATIENCE_S)


def down_with_volumes(user: User) -> object:
    """Nothing starts empty by itself."""
    user.run("docker compose down --volumes")
    user.until_status_has(f"{user.name}_web has been stopped")
    volumes = user.run(f"docker volume ls -q -f name={user.name}_data")
    return user.visit(), user.run(f"docker ps -aq -f name={user.name}-"), volumes


def leaving(user: User) -> object:
    """Under both, the last container has a new host name, so this compares the volume."""
    user.run(f"docker exec {user.db} sh -c 'echo kept >/data/marker'")
    user.run(f"{user.program} down")
    user.run("docker compose up -d")
    return until(user.visit, PATIENCE_S), user.run("docker compose exec -T db cat /data/marker")


@pytest.fixture
def twins(server: TwinServer, tmp_path: Path) -> Iterator[list[User]]:
    users = [
        User("docker compose", tmp_path / "original", server.environment, server.port + 20),
        User("raftyard", tmp_path / "twin", server.environment, server.port + 21),
    ]
    yield users
    with ThreadPoolExecutor() as both:
        list(both.map(User.close, users))


def test_a_day_is_the_same_as_under_compose(twins: list[User]) -> None:
    play(twins, takeover, proxy_reads_the_engine, dump_from_cron, crash, cold_backup, edited_configuration)
    play(twins, compose_up_out_of_habit)


@pytest.mark.release("twin")
def test_habits_are_as_harmless_as_under_compose(twins: list[User]) -> None:
    play(twins, takeover, adding_a_domain, compose_up_after_an_edit, down_and_up_out_of_habit, leaving)


@pytest.mark.release("twin")
def test_changes_are_the_same_as_under_compose(twins: list[User]) -> None:
    play(twins, takeover, quick_restart, stop_and_up, new_image, scaling, dump_of_a_later_database)
    play(twins, shared_network, down_with_volumes)


@pytest.mark.release("twin")
@pytest.mark.usefixtures("without_live_restore")
def test_reboots_are_the_same_as_under_compose(server: TwinServer, twins: list[User]) -> None:
    play(twins, takeover)
    restart_docker("TERM")
    play(twins, User.look)
    restart_docker("KILL")
    play(twins, after_crash_of_docker)
    server.reboot()
    play(twins, User.look)
    server.reboot(meanwhile=lambda: play(twins, old_boot_script))
    play(twins, after_boot_script, stop_before_reboot)
    server.reboot()
    play(twins, after_reboot_with_stops)
