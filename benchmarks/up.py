"""How long `raftyard up` takes to start and to release a project, beside Docker Compose on the same engine."""

import json
import os
import subprocess
import sys
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from raftyard.actors.projects.loader import reference_loader
from raftyard.actors.state.specs.service import UpdatePolicy

from . import Options, UsageError, number, sample, talk
from ._server import Server, read_page, until
from .rest import free_ports

PROJECTS = ("plain", "layered", "release", "release_all", "files")
_APP = {"image": "traefik/whoami", "restart": "unless-stopped", "stop_signal": "SIGKILL"}
_SITE = _APP | {
    "image": "busybox:1",
    "command": ["sh", "-c", "echo -n ${VERSION} >/tmp/index.html && exec httpd -f -h /tmp"],
}
_LAYOUTS: dict[str, tuple[str, list[str]]] = {
    "few": ("", [".:/app"]),
    "packages": ("node_modules", [".:/app"]),
    "uploads": ("uploads", ["./uploads:/uploads"]),
    "shared": ("images", [".:/app"]),
    "inputs": ("images", []),
}
"""The folder that has most files of a project, and the mounts of its site."""

Tools = dict[str, list[str]]
"""The commands of Compose and Raftyard."""
Run = Callable[..., float]
"""Runs a tool in a project, with words and variables, and returns how long it took."""


def run(options: Options) -> dict[str, Any]:
    """--runs (5), --services (10), --projects (plain,layered,release,release_all,files), --files (100000)"""
    runs, count = number(options, "runs", 5), number(options, "services", 10)
    chosen = str(options.get("projects", ",".join(PROJECTS))).split(",")
    if unknown := [name for name in chosen if name not in PROJECTS]:
        raise UsageError(f"--projects {unknown[0]}: expected some of {','.join(PROJECTS)}")
    compose = reference_loader()
    if compose is None or "RAFTYARD_TEST_DOCKER" not in os.environ:
        raise UsageError("this needs Docker and Docker Compose: .ci/engines run .venv/bin/python -m benchmarks up")
    os.environ["DOCKER_HOST"] = os.environ["RAFTYARD_TEST_DOCKER"]
    tools = {"compose": [*compose], "raftyard": [str(Path(sys.executable).with_name("raftyard"))]}
    with Server("container") as server:
        opened = partial(_open_project, tools, server.client_environment())
        measurements = {
            "plain": partial(_time_starts, opened, {"services": {f"app{index}": _APP for index in range(count)}}),
            "layered": partial(_time_starts, opened, _layers(count)),
            "release": partial(_time_releases, opened, 1),
            "release_all": partial(_time_releases, opened, count),
            "files": partial(_time_large_projects, opened, number(options, "files", 100_000)),
        }
        return {"runs": runs} | {name: measurements[name](name, runs) for name in chosen}


def _layers(count: int) -> dict[str, Any]:
    check = {"test": ["CMD", "redis-cli", "ping"], "interval": "1s"}
    database = {"image": "redis:7", "restart": "unless-stopped", "volumes": ["db:/data"], "healthcheck": check}
    app = _APP | {"depends_on": {"db": {"condition": "service_healthy"}}}
    apps = {f"app{index}": app for index in range(count - 2)}
    proxy = _APP | {"depends_on": list(apps), "ports": [f"127.0.0.1:{free_ports(1)}:80"]}
    return {"services": {"db": database, **apps, "proxy": proxy}, "volumes": {"db": {}}}


@contextmanager
def _open_project(
    tools: Tools, environment: dict[str, str], project: dict[str, Any], files: Iterable[str] = ()
) -> Iterator[Run]:
    def time_command(tool: str, *words: str, **variables: str) -> float:
        began_s = time.monotonic()
        ran = subprocess.run(
            [*tools[tool], *words], cwd=folder, env=environment | variables, input="", capture_output=True, text=True
        )
        if ran.returncode:
            raise RuntimeError(f"{tool} {' '.join(words)} has failed: {ran.stderr}")
        return time.monotonic() - began_s

    with TemporaryDirectory() as folder:
        Path(folder, "compose.yaml").write_text(json.dumps(project), encoding="utf-8")
        for file in files:
            Path(folder, file).parent.mkdir(parents=True, exist_ok=True)
            Path(folder, file).touch()
        yield time_command


