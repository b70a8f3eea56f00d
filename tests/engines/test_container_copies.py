"""Volumes are copied between container engines, with all attributes of their files."""

import os
from collections.abc import Iterator
from contextlib import closing
from itertools import permutations
from pathlib import Path

import msgspec
import pytest
from engine_case import ENGINES, HOME, PODMAN, clear, engine_socket, output, wanted
from volume_pair import VolumePair, copy_round

from raftyard.actors.runtimes.containers.access.policy import Policy
from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.containers.volumes import directories
from raftyard.actors.runtimes.interface import EngineRefused, ReplicaKey
from raftyard.actors.state.specs.containers import Mount
from raftyard.actors.system import Live

pytestmark = pytest.mark.engines
WRITE = """
mkdir /data/folder && chown 999:998 /data /data/folder && chmod 2750 /data/folder
echo text >/data/folder/file && ln /data/folder/file /data/same && ln -s folder /data/link && mkfifo /data/pipe
truncate -s 20M /data/sparse && touch -d 2001-02-03 /data/folder/file
"""
READ = """
cd /data && find . | sort | xargs stat -c '%n %F %a %u:%g %h %s %Y'
test $(du -m sparse | cut -f1) = 0 && cat same
"""


@pytest.fixture(
    params=[pytest.param(pair, marks=PODMAN.marks) for pair in permutations(("docker", "podman"))], ids="-to-".join
)
def runtimes(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[list[DockerRuntime]]:
    """Those of the user of the volume. The copy has others, whose engine would remove its replicas."""
    made = [DockerRuntime(engine_socket(engine), HOME, tmp_path) for engine in request.param]
    yield made
    for runtime in made:
        clear(runtime)
    made[1].volumes.remove("shop_data")  # It belongs to the other ones.


def run(runtime: DockerRuntime, command: str) -> list[str]:
    """The output of a replica with the volume shop_data."""
    mount = Mount(type="volume", source="data", target="/data")
    one = wanted(1, "sh", "-ec", command, kind="container", image="busybox:1", volumes=(mount,))
    id = runtime.create(one)
    lines = output(runtime, id)
    runtime.remove(id)
    return lines


def test_a_copy_has_everything_that_the_volume_has(runtimes: list[DockerRuntime], tmp_path: Path) -> None:
    source, target = runtimes
    run(source, WRITE)
    with Live() as system:
        copying = [DockerRuntime(runtime._api.url, "other-home", tmp_path) for runtime in runtimes]
        pair = VolumePair(system, "container", *copying)
        assert pair.copy("shop_data").problem == ""
        run(source, "rm /data/link; echo more >>/data/folder/file")
        assert pair.copy("shop_data", round=2).problem == ""
    expected = run(source, READ)
    assert expected[-2:] == ["text", "more"]
    assert run(target, READ) == expected


@pytest.mark.parametrize("engine", ENGINES)
def test_anonymous_volumes_are_found_under_the_name_of_the_other_host(engine: str, tmp_path: Path) -> None:
    source, target = (DockerRuntime(engine_socket(engine), home, tmp_path) for home in (HOME, "other-home"))
    command = ("sh", "-ec", "echo text >>/own/file; cat /own/file")
    one = wanted(1, *command, kind="container", image="busybox:1", volumes=(Mount(target="/own"),))
    try:
        assert output(source, source.create(one)) == ["text"]
        with Live() as system:
            pair = VolumePair(system, "container", source, target)
            assert pair.copy(f"{one.service}.{one.slot}:anonymous").problem == ""
        there = msgspec.structs.replace(one, key=ReplicaKey("other-home", one.key.cluster, one.key.task))
        assert output(target, target.create(there)) == ["text", "text"]
    finally:
        clear(source)
        clear(target)
        target.volumes.remove_unused(target.volumes.of_slot("0", one.service, one.slot))


@pytest.mark.parametrize("engine", ENGINES)
def test_a_directory_of_the_host_is_found_copied_and_discarded(
    engine: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    source, target = tmp_path / "source", tmp_path / "srv" / "target"
    source.mkdir(0o700)
    (source / "table").write_text("orders")
    os.chown(source, 999, 999)
    volumes = DockerRuntime(engine_socket(engine), HOME, tmp_path, Policy(mounts=(str(tmp_path),))).volumes
    expected = volumes.fingerprint(str(source))
    monkeypatch.setattr(directories, "fingerprint", deny)
    assert volumes.fingerprint(str(source)) == expected != ""
    settings, reader = volumes.send(str(source))
    with closing(reader), closing(volumes.receive(str(target), settings, "0/1")) as writer:
        copy_round(reader, writer)
    assert ((target / "table").read_text(), target.stat().st_uid) == ("orders", 999)
    (target / "notes").touch()
    volumes.discard((str(target),), "0/1")
    assert os.listdir(target) == ["notes"]


def deny(path: str) -> str:
    raise PermissionError(path)


@pytest.mark.parametrize("engine", ENGINES)
def test_a_volume_that_mounts_a_drive_is_neither_sent_nor_discarded(engine: str, tmp_path: Path) -> None:
    runtime = DockerRuntime(engine_socket(engine), HOME, tmp_path)
    with runtime._api.client() as client:
        client.create_volume("orders", driver_opts={"type": "nfs", "o": "addr=127.0.0.1", "device": ":/orders"})
    try:
        with pytest.raises(EngineRefused, match="mounts :/orders, so it is not copied"):
            runtime.volumes.send("orders")
        runtime.volumes.discard(("orders",), "0/1")
        assert "orders" in [one.name for one in runtime.volumes.list_named()]
    finally:
        runtime.volumes.remove("orders")
