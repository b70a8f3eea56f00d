"""How long `raftyard up` takes for ten services, beside `docker compose up -d --wait` on the same engine."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import time
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from raftyard.cli.compose.loader import reference_loader

from . import Options, UsageError, number, sample, talk
from ._server import Server
from .rest import free_ports

_APP = {"image": "traefik/whoami", "restart": "unless-stopped", "stop_signal": "SIGKILL"}


def run(options: Options) -> dict[str, Any]:
    """--runs (5), --services (10)"""
    runs, count = number(options, "runs", 5), number(options, "services", 10)
    compose = reference_loader()
    if compose is None or "RAFTYARD_TEST_DOCKER" not in os.environ:
        raise UsageError("this needs Docker and Docker Compose: .ci/engines run .venv/bin/python -m benchmarks up")
    os.environ["DOCKER_HOST"] = os.environ["RAFTYARD_TEST_DOCKER"]
    raftyard = str(Path(sys.executable).with_name("raftyard"))
    commands = {
        "compose_up_s": [*compose, "up", "-d", "--wait"],
        "compose_down_s": [*compose, "down"],
        "raftyard_up_s": [raftyard, "up"],
        "raftyard_down_s": [raftyard, "down"],
    }
    with Server("container") as server:
        projects = {"plain": {"services": {f"app{index}": _APP for index in range(count)}}, "layered": _layers(count)}
        return {"runs": runs} | {
            name: _time_commands(project | {"name": name}, commands, server.client_environment(), runs)
            for name, project in projects.items()
        }


def _layers(count: int) -> dict[str, Any]:
    check = {"test": ["CMD", "redis-cli", "ping"], "interval": "1s"}
    database = {"image": "redis:7", "restart": "unless-stopped", "volumes": ["db:/data"], "healthcheck": check}
    app = _APP | {"depends_on": {"db": {"condition": "service_healthy"}}}
    apps = {f"app{index}": app for index in range(count - 2)}
    proxy = _APP | {"depends_on": list(apps), "ports": [f"127.0.0.1:{free_ports(1)}:80"]}
    return {"services": {"db": database, **apps, "proxy": proxy}, "volumes": {"db": {}}}


def _time_commands(
    project: dict[str, Any], commands: dict[str, list[str]], environment: dict[str, str], runs: int
) -> dict[str, Any]:
    """Run the commands in turn. The first round does not count."""
    times: dict[str, list[float]] = {key: [] for key in commands}
    with TemporaryDirectory() as folder:
        Path(folder, "compose.yaml").write_text(json.dumps(project), encoding="utf-8")
        for _ in range(runs + 1):
            for key, words in commands.items():
                began_s = time.monotonic()
                ran = subprocess.run(words, cwd=folder, env=environment, input="", capture_output=True, text=True)
                times[key].append(time.monotonic() - began_s)
                if ran.returncode:
                    raise RuntimeError(f"{' '.join(words)} has failed: {ran.stderr}")
            talk(f"{project['name']}: " + ", ".join(f"{key} {values[-1]:.2f}" for key, values in times.items()))
    samples = {key: sample(values[1:]) for key, values in times.items()}
    ratio = samples["raftyard_up_s"]["median"] / samples["compose_up_s"]["median"]
    return {**samples, "up_of_compose": round(ratio, 2)}
