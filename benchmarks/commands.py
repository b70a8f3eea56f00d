"""How long the daily commands take, beside Docker Compose on the same engine."""

import json
import os
import subprocess
import sys
import time
from collections import defaultdict
from contextlib import closing
from datetime import datetime
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

import docker
from docker.errors import APIError

from raftyard.actors.projects.loader import reference_loader

from . import Options, UsageError, cpu_s, number, sample, talk
from ._server import Server, until
from .rest import free_ports

STEPS = {
    "first_up": "up -d",
    "unchanged_up": "up -d",
    "changed_up": "up -d",
    "ps": "ps",
    "logs": "logs",
    "exec": "exec -T worker0 true",
    "stop": "stop",
    "start": "start",
    "restart": "restart",
    "down": "down",
}
_MISCOUNTED = "has active endpoints"
_READING = ("unchanged_up", "ps", "logs", "exec")
_REST_S, _MONITORED_S = 1.0, 7.0
"""The pause after a change, and after a restart, which Raftyard goes on watching."""


class Timing(NamedTuple):
    seconds: float
    cpu_s: float
    is_early: bool
    """Whether the command has returned before its containers had started or stopped."""


def run(options: Options) -> dict[str, Any]:
    """--runs (5), --sizes (3,30), --steps (all, or for example first_up,down)"""
    runs = number(options, "runs", 5)
    sizes = [number({"sizes": size}, "sizes", 3) for size in str(options.get("sizes", "3,30")).split(",")]
    steps = str(options.get("steps", ",".join(STEPS))).split(",")
    if min(sizes) < 3:
        raise UsageError("--sizes: a project has at least 3 services")
    if not {"first_up", "down"} <= {*steps} <= {*STEPS}:
        raise UsageError(f"--steps: expected first_up, down and any others of {','.join(STEPS)}")
    compose = reference_loader()
    if compose is None or "RAFTYARD_TEST_DOCKER" not in os.environ:
        command = ".ci/engines run .venv/bin/python -m benchmarks commands"
        raise UsageError(f"this needs Docker and Docker Compose: {command}")
    os.environ["DOCKER_HOST"] = os.environ["RAFTYARD_TEST_DOCKER"]
    tools = {"compose": [*compose], "raftyard": [str(Path(sys.executable).with_name("raftyard"))]}
    report: dict[str, Any] = {"runs": runs}
    engine = docker.APIClient(os.environ["DOCKER_HOST"], version="auto")
    with Server("container", nodes=1) as server, closing(engine):  # An installed server has one node.
        for size in sizes:
            timings: dict[str, dict[str, list[Timing]]] = defaultdict(lambda: defaultdict(list))
            left_networks = dict.fromkeys(tools, 0)
            for run_number in range(runs):
                for tool, program in tools.items():
                    name = f"{tool}{size}-{run_number}"
                    project = _Project(engine, program, name, size, server.client_environment())
                    measured = project.play([step for step in STEPS if step in steps])
                    left_networks[tool] += project.has_miscounted_network()
                    talk(f"{project.name}: " + ", ".join(f"{step} {measured[step].seconds:.2f}" for step in measured))
                    for step, timing in measured.items():
                        timings[step][tool].append(timing)
            report[f"services_{size}"] = {step: _compare(**sides) for step, sides in timings.items()}
            report[f"miscounted_networks_{size}"] = left_networks
    return report


def _write_document(size: int) -> str:
    """Return a project in which workers depend on a site, which depends on a database."""
    command = ["sh", "-c", "echo ready; exec sleep 9999"]
    plain = {"image": "busybox:1", "init": True, "restart": "unless-stopped", "command": command}
    site = plain | {"command": ["httpd", "-f"], "depends_on": ["db"], "ports": [f"127.0.0.1:{free_ports(1)}:80"]}
    workers = {f"worker{index}": plain | {"depends_on": ["web"]} for index in range(size - 2)}
    workers["worker0"] |= {"environment": {"VERSION": "${VERSION}"}}
    return json.dumps({"services": {"db": plain, "web": site, **workers}})


