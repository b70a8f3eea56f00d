"""A project that a released version has taken over keeps running through an upgrade, and can be rolled back."""

import os
import subprocess
import sys
import urllib.request
from contextlib import closing, contextmanager, suppress
from pathlib import Path

import pytest
from engine_case import engine_socket
from moving_project import MovingProject
from released_versions import PREVIOUS_RELEASE, released_command
from waiting import until
from yard_process import free_base

pytestmark = [pytest.mark.engines, pytest.mark.compose, pytest.mark.release("takeovers"), pytest.mark.timeout(600)]

PORT = 16392
WITH_DOCKERS_PORTS = ("c2c041f7", "bc26800f", "37c9eef7", "992790eb", PREVIOUS_RELEASE)
COMPOSE = f"""
services:
  db:
    image: redis:7
    command: redis-server --appendonly yes
    restart: always
    volumes: ["data:/data"]
    mem_limit: 64m
    logging: {{driver: json-file, options: {{max-size: 1m}}}}
  web:
    image: busybox:1
    command: sh -c 'echo first >/tmp/index.html && exec httpd -f -h /tmp'
    stop_signal: SIGKILL
    restart: always
    ports: ["127.0.0.1:{PORT}:80"]
    depends_on: [db]
volumes:
  data:
"""
COUNT = "docker exec diary-db-1 redis-cli incr visits"


@contextmanager
def serving(command, project, folder):
    with (folder / "log").open("ab") as log:
        server = subprocess.Popen([command, "serve"], env=project.environment, cwd=folder, stdout=log, stderr=log)
        try:
            until(lambda: is_well(command, project))
            yield
        finally:
            server.terminate()
            server.wait(30)
            print((folder / "log").read_text())  # pytest shows it if the test fails.


def is_well(command, project):
    return "All is well" in project.start(f"{command} status").communicate()[0]


def read_page():
    with suppress(OSError), urllib.request.urlopen(f"http://127.0.0.1:{PORT}", timeout=10) as answer:
        return answer.read().decode().strip()


def list_containers(project):
    return sorted(project.run("docker ps -q -f label=com.docker.compose.project=diary").split())


@pytest.mark.parametrize(
    ("release", "dockers_port"),
    [("0b5d9326", ""), *((release, f"80/tcp -> 127.0.0.1:{PORT}") for release in WITH_DOCKERS_PORTS)],
)
def test_a_released_takeover_survives_the_upgrade_and_can_get_dockers_ports_back(tmp_path, release, dockers_port):
    settings = {"DOCKER_HOST": engine_socket("docker"), "PORT": str(free_base()), "NODES": "1", "RUNTIME": "container"}
    project = MovingProject(tmp_path / "diary", os.environ | settings | {"TOKEN": "secret"})
    project.write(COMPOSE)
    released = released_command(release, tmp_path)
    with serving(released, project, tmp_path):
        project.run("docker compose up -d")
        assert project.run(COUNT) == "1"
        project.run(f"{released} up --yes")
        project.write(COMPOSE.replace("first", "second"))
        project.run(f"{released} up")
        before = list_containers(project)
    assert read_page() == "second"

    with serving(str(Path(sys.executable).with_name("raftyard")), project, tmp_path), closing(project):
        assert len(before) == 2 and list_containers(project) == before
        assert (read_page(), project.run("docker port diary-web-1")) == ("second", dockers_port)
        project.run("raftyard rollback")
        assert (read_page(), project.run("docker port diary-web-1")) == ("first", dockers_port)
        project.run("raftyard up")
        assert read_page() == "second" and len(set(list_containers(project)) & set(before)) == 1

        for command in ("raftyard down", "docker compose up -d", "raftyard up --yes"):  # as in the changelog
            project.run(command)
        assert project.run("docker port diary-web-1").endswith(f":{PORT}")
        assert (until(read_page), project.run(COUNT)) == ("second", "2")
