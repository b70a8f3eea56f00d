"""Copies into directories of a host never delete what others have written, and files keep their owners."""

import os
from collections.abc import Iterator
from contextlib import ExitStack, closing
from pathlib import Path
from random import Random

import msgspec
import pytest
from volume_pair import VolumePair, copy_round

from raftyard.actors.messages import VolumeSettings
from raftyard.actors.programs.mirror.directories import fingerprint
from raftyard.actors.programs.mirror.receiver import Receiver
from raftyard.actors.programs.mirror.sender import Sender
from raftyard.actors.runtimes.containers.access.policy import Policy
from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.interface import CopyProgram, EngineRefused, ReplicaKey
from raftyard.actors.runtimes.processes.owners import local_owners, renumbered
from raftyard.actors.runtimes.processes.runtime import ProcessRuntime
from raftyard.actors.runtimes.simulated.runtime import SimulatedEngine
from raftyard.actors.runtimes.simulated.volumes import SimulatedVolume
from raftyard.actors.system import Virtual

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can give files to others")


class Hosts:
    """The volumes of processes, and two directories."""

    def __init__(self, folder: Path, programs: ExitStack) -> None:
        self.volumes = ProcessRuntime(folder / "server", "home").volumes
        self.source, self.target = folder / "source", folder / "srv" / "target"
        self.source.mkdir()
        self._programs = programs

    def begin(self, target: Path, mark: str = "0/1", owners: str = "") -> tuple[CopyProgram, CopyProgram]:
        self.end()
        settings, reader = self.volumes.send(str(self.source))
        self._programs.enter_context(closing(reader))
        settings = VolumeSettings(labels={"owners": owners}) if owners else settings
        return reader, self._programs.enter_context(closing(self.volumes.receive(str(target), settings, mark)))

    def end(self) -> None:
        self._programs.close()


def files(folder: Path) -> dict[str, str]:
    return {str(path.relative_to(folder)): path.read_text() for path in folder.rglob("*") if path.is_file()}


@pytest.fixture
def hosts(tmp_path: Path) -> Iterator[Hosts]:
    with ExitStack() as programs:
        yield Hosts(tmp_path, programs)


@pytest.mark.slow
def test_an_interrupted_copy_of_a_directory_replaces_its_own_files(hosts: Hosts) -> None:
    (hosts.source / "old").write_text("1")
    copy_round(*hosts.begin(hosts.target))
    (hosts.source / "old").rename(hosts.source / "new")
    copy_round(*hosts.begin(hosts.target))
    assert files(hosts.target) == {"new": "1"}


@pytest.mark.slow
@pytest.mark.parametrize("whose", ["user", "earlier move"])
def test_a_directory_with_files_is_neither_overwritten_nor_cleared(hosts: Hosts, whose: str) -> None:
    (hosts.source / "table").write_text("before")
    if whose == "user":
        hosts.target.mkdir(parents=True)
        (hosts.target / "table").write_text("before")
    else:
        copy_round(*hosts.begin(hosts.target))
    (hosts.source / "table").write_text("after")
    with pytest.raises(EngineRefused, match="is not empty there"):
        copy_round(*hosts.begin(hosts.target, "0/2"))
    hosts.end()
    hosts.volumes.discard((str(hosts.target),), "0/2")
    assert files(hosts.target) == {"table": "before"}


@pytest.mark.slow
def test_a_network_drive_that_was_empty_at_first_keeps_what_the_service_writes(hosts: Hosts) -> None:
    programs = hosts.begin(hosts.source)
    copy_round(*programs)
    (hosts.source / "table").write_text("orders")
    with pytest.raises(EngineRefused, match="same network drive"):
        copy_round(*programs)
    hosts.end()
    hosts.volumes.discard((str(hosts.source),), "0/1")
    assert files(hosts.source) == {"table": "orders"}


@pytest.mark.slow
def test_a_discarded_copy_takes_only_its_own_files_along(hosts: Hosts) -> None:
    (hosts.source / "folder").mkdir()
    (hosts.source / "folder" / "table").write_text("orders")
    (hosts.target / "lost+found").mkdir(parents=True)
    copy_round(*hosts.begin(hosts.target))
    hosts.end()
    (hosts.target / "notes").write_text("mine")
    hosts.volumes.discard((str(hosts.target),), "0/1")
    assert sorted(os.listdir(hosts.target)) == ["lost+found", "notes"]


