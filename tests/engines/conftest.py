"""Every engine that there is here. Processes always are; Docker and Podman where a socket is named."""

import os
import subprocess
import sys
from collections.abc import Generator, Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import pytest
from engine_case import ENGINES, HOME, Raftyard, clear, engine_socket, list_volumes, remove_volumes
from network_hosts import skip_without_namespaces
from restic_volume import sleeper, volume  # noqa: F401 These are fixtures.
from shared_cluster import Lab, SharedCluster, print_logs
from waiting import until
from yard_process import ROOT, free_base

from benchmarks._hosts import Host
from raftyard.actors.runtimes.containers.client.api import EngineApi
from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.interface import Runtime
from raftyard.actors.runtimes.processes.runtime import ProcessRuntime

HAS_FAILED = pytest.StashKey[bool]()
KEEPS_STACKS = pytest.StashKey[bool]()


def pytest_itemcollected(item: pytest.Item) -> None:
    if "lab" in item.fixturenames:
        item.add_marker("lab")


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Tests with new hosts come last, so that the shared ones start only once."""
    items.sort(key=lambda item: "new_hosts" in getattr(item, "fixturenames", ()))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.failed:
        item.stash[HAS_FAILED] = True
    return report


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_teardown(item: pytest.Item, nextitem: pytest.Item | None) -> None:
    """Tests of a file that follow each other share what its fixture `shared_stacks` deploys."""
    both_share = all("shared_stacks" in getattr(one, "fixturenames", ()) for one in (item, nextitem))
    item.stash[KEEPS_STACKS] = both_share and item.path == nextitem.path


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


@pytest.fixture(scope="session")
def lab() -> Iterator[Lab]:
    skip_without_namespaces()
    with closing(Lab()) as made:
        yield made


@pytest.fixture
def cluster(lab: Lab, request: pytest.FixtureRequest) -> Iterator[SharedCluster]:
    """An empty cluster on three hosts, which has to be well after the test. After a failure, the next test gets new
    hosts."""
    shared = lab.cluster()
    yield shared
    is_well = False
    try:
        if HAS_FAILED not in request.node.stash:
            if request.node.stash[KEEPS_STACKS]:
                shared.wait_until_well()
            else:
                shared.reset()
            is_well = True
    finally:
        if not is_well:
            print_logs(shared.hosts)
            lab.close()


@pytest.fixture
def new_hosts(lab: Lab, request: pytest.FixtureRequest) -> Iterator[list[Host]]:
    """Three hosts without servers, for a test that changes them permanently. Its parameter names further images."""
    hosts = lab.new_hosts(*getattr(request, "param", ()))
    yield hosts
    print_logs(hosts)
    lab.close()


@pytest.fixture
def shop_hosts(lab: Lab, tmp_path: Path) -> Iterator[list[Host]]:
    """Hosts without servers, which have the images of the real shop."""
    files, sources = ROOT / "build" / "engines" / "shop.tar", Path(__file__).with_name("month") / "shop"
    assert files.exists(), "run tests/engines/month/build-images first"

    def docker(*words: object) -> None:
        engine = {"DOCKER_HOST": os.environ["RAFTYARD_TEST_DOCKER"], "DOCKER_BUILDKIT": "0"}
        subprocess.run(["docker", *map(str, words)], env=os.environ | engine, check=True, capture_output=True)

    docker("import", files, "shop-base")
    docker("build", "--tag", "nginx:1.22", sources / "nginx")
    for number in (1, 2):
        docker("build", "--tag", f"shop:{number}", "--build-arg", f"RELEASE={number}", sources / "app")
    (tmp_path / "backups").mkdir()
    hosts = lab.new_hosts("shop:1", "shop:2", "nginx:1.22", "redis:7", "postgres:15")
    yield hosts
    print_logs(hosts)
    lab.close()


@contextmanager
def removing_new_volumes(engine: str) -> Iterator[None]:
    """Volumes outlast their server, and the stacks of many tests have the same names."""
    api = EngineApi(engine)
    before = list_volumes(api, "raftyard.home")
    yield
    remove_volumes(api, list_volumes(api, "raftyard.home") - before)


@pytest.fixture(params=ENGINES)
def raftyard(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Raftyard]:
    environment = os.environ | {
        "DOCKER_HOST": engine_socket(request.param),
        "PORT": str(free_base()),
        "NODES": "3",
        "TOKEN": "secret",
        "RUNTIME": "container",
    }
    with removing_new_volumes(environment["DOCKER_HOST"]), (tmp_path / "log").open("wb") as log:
        command = [sys.executable, str(ROOT / "run.py"), "--ephemeral"]
        program = subprocess.Popen(command, env=environment, cwd=tmp_path, stdout=log, stderr=log)
        try:
            running = Raftyard(tmp_path, environment)
            until(lambda: running("stack", "list").returncode == 0)
            yield running
        finally:
            program.terminate()
            program.wait(30)
            print((tmp_path / "log").read_text())  # pytest shows it if the test fails.
