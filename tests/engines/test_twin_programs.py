"""The twin test with real programs: Traefik in front of two projects, and RabbitMQ with a durable message.

bash .ci/long twin
"""

import os
import signal
import subprocess
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from threading import Event

import pytest
from twin_project import (
    PATIENCE_S,
    TwinProject,
    TwinServer,
    play,
    server as server,
    without_live_restore as without_live_restore,
)
from waiting import until
from yard_process import ROOT

pytestmark = [pytest.mark.engines, pytest.mark.release("twin"), pytest.mark.compose, pytest.mark.timeout(1200)]

SITES = ("blog", "shop")
PROXY = """
services:
  traefik:
    image: traefik:3
    command:
      - --entrypoints.web.address=:80
      - --providers.docker.exposedByDefault=false
      - --providers.docker.network=${USER_NAME}-web
      - --providers.docker.constraints=Label(`user`,`${USER_NAME}`)
    restart: always
    ports: ["127.0.0.1:${WEB_PORT}:80"]
    volumes: ["${SOCKET}:/var/run/docker.sock:ro"]
    networks: [web]
networks:
  web: {external: true, name: "${USER_NAME}-web"}
"""
SITE = """
networks:
  web: {external: true, name: "${USER_NAME}-web"}
services:
  web:
    image: busybox:1
    init: true
    # It starts slowly, and stops listening as soon as it gets the signal.
    command: sh -c 'mkdir -p /tmp/www && echo $$RELEASE >/tmp/www/index.html && sleep 3 &&
      exec httpd -f -p 3000 -h /tmp/www'
    environment: {RELEASE: "${RELEASE}"}
    restart: always
    expose: [3000]
    networks: [default, web]
    labels:
      user: ${USER_NAME}
      traefik.enable: "true"
      traefik.http.routers.NAME.rule: Host(`NAME.test`)
"""
BLOG = """
    deploy: {update_config: {order: start-first}}
    read_only: true
    user: "1000"
    tmpfs: ["/tmp:mode=1777"]
"""
SHOP = """
    deploy: {replicas: 2, update_config: {order: start-first}}
    healthcheck: {test: "wget -q -O /dev/null 127.0.0.1:3000", interval: 2s, start_period: 30s}
  queue:
    image: rabbitmq:3
    environment: {RELEASE: "${QUEUE_RELEASE:-1}"}
    restart: unless-stopped
    volumes: ["queue:/var/lib/rabbitmq"]
volumes:
  queue:
"""
IMAGES = {
    "traefik:3": ['ENTRYPOINT ["/traefik"]', "EXPOSE 80"],
    "rabbitmq:3": [
        'CMD ["rabbitmq-server"]',
        "USER rabbitmq",
        "ENV HOME=/var/lib/rabbitmq LANG=C.UTF-8 PATH=/usr/lib/rabbitmq/bin:/usr/bin:/bin",
    ],
}


