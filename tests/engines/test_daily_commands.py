"""The commands for looking into a running stack, on real engines."""

from pathlib import Path

import pytest
from engine_case import Raftyard
from inside_replicas import copies_and_forwards, printed
from waiting import until

pytestmark = [pytest.mark.engines, pytest.mark.release("long-engine-tests")]

COMPOSE = """
services:
  web:
    image: busybox:1
    command: sh -c 'echo started as $$(hostname); exec httpd -f -p 80 -h /tmp'
    environment: {COLOR: blue}
    volumes: ["data:/data"]
    restart: always
    stop_signal: SIGKILL
  shell: {image: busybox:1, deploy: {replicas: 0}}
volumes: {data: }
"""


def test_users_look_into_replicas_and_at_what_earlier_ones_wrote(raftyard: Raftyard, tmp_path: Path) -> None:
    def run(*words: str) -> str:
        return printed(raftyard.environment, *words)

    (tmp_path / "compose.yaml").write_text(COMPOSE)
    run("stack", "deploy", str(tmp_path / "compose.yaml"), "daily", "--wait")
    first = run("exec", "daily_web.1", "sh", "-c", "echo stored >/data/note; hostname").strip()
    assert run("run", "daily_web", "--", "sh", "-c", "echo $COLOR $(cat /data/note)") == "blue stored\n"
    assert printed(raftyard.environment, "run", "daily_shell", typed="echo $((6 * 7))") == "42\n"  # The image's command
    copies_and_forwards(raftyard.environment, "daily_web.1", 80, tmp_path)
    for listing in (("ps",), ("stack", "ps", "daily"), ("stats", "--no-stream")):
        assert "daily_web" in run(*listing)

    run("restart", "daily_web")
    until(lambda: run("logs", "daily_web", "--previous") == f"daily_web.1 | started as {first}\n")
    until(lambda: len(run("logs", "daily_web", "--since", "1h", "--grep", "started").splitlines()) == 2)
