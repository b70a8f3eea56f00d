"""A job, and an engine that adopts it."""

from pathlib import Path

from engine_case import HOME, wanted

from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.interface import DesiredReplica, Runtime
from raftyard.actors.runtimes.processes.runtime import ProcessRuntime
from raftyard.actors.state.specs.containers import Mount


def opened(engine: str, folder: Path) -> Runtime:
    return DockerRuntime(engine, HOME, folder) if engine else ProcessRuntime(folder, HOME)


def job(engine: str) -> DesiredReplica:
    """One that leaves a line for every time that it runs."""
    command, volumes = ("sh", "-c", "echo ran >> /data/runs"), (Mount(source="runs", target="/data"),)
    if engine:
        return wanted(1, *command, kind="container", image="busybox:1", volumes=volumes)
    return wanted(1, "sh", "-c", "echo ran >> runs", working_dir="/data", volumes=volumes)
