"""What an upload costs, from and to both of Docker's image stores. They need `.ci/newest-engines`."""

import os
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from engine_case import Raftyard
from shared_cluster import Lab, print_logs

from benchmarks._host_cluster import HostCluster
from benchmarks._hosts import Host

pytestmark = [
    pytest.mark.image_store,
    pytest.mark.release("containerd-hosts"),
    pytest.mark.engines,
    pytest.mark.timeout(900),
    pytest.mark.skipif(os.environ.get("RAFTYARD_IMAGE_STORE") != "containerd", reason="needs the containerd store"),
]

STORES = ("containerd", "classic")
MB = 1_000_000


@pytest.fixture(scope="module")
def hosts(lab: Lab) -> Iterator[list[Host]]:
    """Two separate servers, and a laptop with the classic store. The usual engine is a laptop with the other store."""
    made = lab.new_hosts(stores=(*STORES, "classic"))
    for server in made[:2]:
        HostCluster([server])
    yield made
    print_logs(made)
    lab.close()


class Project:
    """Is built on a laptop, and deployed to a server."""

    def __init__(self, folder: Path, hosts: list[Host], laptop: str, server: str) -> None:
        self._folder, self._name = folder, folder.name[-20:].strip("_")
        self._server = hosts[STORES.index(server)]
        engine = hosts[2].engine_url if laptop == "classic" else os.environ["RAFTYARD_TEST_DOCKER"]
        reach = {"RAFTYARD_API": f"http://{self._server.address}:8000", "RAFTYARD_TOKEN": "benchmark", "PORT": "8000"}
        self._raftyard = Raftyard(folder, os.environ | reach | {"DOCKER_HOST": engine})
        service = "{build: ., init: true, command: sleep 9999, deploy: {update_config: {monitor: 0s}}}"
        (folder / "compose.yaml").write_text(f"name: {self._name}\nservices: {{web: {service}}}")

    def release(self, *steps: str) -> int:
        """Return the bytes that the server's network interface has received."""
        (self._folder / "Dockerfile").write_text("\n".join(("FROM busybox:1", *steps)))
        before = self._count_received()
        ran = self._raftyard("up")
        assert ran.returncode == 0, ran.stdout + ran.stderr
        print(*re.findall(".*upload.*", ran.stderr), sep="\n")
        return self._count_received() - before

    def measure_file(self, path: str) -> int:
        return int(self._raftyard("exec", "web", "--", "stat", "-c", "%s", path).stdout)

    def read_peak_memory(self) -> int:
        return 1024 * int(re.search(r"VmHWM:\s+(\d+)", self._read("/proc/$(cat data-8000/lock)/status"))[1])

    def _count_received(self) -> int:
        return int(re.search(r"lan:\s*(\d+)", self._read("/proc/net/dev"))[1])

    def _read(self, file: str) -> str:
        command = self._server.inside("sh", "-c", f"cd {self._server.folder} && cat {file}")
        return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def write_large_file(size: int) -> str:
    """A tenth is random, and takes many requests. The rest is zeros, of which one request holds hundreds of MB."""
    return f"RUN (head -c {size // 10} /dev/urandom; head -c {size - size // 10} /dev/zero) >/large"


@pytest.mark.parametrize("server", STORES)
@pytest.mark.parametrize("laptop", STORES)
def test_a_small_change_sends_little(hosts: list[Host], laptop: str, server: str, tmp_path: Path) -> None:
    project = Project(tmp_path, hosts, laptop, server)
    large = f"{write_large_file(200 * MB)} # {tmp_path}"
    first = project.release(large, f"RUN head -c {MB} /dev/urandom >/small")
    second = project.release(large, f"RUN head -c {MB + 1} /dev/urandom >/small")
    print(f"{laptop} to {server}: {first / MB:.1f} MB, then {second / MB:.2f} MB")
    assert first > 20 * MB and MB < second <= 3 * MB
    assert (project.measure_file("/large"), project.measure_file("/small")) == (200 * MB, MB + 1)


@pytest.mark.parametrize("server", STORES)
def test_the_memory_of_the_server_does_not_grow(hosts: list[Host], server: str, tmp_path: Path) -> None:
    project = Project(tmp_path, hosts, "classic", server)
    project.release(f"{write_large_file(20 * MB)} # {tmp_path}")
    before = project.read_peak_memory()
    project.release(write_large_file(2000 * MB))
    after = project.read_peak_memory()
    print(f"{server}: at most {before / MB:.0f} MB of memory with 20 MB, and {after / MB:.0f} MB with 2 GB")
    assert after - before < 30 * MB
    assert project.measure_file("/large") == 2000 * MB
