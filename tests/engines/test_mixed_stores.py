"""Hosts with Docker's classic image store beside hosts with its containerd store, which has other IDs for the same
images. They need `.ci/newest-engines`."""

import io
import os
import subprocess
import tarfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from engine_case import HOME
from image_copies import copy_image
from shared_cluster import Lab, SharedCluster, print_logs
from waiting import until

from benchmarks._hosts import Host
from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.interface import EngineRefused, WantedImage

pytestmark = [
    pytest.mark.image_store,
    pytest.mark.release("containerd-hosts"),
    pytest.mark.engines,
    pytest.mark.timeout(600),
    pytest.mark.skipif("RAFTYARD_ENGINES_ROOT" not in os.environ, reason="needs .ci/newest-engines"),
]

STORES = ("containerd", "classic", "containerd")
PATIENCE_S = 120.0


@pytest.fixture(scope="module")
def hosts(lab: Lab) -> Iterator[list[Host]]:
    made = lab.new_hosts(stores=STORES)
    yield made
    print_logs(made)
    lab.close()


def build(host: Host, name: str, steps: str, base: str = "busybox:1") -> None:
    command = ("docker", "--host", host.engine_url, "build", "--quiet", "--tag", name, "-")
    subprocess.run(command, input=f"FROM {base}\n{steps}\n", check=True, text=True)


@pytest.mark.parametrize(("sender", "receiver"), [(0, 1), (1, 0), (0, 2)], ids=["to-old", "to-new", "new-to-new"])
def test_a_copy_is_found_by_the_id_that_it_has_on_its_sender(
    hosts: list[Host], sender: int, receiver: int, tmp_path: Path
) -> None:
    source, target = (DockerRuntime(hosts[at].engine_url, HOME, tmp_path / str(at)) for at in (sender, receiver))
    build(hosts[sender], "copied:1", f"RUN head -c 3000000 /dev/urandom >/large # {tmp_path}")
    build(hosts[sender], "copied:2", "RUN wc -c </large >/size", base="copied:1")
    ids = []
    for name in ("copied:1", "copied:2"):
        found = source.images.find(name, "")
        size = copy_image(source, target, found.id, target.images.shared_layers(found.layers))
        copied = target.images.find(found.id, target.images.platform)
        assert (copied.created, copied.layers) == (found.created, found.layers)
        assert (copied.id == found.id) == (STORES[sender] == STORES[receiver])
        ids.append(found.id)
    assert (size < 100_000) == (STORES[receiver] == "classic"), "only that store can do without the layers that it has"
    target.prune(frozenset(ids[1:]))
    assert hosts[receiver].docker("run", "--rm", target.images.name_here(ids[1]), "cat", "/size") == "3000000"
    target.prune(frozenset())
    assert [target.images.find(id, "") for id in ids] == [None, None]


def test_an_image_that_cannot_be_unpacked_has_not_been_copied(hosts: list[Host], tmp_path: Path) -> None:
    build(hosts[0], "incomplete", "RUN head -c 3000000 /dev/urandom >/large")
    id = hosts[0].docker("inspect", "--format", "{{.Id}}", "incomplete")
    hosts[0].docker("save", "--output", str(tmp_path / "whole.tar"), id)
    archive = io.BytesIO()
    with tarfile.open(tmp_path / "whole.tar") as whole, tarfile.open(fileobj=archive, mode="w") as incomplete:
        for member in whole:
            if member.size < 3_000_000:
                incomplete.addfile(member, whole.extractfile(member))
    target = DockerRuntime(hosts[2].engine_url, HOME, tmp_path)
    writer = target.images.receive(id, WantedImage(image=id, name="incomplete"))
    writer.write(archive.getvalue())
    with pytest.raises(EngineRefused, match="the engine cannot unpack the image: .*not found"):
        until(lambda: writer.frame(1))
    assert target.images.find(id, "") is None


def test_builds_of_every_host_run_on_all_and_return_in_a_rollback(hosts: list[Host]) -> None:
    cluster = SharedCluster(hosts)
    spec = {"image": "shop-web", "command": ["sleep", "100000"], "stop_signal": "SIGKILL", "mode": "global"}

    def releases() -> list[str]:
        """Those of the replicas on each host."""
        command = ("ps", "--filter", "label=raftyard.service=web", "--format", '{{.Label "release"}}')
        return [host.docker(*command) for host in hosts]

    versions = {}
    for release, builder in enumerate((0, 1, 0)):
        build(hosts[builder], "shop-web", f"RUN echo {release} >/release\nLABEL release={release}")
        cluster.ask(hosts[0], "PUT", "services/web", spec | {"update": {"monitor_s": 0, "parallelism": 0}})
        until(lambda release=release: releases() == [str(release)] * 3, PATIENCE_S)
        versions[release] = cluster.ask(hosts[0], "GET", "services/web")["version"]
    build(hosts[0], "shop-web", "LABEL release=never")
    for release in (0, 2):
        cluster.ask(hosts[0], "POST", "services/web/rollback", {"to_version": versions[release]})
        until(lambda release=release: releases() == [str(release)] * 3, PATIENCE_S)
