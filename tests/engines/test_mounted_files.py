"""What `up` does after the files that a project mounts have been edited."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from twin_project import PATIENCE_S, TwinProject, TwinServer, server as server
from waiting import until

pytestmark = [pytest.mark.engines, pytest.mark.timeout(300)]

MIGRATED = """
x-job: &job {image: "busybox:1", volumes: [".:/app", "db:/db"]}
services:
  migrate: {<<: *job, command: "sh -c 'echo $$(ls /app/migrations) >> /db/runs; hostname > /app/schema.sql'"}
  assets:
    <<: *job
    command: sh -c 'hostname > /app/bundle.js'
    depends_on: {migrate: {condition: service_completed_successfully}}
  web:
    <<: *job
    command: sh -c 'hostname > /app/visits; exec sleep 999'
    stop_signal: SIGKILL
    depends_on: {assets: {condition: service_completed_successfully}}
volumes: {db: {}}
"""
PROXIED = """
x-app: &app
  image: busybox:1
  stop_signal: SIGKILL
  deploy: {update_config: {monitor: 500ms}}
services:
  BACKEND: {<<: *app, command: httpd -f -h /etc, volumes: VOLUMES}
  front:
    <<: *app
    command: sh -c 'cp /etc/site.conf /backend; exec sleep 999'
    restart: always
    volumes: ["./site.conf:/etc/site.conf"]
volumes: {data: {}}
"""


@pytest.fixture
def shop(server: TwinServer, tmp_path: Path) -> Iterator[TwinProject]:
    with closing(TwinProject("raftyard", tmp_path / "shop", server.environment)) as project:
        yield project


def test_jobs_that_mount_the_project_run_again_for_a_new_migration_but_not_for_any_output(shop: TwinProject) -> None:
    def deploy() -> list[str]:
        shop.run("raftyard up --yes")
        return shop.run("docker exec shop-web-1 cat /db/runs").splitlines()

    (shop.folder / "migrations").mkdir()
    shop.write("", "migrations/1.sql")
    shop.write(MIGRATED)
    assert deploy() == deploy() == ["1.sql"]
    shop.write("", "migrations/2.sql")
    assert deploy() == deploy() == ["1.sql", "1.sql 2.sql"]


def name_backend(shop: TwinProject, name: str, volumes: str = "[]") -> None:
    shop.write(PROXIED.replace("BACKEND", name).replace("VOLUMES", volumes))
    shop.write(name, "site.conf")


def ask_backend(shop: TwinProject) -> str:
    """Return the name by which the proxy reaches its backend."""
    return shop.run("docker exec shop-front-1 sh -c 'wget -qO /dev/null $(cat /backend)/passwd && cat /backend'")


def test_a_renamed_backend_stays_until_its_proxy_has_restarted(shop: TwinProject) -> None:
    name_backend(shop, "api")
    shop.run("raftyard up --yes")
    name_backend(shop, "backend")
    assert "(to remove it: raftyard restart shop_front)" in " ".join(shop.run("raftyard up").split())
    assert ask_backend(shop) == "api"

    shop.run("raftyard restart shop_front")
    until(lambda: not shop.run("docker ps -q --filter name=shop-api"), PATIENCE_S)
    assert ask_backend(shop) == "backend"


@pytest.mark.release("twin")
def test_a_backend_that_has_to_stop_is_only_renamed_while_its_proxy_is_stopped(shop: TwinProject) -> None:
    name_backend(shop, "api", "[data:/data]")
    shop.run("raftyard up --yes")
    name_backend(shop, "backend", "[data:/data]")
    refused = shop.start("raftyard up")
    assert "run `raftyard stop shop_front`, and deploy again" in " ".join(refused.communicate()[0].split())
    assert (refused.returncode > 0, ask_backend(shop)) == (True, "api")

    shop.run("raftyard stop shop_front")
    shop.run("raftyard up")
    assert ask_backend(shop) == "backend"
