"""Which disks are reported as nearly full, and with what."""

from pathlib import Path

import pytest

from raftyard.actors.problems.engines import engine_problems
from raftyard.actors.replicas.engine.answers import engine_health
from raftyard.actors.replicas.engine_messages import CallResult
from raftyard.actors.replicas.runtime_calls import RuntimeCalls
from raftyard.actors.replicas.volumes.storage import EngineStorage
from raftyard.actors.runtimes import full_disks as module
from raftyard.actors.runtimes.full_disks import full_disks
from raftyard.actors.runtimes.interface import FullDisk, NamedVolume
from raftyard.actors.storage.disk_space import Disk, disk_of, size_mib


def disk(free_mib, total_mib=100_000, path="/var/lib/docker", device=1):
    return Disk(path=path, device=device, free_mib=free_mib, total_mib=total_mib)


@pytest.mark.parametrize(
    ("free_mib", "total_mib", "is_full"),
    [(2_000, 100_000, True), (5_000, 100_000, False), (900, 10_000, True), (1_100, 10_000, False)],
)
def test_a_disk_is_nearly_full_below_a_tenth_and_three_gibibytes(free_mib, total_mib, is_full):
    assert disk(free_mib, total_mib).is_nearly_full == is_full


def test_what_uses_a_disk_is_only_determined_once_it_is_nearly_full(monkeypatch, tmp_path):
    def uses(_):
        raise AssertionError

    monkeypatch.setattr(module, "disk_of", lambda _: disk(50_000, device=2))
    assert full_disks(tmp_path, [disk(50_000)], uses) == ()


def test_a_shared_disk_is_reported_once_with_all_its_uses(monkeypatch, tmp_path):
    (tmp_path / "log.db").write_bytes(b"x" * (3 << 20))
    monkeypatch.setattr(module, "disk_of", lambda path: disk(100, path=str(path)))

    (found,) = full_disks(tmp_path, [disk(100)], lambda _: (("images", 40_000),))

    assert found.path == "/var/lib/docker"
    assert found.uses == (("images", 40_000), ("Raftyard's data", 3))


def test_a_full_disk_names_the_volumes_that_removed_services_have_left():
    answers = {
        "disks": (FullDisk(path="/", free_mib=900, total_mib=10_000),),
        "volumes.measured": (
            NamedVolume(name="shop_data", size_mib=900),
            NamedVolume(name="shop_db.1:anonymous", size_mib=700),
            NamedVolume(name="shop_web.1:anonymous", size_mib=800, users=("shop_web",)),
        ),
    }
    calls, now_ns = RuntimeCalls(), 0
    calls.add_worker("worker")
    storage = EngineStorage(calls, lambda: now_ns, lambda: None)
    for _ in range(2):
        storage.check_disks()
        for worker, call in calls.start():
            calls.finish(CallResult(ref=call.ref, worker=worker, value=answers[call.method]))
        now_ns += 30 * 10**9

    [problem] = engine_problems([engine_health("container", "0", "", storage.full_disks, (), (), None, {})])

    assert "have left shop_db.1:anonymous (700 MiB). " in problem["reason"]


def test_a_missing_directory_has_no_disk():
    assert disk_of(Path("/nosuch/directory")) is None
    assert size_mib("/nosuch/directory") == 0