class _Project:
    """One round of one tool."""

    def __init__(self, engine: Any, program: list[str], name: str, size: int, environment: dict[str, str]) -> None:
        self.name = name
        self._engine = engine
        self._program = program
        self._size = size
        self._environment = environment | {"COMPOSE_PROJECT_NAME": name}
        self._label = {"label": f"com.docker.compose.project={name}"}

    def play(self, steps: list[str]) -> dict[str, Timing]:
        """Run the commands. Raises RuntimeError if one fails, or if a container is left after `down`."""
        timings = {}
        with TemporaryDirectory() as folder:
            Path(folder, "compose.yaml").write_text(_write_document(self._size), encoding="utf-8")
            for step in steps:
                timings[step] = self._time_step(step, folder)
                if step not in (*_READING, "down"):
                    time.sleep(_MONITORED_S if step == "restart" and "raftyard" in self.name else _REST_S)
        if left := self._engine.containers(all=True, filters=self._label):
            raise RuntimeError(f"`down` has left {[row['Names'] for row in left]}")
        time.sleep(_REST_S)
        return timings

    def has_miscounted_network(self) -> bool:
        """Check whether Docker refuses to remove the network after `down`, which happens to both tools. Raises
        RuntimeError if the network was left for another reason."""
        for network in self._engine.networks(filters=self._label):
            try:
                self._engine.remove_network(network["Id"])
            except APIError as refusal:
                if not self._engine.inspect_network(network["Id"])["Containers"] and _MISCOUNTED in str(refusal):
                    return True
            raise RuntimeError(f"`down` has left {network['Name']}")
        return False

    def _time_step(self, step: str, folder: str) -> Timing:
        variables = {"VERSION": "1" if step in ("first_up", "unchanged_up") else "2"}
        words = [*self._program, *STEPS[step].split()]
        began_s, began_cpu_s = time.time(), cpu_s()
        ran = subprocess.run(words, cwd=folder, env=self._environment | variables, input=b"", capture_output=True)
        returned_s, used_s = time.time(), cpu_s() - began_cpu_s
        if ran.returncode and not (step == "down" and _MISCOUNTED in ran.stderr.decode()):
            raise RuntimeError(f"{' '.join(words)} has failed: {(ran.stdout + ran.stderr).decode()}")
        done_s = returned_s
        if step in ("start", "restart"):
            until(lambda: len(self._list_starts(began_s)) == self._size)
            done_s = max(returned_s, *self._list_starts(began_s).values())
        elif step == "stop" and self._engine.containers(filters=self._label):
            until(lambda: not self._engine.containers(filters=self._label))
            done_s = time.time()
        return Timing(done_s - began_s, used_s, is_early=done_s > returned_s)

    def _list_starts(self, since_s: float) -> dict[str, float]:
        """Return when each service has started a container. The engine only keeps its latest events, so this inspects
        the containers."""
        starts = {}
        for row in self._engine.containers(filters=self._label):
            started = datetime.fromisoformat(self._engine.inspect_container(row["Id"])["State"]["StartedAt"])
            if started.timestamp() > since_s:
                starts[row["Labels"]["com.docker.compose.service"]] = started.timestamp()
        return starts


def _compare(compose: list[Timing], raftyard: list[Timing]) -> dict[str, Any]:
    ratios = [ours.seconds / theirs.seconds for ours, theirs in zip(raftyard, compose, strict=True)]
    return {
        "compose_s": sample(timing.seconds for timing in compose),
        "raftyard_s": sample(timing.seconds for timing in raftyard),
        "of_compose": round(median(ratios), 2),
        "compose_cpu_s": sample(timing.cpu_s for timing in compose),
        "raftyard_cpu_s": sample(timing.cpu_s for timing in raftyard),
        "returned_early": sum(timing.is_early for timing in raftyard),
    }
