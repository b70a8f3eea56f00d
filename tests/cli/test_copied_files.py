"""Secrets and configs are copies, and commands say so where users of Compose expect the file itself."""

from pathlib import Path

import pytest
from project_in_place import project as project

from raftyard.actors.projects.sources import Sources
from raftyard.cli.stacks.copied_files import describe_copies

pytestmark = pytest.mark.slow

FILE = """
services:
  mail: {image: mail, restart: always, secrets: [key], configs: [{source: main, target: /etc/main.cf}]}
  web: {image: web, restart: always}
secrets: {key: {file: ./tls/key.der}}
configs: {main: {file: main.cf}}
"""
FILES = {"compose.yaml": FILE, "tls/key.der": "january", "main.cf": "password = hunter2"}


def test_status_and_restart_name_a_changed_file_until_it_is_deployed(project):
    project.write(FILES)
    project.run("up")
    assert "has changed" not in project.run("status").output

    Path("tls/key.der").write_bytes(b"\xff april")
    for command in ("status", "restart --no-wait mail"):
        printed = project.run(command).output
        assert "./tls/key.der has changed, but mail has the old copy" in printed and "main.cf" not in printed
    assert "has changed" not in project.run("restart --no-wait web").output

    project.run("up --no-wait")
    Path("main.cf").write_text("password = hunter3")
    printed = project.run("status").output
    assert "./main.cf has changed" in printed and "key.der" not in printed

    Path("compose.yaml").write_text("services: [")
    assert "has changed" not in project.run("status").output


def test_a_takeover_names_the_mount_that_would_follow_each_file(project):
    project.write(FILES)
    lines = [line.strip() for line in describe_copies(Sources(), "shop", ["mail"]).splitlines()]
    assert lines[2:] == ["mail: ./tls/key.der:/run/secrets/key:ro", "mail: ./main.cf:/etc/main.cf:ro"]
