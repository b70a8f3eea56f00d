"""An engine copies a volume to another one, while a service uses it."""

from collections.abc import Iterator
from pathlib import Path
from random import Random

import pytest
from volume_pair import VolumePair, folders_in, pair_of

from raftyard.actors.messages import VolumeJob, VolumeSettings
from raftyard.actors.replicas.volumes.sender import CopyTarget, SendRound, VolumeSender
from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.interface import EngineRefused, ReplicaKey
from raftyard.actors.runtimes.processes.runtime import ProcessRuntime
from raftyard.actors.runtimes.simulated.copies import SimulatedWriter
from raftyard.actors.runtimes.simulated.runtime import SimulatedEngine
from raftyard.actors.runtimes.simulated.volumes import SimulatedVolume
from raftyard.actors.system import Probe, Virtual


@pytest.fixture
def folders(tmp_path: Path) -> tuple[Path, Path]:
    return folders_in(tmp_path)


@pytest.fixture
def pair(folders: tuple[Path, Path]) -> Iterator[VolumePair]:
    with pair_of(folders) as made:
        yield made


@pytest.mark.slow
def test_each_round_copies_what_has_changed(pair: VolumePair, folders: tuple[Path, Path]) -> None:
    source, target = (folder / "shop_data" for folder in folders)
    (source / "large").write_bytes(b"0123456789" * 500_000)
    (source / "gone").touch()
    first = pair.copy("shop_data")
    assert (first.problem, first.done_mib) == ("", 4)
    (source / "gone").unlink()
    (source / "new").write_text("new")
    second = pair.copy("shop_data", round=2)
    assert (second.problem, second.done_mib) == ("", 0)
    assert {path.name: path.read_bytes() for path in target.iterdir()} == {
        "large": b"0123456789" * 500_000,
        "new": b"new",
    }


@pytest.mark.slow
def test_a_volume_that_exists_already_is_not_overwritten(pair: VolumePair, folders: tuple[Path, Path]) -> None:
    data = folders[1] / "shop_data" / "data"
    data.parent.mkdir()
    data.touch()
    assert pair.copy("shop_data").problem == "node_1: it already has a volume shop_data"
    assert data.exists()


@pytest.mark.slow
def test_an_interrupted_copy_begins_again(pair: VolumePair, folders: tuple[Path, Path]) -> None:
    source, target = (folder / "shop_data" for folder in folders)
    (source / "old").touch()
    assert not pair.copy("shop_data").is_interrupted
    pair.want()  # Both ends of the copy have lost their state, as after a restart.
    assert pair.copy("shop_data", round=2).is_interrupted
    (source / "old").rename(source / "new")
    again = pair.copy("shop_data", round=3, first_round=3)
    assert (again.problem, again.is_interrupted) == ("", False)
    assert [path.name for path in target.iterdir()] == ["new"]


@pytest.mark.slow
def test_a_copy_whose_receiver_has_restarted_begins_again(pair: VolumePair, folders: tuple[Path, Path]) -> None:
    (folders[0] / "shop_data" / "data").touch()
    assert not pair.copy("shop_data").is_interrupted
    pair.end_receivers()
    assert pair.copy("shop_data", round=2).is_interrupted
    assert not pair.copy("shop_data", round=3, first_round=3).is_interrupted
    assert (folders[1] / "shop_data" / "data").exists()


@pytest.mark.slow
def test_a_volume_that_does_not_exist_cannot_be_copied(pair: VolumePair) -> None:
    assert pair.copy("shop_logs").problem == "there is no volume shop_logs"


@pytest.mark.parametrize("round", [1, 2], ids=["failed", "interrupted"])
def test_a_round_that_did_not_begin_is_not_complete_for_requests_that_waited_meanwhile(round: int) -> None:
    target = CopyTarget(cluster="0", node="node_1", engine="other", receiver="receiver", job=5, volume="shop_data")
    with Virtual(seed=1, raise_crashes=True) as system:
        engine = Probe(system, "engine")
        system.spawn(VolumeSender, "sender", "engine", SimulatedEngine(Random(1)), "shop_data", target)
        for _ in range(2):
            system.send("sender", SendRound(round=round))
        system.run(5.0)
    [status] = engine.received
    assert status.problem or status.is_interrupted


@pytest.mark.slow
def test_a_copy_that_replicas_use_is_never_overwritten(pair: VolumePair, folders: tuple[Path, Path]) -> None:
    source, target = (folder / "shop_data" for folder in folders)
    (source / "old").touch()
    assert not pair.copy("shop_data").problem
    (target / "new").touch()
    pair.use("shop_data")
    pair.want()  # The host with the old copy restarts, and does not know yet that the volume has moved.
    assert pair.copy("shop_data").problem == "node_1: a replica uses its copy already"
    assert (target / "new").exists()


@pytest.mark.parametrize("name", ["../../home", ".hidden"])
def test_other_hosts_cannot_write_outside_of_volumes(tmp_path: Path, name: str) -> None:
    with pytest.raises(EngineRefused, match="is not the name of a volume"):
        ProcessRuntime(tmp_path, "home").volumes.receive(name, VolumeSettings(), "0/1")


def test_other_hosts_cannot_write_to_directories_of_the_machine(tmp_path: Path) -> None:
    runtime = DockerRuntime(f"unix://{tmp_path}/no.sock", "home", tmp_path)
    settings = VolumeSettings(options={"type": "none", "o": "bind", "device": "/etc"})
    with pytest.raises(EngineRefused, match="/etc of the machine is not allowed"):
        runtime.volumes.receive("data", settings, "0/1")


def test_simulated_engines_copy_what_replicas_have_written() -> None:
    source, target = SimulatedEngine(Random(1)), SimulatedEngine(Random(2))
    source.volumes.named["shop_data"] = SimulatedVolume(written_ns={ReplicaKey("home", "0", 1): 5})
    with Virtual(seed=1, raise_crashes=True) as system:
        pair = VolumePair(system, "container", source, target)
        assert not pair.copy("shop_data").problem
        assert target.volumes.named == source.volumes.named
        assert not pair.copy("shop_data", runtime="container").problem, "a changed job has ended, too"
        source.volumes.named["shop_data"].written_ns[ReplicaKey("home", "0", 1)] = 6
        assert not pair.copy("shop_data", round=2).problem
        assert target.volumes.named == source.volumes.named


class SlowWriter(SimulatedWriter):
    """Needs more time to write a round than the other program needs to read the next one."""

    def __init__(self, volume: SimulatedVolume) -> None:
        super().__init__(volume)
        self._pauses = 100

    def frame(self, wait_s: float) -> tuple[bytes, bytes] | None:
        self._pauses -= 1
        return None if self._pauses >= 0 else super().frame(wait_s)


def test_a_round_that_begins_during_another_one_ends(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("raftyard.actors.runtimes.simulated.volume_store.SimulatedWriter", SlowWriter)
    source, target = SimulatedEngine(Random(1)), SimulatedEngine(Random(2))
    source.volumes.named["shop_data"] = SimulatedVolume(written_ns={ReplicaKey("home", "0", 1): 5})
    with Virtual(seed=1, raise_crashes=True) as system:
        pair = VolumePair(system, "container", source, target)
        pair.want(VolumeJob(id=5, kind="copy", volume="shop_data", round=1, to_node="node_1"))
        system.run(0.5)
        assert not pair.copy("shop_data", round=2, first_round=2).problem
        assert target.volumes.named == source.volumes.named