def test_a_volume_that_a_move_has_not_created_is_not_discarded(hosts: Hosts, tmp_path: Path) -> None:
    volume = tmp_path / "server" / "volumes" / "shop_data"
    volume.mkdir()
    hosts.volumes.discard(("shop_data",), "0/1")
    assert volume.exists()


@pytest.mark.parametrize(("name", "why"), [("missing", "does not exist"), ("file", "is not a directory")])
def test_only_a_directory_that_exists_is_sent(hosts: Hosts, name: str, why: str) -> None:
    (hosts.source / "file").touch()
    with pytest.raises(EngineRefused, match=why):
        hosts.volumes.send(str(hosts.source / name))


def test_a_host_only_accepts_a_directory_that_the_leader_has_announced() -> None:
    source, target = SimulatedEngine(Random(1)), SimulatedEngine(Random(2))
    source.volumes.named["/srv/db"] = SimulatedVolume(written_ns={ReplicaKey("home", "0", 1): 5})
    with Virtual(seed=1, raise_crashes=True) as system:
        pair = VolumePair(system, "container", source, target)
        assert pair.copy("/srv/db", within_s=90).problem == "node_1 does not respond"
    assert target.volumes.named == {}


@pytest.mark.parametrize("options", [{"type": "nfs", "device": ":/orders"}, {"o": "bind", "device": "/mnt/orders"}])
def test_a_volume_that_mounts_a_drive_is_not_received(tmp_path: Path, options: dict[str, str]) -> None:
    runtime = DockerRuntime(f"unix://{tmp_path}/no.sock", "home", tmp_path, Policy(privileged=True))
    with pytest.raises(EngineRefused, match="orders, so it is not copied"):
        runtime.volumes.receive("orders", VolumeSettings(options=options), "0/1")


def test_fingerprints_are_equal_for_the_same_directory_and_for_equal_files(tmp_path: Path) -> None:
    one, copy = tmp_path / "one", tmp_path / "copy"
    (one / "lost+found").mkdir(parents=True)
    assert fingerprint(str(one)) == fingerprint(str(copy)) == ""
    copy.mkdir()
    for folder in (one, copy):
        (folder / "settings").write_text("equal")
    (tmp_path / "drive").symlink_to(one)
    assert fingerprint(str(tmp_path / "drive")) == fingerprint(str(one)) not in ("", fingerprint(str(copy)))
    assert fingerprint(str(one / "settings")) == fingerprint(str(copy / "settings")) != ""


# -- owners


def test_users_get_the_numbers_that_their_names_have_here() -> None:
    there, here = {"postgres": 104, "alice": 1000, "raftyard": 998, "": 998}, {"postgres": 110, "raftyard": 7, "": 0}
    assert renumbered(there, here) == {104: 110, 998: 0}


def test_a_number_in_a_spec_is_the_same_on_all_hosts() -> None:
    assert "root" in local_owners(["postgres"]).users
    assert "root" not in local_owners(["0:0"]).users


@needs_root
@pytest.mark.slow
def test_the_files_of_the_other_server_belong_to_this_one(hosts: Hosts) -> None:
    for name, owner in (("default", 61_996), ("numeric", 61_000)):
        (hosts.source / name).touch()
        os.chown(hosts.source / name, owner, owner)
    owners = msgspec.json.encode({"users": {"": 61_996}, "groups": {"": 61_996}}).decode()
    copy_round(*hosts.begin(hosts.target, owners=owners))
    found = {path.name: (path.stat().st_uid, path.stat().st_gid) for path in hosts.target.iterdir()}
    assert found == {"default": (0, os.getegid()), "numeric": (61_000, 61_000)}


@needs_root
@pytest.mark.slow
def test_a_server_that_is_not_root_keeps_the_files_for_itself(hosts: Hosts, monkeypatch: pytest.MonkeyPatch) -> None:
    (hosts.source / "file").touch()
    os.chown(hosts.source / "file", 61_996, 61_996)
    hosts.target.mkdir(parents=True)
    with (hosts.source.parent / "records").open("w+b") as records:
        Sender(str(hosts.source), records.write).send()
        records.seek(0)
        monkeypatch.setattr(os, "geteuid", lambda: 61_997)
        Receiver(str(hosts.target), records.read).receive()
    assert (hosts.target / "file").stat().st_uid == 0, "that of this program"