def _time_starts(opened: Callable[..., Any], project: dict[str, Any], name: str, runs: int) -> dict[str, Any]:
    """Start and remove the project with both tools in turn."""
    times: dict[str, list[float]] = defaultdict(list)
    with opened(project | {"name": name}) as time_command:
        for _ in range(runs + 1):
            for tool in ("compose", "raftyard"):
                times[f"{tool}_up_s"].append(time_command(tool, "up", "-d", "--wait"))
                times[f"{tool}_down_s"].append(time_command(tool, "down"))
            _show_round(name, times)
    samples = _summarize(times)
    return samples | {"up_of_compose": _ratio(samples, "up_s")}


def _time_releases(opened: Callable[..., Any], count: int, name: str, runs: int) -> dict[str, Any]:
    """Release new versions of so many websites with both tools in turn. Each tool has its own project and ports."""
    first = free_ports(2 * count)
    ports = {"compose": range(first, first + count), "raftyard": range(first + count, first + 2 * count)}
    sites = {f"site{index}": _SITE | {"ports": [f"127.0.0.1:${{PORT_{index}}}:80"]} for index in range(count)}
    times: dict[str, list[float]] = defaultdict(list)
    with opened({"services": sites}) as time_command, ThreadPoolExecutor(1) as pool:

        def time_tool(tool: str, version: int, *words: str) -> float:
            variables = {f"PORT_{index}": str(port) for index, port in enumerate(ports[tool])}
            variables |= {"VERSION": str(version), "COMPOSE_PROJECT_NAME": f"{name}-{tool}"}
            return float(time_command(tool, *words, **variables))

        for tool in ports:
            time_tool(tool, 0, "up", "-d")
        for version in range(1, runs + 2):
            for tool in ports:
                began_s, released = time.monotonic(), pool.submit(time_tool, tool, version, "up", "-d")
                for port in ports[tool]:
                    until(partial(_has_version, port, version, released))
                times[f"{tool}_answer_s"].append(time.monotonic() - began_s)
                times[f"{tool}_return_s"].append(released.result())
                times[f"{tool}_unchanged_s"].append(time_tool(tool, version, "up", "-d"))
            _show_round(name, times)
        for tool in ports:
            time_tool(tool, 0, "down")
    samples, monitor_s = _summarize(times), UpdatePolicy().monitor_s
    return samples | {
        "answer_of_compose": _ratio(samples, "answer_s"),
        "return_of_compose": _ratio(samples, "return_s", less_s=monitor_s),
        "unchanged_of_compose": _ratio(samples, "unchanged_s"),
        "monitor_s": monitor_s,
    }


def _time_large_projects(opened: Callable[..., Any], count: int, name: str, runs: int) -> dict[str, Any]:
    """Measure the CPU time of an unchanged `up` whose job mounts a project with so many files."""
    times: dict[str, list[float]] = defaultdict(list)
    for layout, (folder, site_mounts) in _LAYOUTS.items():
        job = {"image": "busybox:1", "command": "true", "volumes": [".:/app"]}
        waits = {"migrate": {"condition": "service_completed_successfully"}}
        services = {"migrate": job, "site": _APP | {"volumes": site_mounts, "depends_on": waits}}
        files = [f"{folder}/{index // 100}/{index}.png" for index in range(count if folder else 0)]
        with opened({"name": name, "services": services}, ["migrations/1.sql", *files]) as time_command:
            time_command("raftyard", "up", "--yes")
            for _ in range(runs + 1):
                before_s = _children_cpu_s()
                time_command("raftyard", "up")
                times[f"{layout}_cpu_s"].append(_children_cpu_s() - before_s)
            time_command("raftyard", "down")
        _show_round(name, times)
    return _summarize(times)


def _children_cpu_s() -> float:
    used = os.times()
    return used.children_user + used.children_system


def _has_version(port: int, version: int, released: Future[float]) -> bool:
    """Check whether a website answers with this version. Raises RuntimeError if its release has failed."""
    if released.done():
        released.result()
    return read_page(port) == str(version)


def _show_round(name: str, times: dict[str, list[float]]) -> None:
    talk(f"{name}: " + ", ".join(f"{key} {values[-1]:.2f}" for key, values in times.items()))


def _summarize(times: dict[str, list[float]]) -> dict[str, Any]:
    """Return the samples without the first round, which fills caches."""
    return {key: sample(values[1:]) for key, values in times.items()}


def _ratio(samples: dict[str, Any], key: str, *, less_s: float = 0.0) -> float:
    return float(round((samples[f"raftyard_{key}"]["median"] - less_s) / samples[f"compose_{key}"]["median"], 2))
