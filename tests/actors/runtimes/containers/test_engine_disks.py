"""What a container engine stores is listed under the disk that it is on."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from raftyard.actors.problems.engines import engine_problems
from raftyard.actors.runtimes import full_disks
from raftyard.actors.runtimes.containers import disk_usage
from raftyard.actors.storage.disk_space import MIB, Disk

OF_IMAGES, OF_VOLUMES = {"images": 40, "containers": 2}, {"volumes": 7, "logs": 0}
USAGE = {"LayersSize": 40 * MIB, "Volumes": [{"UsageData": {"Size": 7 * MIB}}], "Containers": [{"SizeRw": 2 * MIB}]}


@pytest.fixture
def find_uses(tmp_path, monkeypatch):
    """Docker's directory and that of containerd are on disks of their own, which are nearly full."""
    (tmp_path / "containerd").mkdir()
    (tmp_path / "config.toml").write_text(f"version = 2\nroot = '{tmp_path / 'containerd'}'\n")
    monkeypatch.setattr(disk_usage, "CONTAINERD_CONFIG", tmp_path / "config.toml")
    devices = {"/var/lib/docker": 1, str(tmp_path / "containerd"): 2}

    def disk_of(path):
        return Disk(path=path, device=devices[path], free_mib=100, total_mib=10_000) if path in devices else None

    for module in (disk_usage, full_disks):
        monkeypatch.setattr(module, "disk_of", disk_of)

    def find(has_containerd_store, address):
        info = {"DockerRootDir": "/var/lib/docker", "Containerd": address and {"Address": address}}
        client = SimpleNamespace(info=lambda: info, df=lambda: USAGE, containers=lambda all: [])
        api = SimpleNamespace(
            is_remote=False, has_containerd_store=has_containerd_store, client=lambda: nullcontext(client)
        )
        disks = disk_usage.EngineDisks(api)
        return {devices[one.path]: dict(one.uses) for one in full_disks.full_disks(tmp_path, disks.look(), disks.uses)}

    return find


@pytest.mark.parametrize("address", ["/run/containerd/containerd.sock", None])
def test_the_containerd_store_is_in_the_directory_of_containerd(find_uses, address):
    assert find_uses(True, address) == {1: OF_VOLUMES, 2: OF_IMAGES}


def test_a_containerd_that_docker_has_started_is_in_the_directory_of_docker(find_uses):
    assert find_uses(True, "/run/docker/containerd/containerd.sock") == {1: OF_VOLUMES | OF_IMAGES}


def test_the_classic_store_is_in_the_directory_of_docker(find_uses):
    assert find_uses(False, "/run/containerd/containerd.sock") == {1: OF_VOLUMES | OF_IMAGES}


def test_the_warning_names_a_large_build_cache(find_uses, monkeypatch):
    monkeypatch.setitem(USAGE, "BuildCache", [{"Size": 900 * MIB}, {"Size": 40 * MIB, "Shared": True}])
    disk = {"path": "/var/lib/docker", "free_mib": 100, "total_mib": 10_000, "uses": find_uses(False, None)[1]}
    [found] = engine_problems([{"kind": "container", "away": "", "ports": [], "unhealthy": {}, "disks": [disk]}])
    assert "Docker's build cache (900 MiB)" in found["reason"]
    assert "docker builder prune" in found["reason"]
