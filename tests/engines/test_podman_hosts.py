"""A cluster whose hosts have different engines: services reach each other by name between Docker and Podman."""

import copy
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from internal_networks import workaround
from waiting import until
from yard_process import ROOT

from benchmarks._host_cluster import HostCluster
from benchmarks._hosts import Host

pytestmark = [pytest.mark.engines, pytest.mark.timeout(300), pytest.mark.release("long-host-tests")]

PATIENCE_S = 120.0
NAME = "mixed"
"""Of the stack."""
PODMAN_FOLDERS = ("/run/containers", "/run/libpod", "/run/netns", "/etc/containers/networks", "/dev/shm")
"""Where every Podman writes, whatever it is told."""


@pytest.fixture
def podman_folder() -> Iterator[Path]:
    """Podman refuses long paths."""
    folder = Path(tempfile.mkdtemp(prefix="raftyard-"))
    yield folder
    shutil.rmtree(folder, ignore_errors=True)


def with_podman(host: Host, folder: Path) -> Host:
    """The same machine with Podman, which it also has from now on."""
    host = copy.copy(host)
    for place in PODMAN_FOLDERS:
        subprocess.run(host.inside("mount", "-t", "tmpfs", "tmpfs", place), check=True)
    host.engine_url = f"unix://{folder}/podman.sock"
    settings = (f"RAFTYARD_ENGINES={folder}", f"RAFTYARD_TEST_PODMAN={host.engine_url}")
    # Docker, which also runs there, would drop what Podman's internal networks send.
    host.run("iptables", "--policy", "FORWARD", "ACCEPT")
    start = host.inside("env", *settings, str(ROOT / ".ci/engines"), "start", "podman")
    subprocess.run(start, check=True)
    host.docker("load", "--input", str(host.folder.parent / "image.tar"))
    return host


def stack(nodes: dict[str, str]) -> dict[str, object]:
    """`web` on all hosts, and a service on each of these nodes, in an internal network."""
    usual = {"image": "busybox:1", "pull_policy": "never", "stop_signal": "SIGKILL"}
    serves = {"command": ["sh", "-c", "hostname >/tmp/index.html; exec httpd -f -p 80 -h /tmp"]}
    web = usual | {"command": ["sleep", "100000"], "networks": ["front", "back"], "deploy": {"mode": "global"}}
    behind = usual | serves | {"networks": ["back", *workaround()]}
    others = {
        name: behind | {"deploy": {"placement": {"constraints": [f"node.id == {node}"]}}}
        for name, node in nodes.items()
    }
    networks = {"front": {}, "back": {"internal": True}} | {name: {} for name in workaround()}
    return {"services": {"web": web} | others, "networks": networks}


def replica(host: Host, service: str) -> str:
    found = host.docker("ps", "--quiet", "--filter", f"label=raftyard.service={NAME}_{service}")
    return found.partition("\n")[0][:12]


def fetched(host: Host, name: str) -> str:
    """What `web` on this host gets from a service."""
    command = ["docker", "--host", host.engine_url, "exec", replica(host, "web")]
    command += ["wget", "-q", "-T", "5", "-O", "-", f"http://{name}"]
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout.strip()


def test_networks_span_hosts_with_docker_and_podman(podman_folder: Path, new_hosts: list[Host]) -> None:
    docker, _, last = new_hosts
    podman = with_podman(last, podman_folder)
    cluster = HostCluster([docker, podman], STACK_ADDRESSES="10.128.0.0/10")
    places = {"here": docker, "there": podman}
    nodes = {
        name: node["id"]
        for node in cluster.ask(docker, "GET", "nodes")["results"]
        for name, host in places.items()
        if node["address"].startswith(f"{host.address}:")
    }
    cluster.ask(docker, "PUT", f"stacks/{NAME}", stack(nodes))

    def problems() -> list[object]:
        return list(cluster.ask(docker, "GET", "health")["problems"])

    def unreached() -> Iterator[str]:
        for origin, host in places.items():
            for name, at in places.items():
                answer, expected = fetched(host, name), replica(at, name)
                if not answer or answer != expected:
                    yield f"web {origin} gets {answer!r} from {name}, whose replica is {expected!r}"

    def reach_each_other() -> None:
        try:
            until(lambda: not any(unreached()), PATIENCE_S)
        except AssertionError:
            pytest.fail(f"{[*unreached()]}, with these problems: {problems()}")

    until(lambda: all(replica(host, "web") for host in places.values()), PATIENCE_S)
    reach_each_other()
    until(lambda: not problems(), PATIENCE_S)

    podman.docker("kill", podman.docker("ps", "--quiet", "--filter", "label=raftyard.connector"))
    reach_each_other()

    cluster.ask(docker, "DELETE", f"stacks/{NAME}")
    until(lambda: podman.docker("ps", "--all", "--quiet") == "", PATIENCE_S)