class Owner:
    """Somebody with three projects, which run under `program`."""

    def __init__(self, program: str, name: str, folder: Path, environment: dict[str, str], port: int) -> None:
        self.program, self._port, self.queue = program, port, f"{name}-shop-queue-1"
        socket = environment["DOCKER_HOST"].removeprefix("unix://")
        self.environment = environment | {"USER_NAME": name, "WEB_PORT": str(port), "SOCKET": socket, "RELEASE": "1"}
        self.projects = {
            project: TwinProject(program, folder / f"{name}-{project}", self.environment)
            for project in ("proxy", *SITES)
        }
        self.shop = self.projects["shop"]
        for project, text in (("proxy", PROXY), ("blog", SITE + BLOG), ("shop", SITE + SHOP)):
            self.projects[project].write(text.replace(".NAME", f".{project}").replace("`NAME", f"`{project}"))
        self.shop.run(f"docker network create {name}-web")

    def visit(self, site: str) -> str:
        """Return the page, or what has gone wrong. Traefik never repeats a request on a new connection."""
        try:
            with closing(HTTPConnection("127.0.0.1", self._port, timeout=20)) as connection:
                connection.request("GET", "/", headers={"Host": f"{site}.test"})
                answer = connection.getresponse()
                return answer.read().decode().strip() if answer.status == 200 else f"status {answer.status}"
        except (OSError, HTTPException) as error:
            return repr(error)

    def look(self) -> str:
        """Wait until both sites answer, and return the queues."""
        until(lambda: all(self.visit(site) == self.environment["RELEASE"] for site in SITES), PATIENCE_S)
        return self.in_queue("rabbitmqctl list_queues name messages").partition("name\tmessages")[2].strip()

    def in_queue(self, command: str) -> str:
        """Run a command in RabbitMQ's container, once that accepts clients."""
        probe = f"docker exec {self.queue} bash -c 'exec 3<>/dev/tcp/127.0.0.1/5672'"
        until(lambda: self.shop.try_to(probe) is not None, 2 * PATIENCE_S)
        return self.shop.run(f"docker exec {self.queue} {command}")

    @contextmanager
    def visitors(self) -> Iterator[Counter[str]]:
        """Visit both sites all the time, and count the answers."""
        answers: Counter[str] = Counter()
        is_over = Event()

        def keep_visiting() -> None:
            while not is_over.wait(0.02):
                answers.update([self.visit(site) for site in SITES])

        with ThreadPoolExecutor() as threads:
            visiting = threads.submit(keep_visiting)
            try:
                yield answers
            finally:
                is_over.set()
        visiting.result()

    def close(self) -> None:
        for project in reversed(self.projects.values()):
            project.close()


def first_order(owner: Owner) -> object:
    for project in owner.projects.values():
        project.run("docker compose up -d")
    owner.in_queue("amqp-declare-queue --durable --queue orders")
    owner.in_queue("amqp-publish --persistent --routing-key orders --body first")
    return owner.look()


def takeover(owner: Owner) -> object:
    for project in owner.projects.values():
        project.up()
    return owner.look()


def crash(owner: Owner) -> object:
    before = owner.shop.inspect(owner.queue)["State"]["Pid"]
    os.kill(before, signal.SIGKILL)
    until(lambda: owner.shop.inspect(owner.queue).get("State", {}).get("Pid") not in (None, 0, before), PATIENCE_S)
    return owner.look()


def release(owner: Owner) -> Counter[str]:
    """Return what visitors have got from the start of the release until its old containers have ended."""
    old = owner.shop.run(f"docker ps -q -f label=user={owner.environment['USER_NAME']}").split()
    owner.environment["RELEASE"] = "2"
    with owner.visitors() as answers, ThreadPoolExecutor() as both:
        list(both.map(TwinProject.up, [owner.projects[site] for site in SITES]))
        until(lambda: not any(map(owner.shop.inspect, old)), PATIENCE_S)
        until(lambda: all(owner.visit(site) == "2" for site in SITES), PATIENCE_S)
    print(f"== release under {owner.program}: {answers}")
    return answers


@pytest.fixture
def owners(server: TwinServer, tmp_path: Path) -> Iterator[list[Owner]]:
    for image, changes in IMAGES.items():
        files = ROOT / f"build/engines/{image.partition(':')[0]}.tar"
        assert files.exists(), "run .ci/twin-images first"
        options = [f"--change={change}" for change in changes]
        subprocess.run(["docker", "import", *options, files, image], env=server.environment, check=True)
    # The twin's Traefik has the web port, so its labels do not become domains.
    made = [
        Owner("docker compose", "original", tmp_path, server.environment, server.port + 20),
        Owner("raftyard", "twin", tmp_path, server.environment, 80),
    ]
    yield made
    with ThreadPoolExecutor() as both:
        list(both.map(Owner.close, made))


@pytest.mark.usefixtures("without_live_restore")
def test_traefik_and_rabbitmq_are_no_worse_off(server: TwinServer, owners: list[Owner]) -> None:
    original, twin = owners
    play(owners, first_order, takeover, crash)
    server.reboot()
    play(owners, Owner.look)

    assert release(original).keys() > {"1", "2"}, "the visitors notice the interruption under Compose"
    assert release(twin).keys() == {"1", "2"}

    twin.environment["QUEUE_RELEASE"] = "2"  # Under Compose, the new container would have another host name.
    twin.shop.up()
    assert [owner.in_queue("amqp-get --queue orders") for owner in owners] == ["first", "first"]
