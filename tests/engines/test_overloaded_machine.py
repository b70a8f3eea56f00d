"""On an overloaded machine, daily commands and good releases may be slow, but must not fail."""

import os
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path
from urllib.request import urlopen

import pytest
from twin_project import PATIENCE_S, TwinProject, TwinServer, server as server

pytestmark = [pytest.mark.engines, pytest.mark.compose, pytest.mark.release("overload"), pytest.mark.timeout(1_200)]

BUSY_PROCESSES_PER_CORE = 4
SHOP = """
x-app: &app
  image: busybox:1
  init: true
  environment: {VERSION: "${VERSION}"}
services:
  cache:
    image: redis:7
    restart: unless-stopped
    healthcheck: {test: [CMD, redis-cli, ping], interval: 2s}
    volumes: [cache:/data]
  migrate:
    <<: *app
    command: sh -c 'echo $$VERSION >>/data/migrations'
    volumes: [data:/data]
  web:
    <<: *app
    restart: unless-stopped
    command: sh -c 'echo serving $$VERSION | tee /tmp/index.html; exec httpd -f -h /tmp'
    depends_on: {cache: {condition: service_healthy}, migrate: {condition: service_completed_successfully}}
    ports: ["127.0.0.1:${WEB_PORT}:80"]
    deploy: {replicas: 2}
  worker:
    <<: *app
    restart: unless-stopped
    command: sleep 9999
    depends_on: [web]
    volumes: [data:/data]
volumes: {cache: {}, data: {}}
"""


@pytest.fixture
def overload() -> Iterator[None]:
    """The kernel may give each session an equal share of the processors, so each busy process gets its own."""
    count = BUSY_PROCESSES_PER_CORE * os.process_cpu_count()
    busy = [subprocess.Popen([sys.executable, "-c", "while True: pass"], start_new_session=True) for _ in range(count)]
    yield
    for process in busy:
        process.kill()
        process.wait()


def visit(shop: TwinProject) -> str:
    with urlopen(f"http://127.0.0.1:{shop.environment['WEB_PORT']}", timeout=PATIENCE_S) as response:
        return response.read().decode().strip()


def visit_during(shop: TwinProject, command: str) -> set[str]:
    answers = set()
    with ThreadPoolExecutor() as pool:
        running = pool.submit(shop.run, command)
        while wait([running], 0.2).not_done:
            answers.add(visit(shop))
    running.result()
    return answers | {visit(shop)}


def test_a_day_of_commands_and_releases_succeeds(server: TwinServer, overload: None, tmp_path: Path) -> None:
    shop = TwinProject("raftyard", tmp_path / "shop", server.environment | {"WEB_PORT": str(server.port + 20)})
    shop.write(SHOP)
    shop.write("VERSION=1", ".env")
    shop.run("raftyard up")
    assert visit(shop) == "serving 1"
    assert "worker" in shop.run("raftyard ps")
    assert "serving 1" in shop.run("raftyard logs web")
    assert shop.run("raftyard exec -T cache redis-cli set cart full") == "OK"
    assert "is up to date" in shop.run("raftyard up")

    shop.write("VERSION=2", ".env")
    assert visit_during(shop, "raftyard up") == {"serving 1", "serving 2"}
    assert shop.run("raftyard run -T worker cat /data/migrations").split() == ["1", "2"]
    assert visit_during(shop, "raftyard restart web") == {"serving 2"}

    for command in ("restart", "stop", "start"):
        shop.run(f"raftyard {command}")
    assert visit(shop) == "serving 2"
    assert shop.run("raftyard exec -T cache redis-cli get cart") == "full"
    assert visit_during(shop, "raftyard rollback --yes") == {"serving 2", "serving 1"}
    shop.run("raftyard status")

    shop.run("raftyard down --volumes --yes")
    for listing in ("ps --all", "network ls", "volume ls"):
        assert shop.run(f"docker {listing} --quiet --filter label=raftyard.stack=shop") == ""
