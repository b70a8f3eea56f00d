"""Every engine that there is here. Processes always are; Docker and Podman where a socket is named."""

import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from engine_case import HOME
from network_hosts import skip_without_namespaces
from yard_process import ROOT, free_base, until

from benchmarks._host_cluster import HostCluster
from benchmarks._hosts import three_hosts
from raftyard.actors.replicas.containers.container_runtime import DockerRuntime
from raftyard.actors.replicas.containers.request_body import LABEL
from raftyard.actors.replicas.processes.process_runtime import ProcessRuntime
from raftyard.actors.replicas.runtime import Runtime

ENGINES = ("docker", "podman")
WITHOUT_ENGINES = tuple([f"test_network_{name}.py" for name in ("campaign", "domains", "hosts", "stories")])
"""Servers on hosts with networks of their own, which use no engine."""
LAST = "test_new_machines.py"
"""It deletes everything on the hosts of `host_cluster`."""


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """With `-n 2 --dist loadgroup`, one process has the tests that share the engines, and another one all others."""
    for item in items:
        if item.path.parent == Path(__file__).parent:
            item.add_marker(
                pytest.mark.xdist_group("hosts" if item.path.name in WITHOUT_ENGINES else "engines")
            )
    items.sort(key=lambda item: item.path.name == LAST)


@pytest.fixture
def processes(tmp_path: Path) -> Iterator[ProcessRuntime]:
    runtime = ProcessRuntime(tmp_path, HOME)
    yield runtime
    clear(runtime)


@pytest.fixture(params=ENGINES)
def containers(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[DockerRuntime]:
    runtime = DockerRuntime(engine_socket(request.param), HOME, tmp_path)
    yield runtime
    clear(runtime)


@pytest.fixture(params=("processes", *ENGINES))
def runtime(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Runtime]:
    """Each of them: what a test promises with this, every implementation keeps."""
    runtime: Runtime
    if request.param == "processes":
        runtime = ProcessRuntime(tmp_path, HOME)
    else:
        runtime = DockerRuntime(engine_socket(request.param), HOME, tmp_path)
    yield runtime
    clear(runtime)


class Raftyard:
    """The command `raftyard`, beside a running program with this environment."""

    def __init__(self, folder: Path, environment: dict[str, str]) -> None:
        self.port = int(environment["PORT"])
        self._folder = folder
        self.environment = environment

    def __call__(self, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [str(Path(sys.executable).with_name("raftyard")), *words],
            env=self.environment,
            cwd=self._folder,
            capture_output=True,
            text=True,
            check=False,
        )


@pytest.fixture(scope="session")
def host_cluster() -> Iterator[HostCluster]:
    """A cluster on three hosts. Each has a Docker engine of its own, with images of databases."""
    skip_without_namespaces()
    docker = os.environ["RAFTYARD_TEST_DOCKER"]
    subprocess.run([ROOT / ".ci" / "engines", "import", docker, "postgres"], check=True)
    with three_hosts("postgres:15", "redis:7", "traefik/whoami") as hosts:
        for host in hosts:  # Packets are smaller, as in a tunnel of a provider.
            host.run("ip", "link", "set", "lan", "mtu", "1400")
        yield HostCluster(hosts)


@pytest.fixture(params=ENGINES)
def raftyard(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Raftyard]:
    environment = os.environ | {
        "DOCKER_HOST": engine_socket(request.param),
        "PORT": str(free_base()),
        "NODES": "3",
        "TOKEN": "secret",
        "RUNTIME": "container",
    }
    with (tmp_path / "log").open("wb") as log:
        command = [sys.executable, str(ROOT / "run.py"), "--ephemeral"]
        program = subprocess.Popen(command, env=environment, cwd=tmp_path, stdout=log, stderr=log)
        try:
            running = Raftyard(tmp_path, environment)
            until(lambda: running("stack", "list").returncode == 0)
            yield running
        finally:
            program.terminate()
            program.wait(30)


def engine_socket(engine: str) -> str:
    variable = f"RAFTYARD_TEST_{engine.upper()}"
    if variable not in os.environ:
        pytest.skip(f"{variable} names no socket: `.ci/engines run COMMAND` starts the engines")
    return os.environ[variable]


def clear(runtime: Runtime) -> None:
    for one in runtime.look():
        runtime.remove(one.id)
    runtime.prune(frozenset())
    if isinstance(runtime, DockerRuntime):
        with runtime._api.client() as client:
            for volume in client.volumes(filters={"label": [f"{LABEL}home={HOME}"]})["Volumes"] or ():
                client.remove_volume(volume["Name"])
