"""A renamed database returns if its successor's program never runs. Docker reports that with an exit code."""

from pathlib import Path

import pytest
from engine_case import Raftyard
from inside_replicas import printed

pytestmark = [pytest.mark.engines, pytest.mark.release("long-engine-tests")]

COMPOSE = """
services:
  %s: {image: "busybox:1", command: %s, restart: always, stop_signal: SIGKILL, volumes: ["data:/data"]}
volumes: {data: {}}
"""


@pytest.mark.parametrize("raftyard", ["docker"], indirect=True)
def test_a_command_that_does_not_exist_has_not_opened_the_data(raftyard: Raftyard, tmp_path: Path) -> None:
    (tmp_path / "compose.yaml").write_text(COMPOSE % ("db", "httpd -f"))
    assert raftyard("up", "-p", "renamed", "--yes").returncode == 0
    (tmp_path / "compose.yaml").write_text(COMPOSE % ("database", "/missing"))

    failed = raftyard("up", "-p", "renamed", "--yes")

    assert (failed.returncode, "/missing" in failed.stderr, "runs again" in failed.stderr) == (1, True, True)
    assert printed(raftyard.environment, "exec", "renamed_db.1", "echo", "back").strip() == "back"
