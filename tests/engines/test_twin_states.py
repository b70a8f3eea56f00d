"""One project in every state, under the real Docker Compose and under Raftyard. `ps` and `logs` must say the same."""

import json
import subprocess
from collections import defaultdict
from functools import partial
from pathlib import Path

import pytest
from twin_project import PATIENCE_S, TwinProject, TwinServer, server as server
from waiting import until

pytestmark = [pytest.mark.engines, pytest.mark.compose, pytest.mark.release("twin"), pytest.mark.timeout(300)]

FILE = """
x-app: &app
  image: busybox:1
  init: true
  command: sh -c 'echo started; echo ERROR on stderr >&2; exec sleep 600'
services:
  running:
    <<: *app
    # Its first run writes more than is stored of an ended one, and crashes.
    command: sh -c 'if mkdir /ran 2>/dev/null; then seq 12000; exit 1; fi; echo again; exec sleep 600'
    restart: always
    scale: 2
  starting: {<<: *app, healthcheck: {test: "false", interval: 5s, start_period: 10m}}
  unhealthy: {<<: *app, healthcheck: {test: "false", interval: 1s, retries: 2}}
  crashing: {<<: *app, command: "sh -c 'echo no database >&2; exit 1'", restart: always}
  out-of-memory: {<<: *app, command: "sh -c 'sleep 1; exec tail /dev/zero'", mem_limit: 16m, memswap_limit: 16m}
  stopped: {<<: *app, restart: always}
  completed: {<<: *app, command: seq 2000}
  exited: {<<: *app, command: "sh -c 'echo wrong >&2; exit 3'"}
"""
WORDS = {
    "running": "up ",
    "starting": "starting for",
    "unhealthy": "unhealthy",
    "crashing": "crashed",
    "out-of-memory": "out of memory",
    "stopped": "stopped",
    "completed": "completed",
    "exited": "exited with code 3",
}
"""Each service is named after its state."""
EXPECTED = {f"{state}-1": state for state in WORDS} | {"running-2": "running"}


def states_under_compose(project: TwinProject) -> dict[str, str]:
    states = {}
    for row in map(json.loads, project.run("docker compose ps -a --format json").splitlines()):
        if row["State"] != "exited":
            state = "crashing" if row["State"] == "restarting" else row["Health"] or row["State"]
        elif project.inspect(row["Name"])["State"]["OOMKilled"]:
            state = "out-of-memory"
        else:
            state = {0: "completed", 143: "stopped"}.get(row["ExitCode"], "exited")
        states[short_name(project, row["Name"])] = state
    return states


def states_under_raftyard(project: TwinProject) -> dict[str, str]:
    rows = json.loads(project.run("raftyard ps --json"))["replicas"]
    return {short_name(project, row["name"]): row["state"] for row in rows}


def short_name(project: TwinProject, name: str) -> str:
    """`web-1` for `shop-web-1` and `shop_web.1`"""
    return name.strip().removeprefix(project.folder.name).lstrip("-_").replace(".", "-")


def read_piped_logs(project: TwinProject) -> dict[str, list[str]]:
    """Sorted, because Docker reads the two streams separately. Those that keep restarting have each line once."""
    logs = defaultdict(list)
    for line in project.start(f"{project.program} logs", stderr=subprocess.DEVNULL).communicate()[0].splitlines():
        name, _, text = line.partition(" | ")
        logs[short_name(project, name)].append(text)
    repeating = ("crashing-1", "unhealthy-1")
    return {name: sorted(set(texts) if name in repeating else texts) for name, texts in logs.items()}


def test_every_container_has_its_row_and_its_lines(server: TwinServer, tmp_path: Path) -> None:
    theirs = TwinProject("docker compose", tmp_path / "original", server.environment)
    ours = TwinProject("raftyard", tmp_path / "twin", server.environment)
    try:
        for project in (theirs, ours):
            project.write(FILE)
            project.try_to(f"{project.program} up -d" + (" --timeout 5" if project is ours else ""))
            container = f"{project.folder.name}-stopped-1"
            until(partial(project.try_to, f"docker logs {container}"), PATIENCE_S)
            project.run(f"docker stop {container}")
        until(lambda: states_under_compose(theirs) == EXPECTED, PATIENCE_S)
        until(lambda: states_under_raftyard(ours) == EXPECTED, PATIENCE_S)

        table = [line.split(None, 2) for line in ours.run("raftyard ps").splitlines()]
        rows = {short_name(ours, name): state for name, _, state in table}
        assert [name for name, state in EXPECTED.items() if WORDS[state] not in rows[name]] == [], rows
        logs = read_piped_logs(theirs)
        assert len(logs["running-1"]) == 12_001
        assert read_piped_logs(ours) == logs
    finally:
        theirs.try_to("docker compose down")
