"""Podman was killed while it removed a container: its record exists, but its files do not."""

import json
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from engine_case import HOME, ask_engine, clear, engine_socket, wanted
from yard_process import ROOT

from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.interface import EngineRefused

pytestmark = [
    pytest.mark.release("other-engines"),
    pytest.mark.engines,
    pytest.mark.skipif("RAFTYARD_ENGINES" not in os.environ, reason="restarts Podman: `.ci/engines run COMMAND`"),
]


@pytest.fixture
def podman(tmp_path: Path) -> Iterator[DockerRuntime]:
    runtime = DockerRuntime(engine_socket("podman"), HOME, tmp_path)
    yield runtime
    clear(runtime)


def docker(*words: str) -> str:
    return ask_engine(engine_socket("podman"), *words)


def forget_files(id: str, kind: str = "container") -> None:
    """Delete the entry of the container in the storage, or that of its layer."""
    storage = Path(os.environ["RAFTYARD_ENGINES"], "podman/storage")
    [file] = storage.glob("*-containers/containers.json")
    if kind == "layer":
        [id] = [one["layer"] for one in json.loads(file.read_text()) if one["id"] == id]
        [file] = storage.glob("*-layers/layers.json")
    file.write_text(json.dumps([one for one in json.loads(file.read_text()) if one["id"] != id]))
    subprocess.run([ROOT / ".ci/engines", "restart", "podman"], check=True)


@pytest.mark.parametrize("kind", ["container", "layer"])
def test_the_removal_of_a_replica_is_finished(podman: DockerRuntime, tmp_path: Path, kind: str):
    stays, *ended = (podman.create(wanted(task, kind="container", image="busybox:1")) for task in (1, 2, 3, 4))
    docker("stop", "--time", "0", *ended)
    forget_files(ended[1], kind)
    restarted = DockerRuntime(engine_socket("podman"), HOME, tmp_path)

    with pytest.raises(EngineRefused, match=f"{kind} not known$"):
        restarted.list_replicas()

    assert {one.id: one.state for one in restarted.list_replicas()} == {
        stays: "running",
        ended[0]: "ended",
        ended[2]: "ended",
    }


def test_a_container_of_somebody_else_is_left_to_them(podman: DockerRuntime, tmp_path: Path):
    podman.create(wanted(1, kind="container", image="busybox:1"))  # Only lists with a network fail.
    if not podman._api.version.startswith("Podman 4"):
        pytest.skip("Podman 5 creates other containers nevertheless")
    other = docker("create", "busybox:1", "true")
    forget_files(other)
    try:
        restarted = DockerRuntime(engine_socket("podman"), HOME, tmp_path)
        for task in (2, 3):
            with pytest.raises(EngineRefused, match=f"podman rm --force {other[:12]}$"):
                restarted.create(wanted(task, kind="container", image="busybox:1"))
    finally:
        docker("rm", "--force", other)
