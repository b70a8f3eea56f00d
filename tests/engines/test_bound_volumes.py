"""Directories that must exist are never created, and an empty one that stands for a volume gets the image's files."""

import os
from pathlib import Path

import docker
import pytest
from engine_case import output, wanted

from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.containers.volumes import host_paths
from raftyard.actors.runtimes.interface import EngineRefused, Runtime
from raftyard.actors.runtimes.permissions import Policy
from raftyard.actors.state.specs.containers import Mount

pytestmark = pytest.mark.engines


class HiddenPaths:
    """The module `os` as a user sees it who may enter no directory. Nothing is hidden from root."""

    def stat(self, path: str) -> None:
        raise PermissionError(path)

    scandir = stat


@pytest.fixture
def disk(containers: DockerRuntime, tmp_path: Path) -> Path:
    folder = tmp_path / "disk"
    folder.mkdir()
    containers._access._policy = Policy(mounts=(str(folder),))
    return folder


def run(containers: DockerRuntime, task: int, script: str, *mounts: Mount) -> list[str]:
    replica = wanted(task, "sh", "-c", script, kind="container", image="busybox:1", volumes=mounts)
    return output(containers, containers.create(replica))


def bound(folder: Path, target: str, options: str = "volume", **settings) -> Mount:
    folder.mkdir(exist_ok=True)
    return Mount(type="bind", source=str(folder), target=target, options=options, **settings)


def test_only_an_empty_and_writable_directory_gets_the_files_of_the_image(containers: DockerRuntime, disk: Path):
    with docker.APIClient(containers.address, version="auto") as client:
        volumes = client.volumes()["Volumes"] or []
        assert run(containers, 1, "test -s /etc/passwd && echo filled", bound(disk / "empty", "/etc")) == ["filled"]
        assert (client.volumes()["Volumes"] or []) == volumes
    (disk / "empty" / "passwd").unlink()

    run(containers, 2, "true", bound(disk / "empty", "/etc"))
    run(containers, 3, "true", bound(disk / "nocopy", "/etc", nocopy=True))

    assert [path.relative_to(disk) for path in disk.glob("*/group")] == [Path("empty/group")]
    assert not (disk / "empty" / "passwd").exists()


def test_a_read_only_volume_cannot_be_written(containers: DockerRuntime, disk: Path):
    mounts = bound(disk / "a", "/a", read_only=True), bound(disk / "b", "/b", "volume,ro")
    script = "for place in /a /b; do touch $place/file 2>/dev/null || echo refused; done"

    assert run(containers, 1, script, *mounts) == ["refused", "refused"]


def test_paths_are_examined_where_the_server_cannot_look(
    containers: DockerRuntime, disk: Path, monkeypatch: pytest.MonkeyPatch
):
    monkeypatch.setattr(host_paths, "os", HiddenPaths())
    mount, missing = bound(disk / "empty", "/etc"), f"{disk}/missing"

    assert containers.volumes.find_missing((mount.source, missing)) == (missing,)
    assert run(containers, 1, "test -s /etc/passwd && echo filled", mount) == ["filled"]
    with pytest.raises(EngineRefused, match="does not exist"):
        containers.volumes.send(missing)
    assert os.listdir(disk) == ["empty"]


def test_every_runtime_finds_missing_paths(runtime: Runtime, tmp_path: Path):
    (tmp_path / "link").symlink_to(tmp_path / "disk")
    missing = f"{tmp_path}/disk", f"{tmp_path}/link"

    assert runtime.volumes.find_missing((str(tmp_path), *missing)) == missing
