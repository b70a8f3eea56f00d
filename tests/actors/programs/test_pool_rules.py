"""How large pools become, and which hosts can have them."""

from pathlib import Path

import pytest

from raftyard.actors.programs.pool.sizes import Disk, Room, find_room, plan_size, plan_smaller_size
from raftyard.actors.runtimes.containers.copies import requirements
from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.processes.runtime import ProcessRuntime
from raftyard.actors.state.specs.service import ServiceSpec

SERVICES = (("plain", ServiceSpec()), ("copied", ServiceSpec(copies=2)))


@pytest.mark.parametrize(
    ("size", "used", "assigned", "free", "planned"),
    [
        pytest.param(0, 0, 0, 90_000, 1536, id="new"),
        pytest.param(1536, 300, 0, 90_000, 1536, id="enough"),
        pytest.param(1536, 1024, 0, 90_000, 3584, id="twice-the-data"),
        pytest.param(1536, 1024, 0, 9000, 2560, id="only-the-necessary-on-a-filling-disk"),
        pytest.param(1536, 1024, 0, 1100, 1600, id="up-to-the-reserve"),
        pytest.param(1536, 1500, 0, 1000, 1536, id="never-the-reserve"),
        pytest.param(1536, 100, 1536, 90_000, 2560, id="room-for-metadata"),
    ],
)
def test_a_pool_grows_as_its_disk_allows(size: int, used: int, assigned: int, free: int, planned: int) -> None:
    assert plan_size(size, used, Disk(free, 100_000), assigned) == planned


@pytest.mark.parametrize(
    ("size", "taken", "assigned", "disk", "is_full"),
    [
        pytest.param(1824, 1500, 1680, Disk(100, 2000), False, id="room-in-the-chunks-of-data"),
        pytest.param(1824, 1600, 1680, Disk(100, 2000), True, id="metadata-may-take-the-rest"),
        pytest.param(1824, 1600, 1824, Disk(100, 2000), False, id="data-has-taken-the-rest"),
        pytest.param(1824, 1600, 1680, Disk(400, 2000), False, id="can-still-grow"),
        pytest.param(40_000, 39_000, 39_000, Disk(1024, 100_000), False, id="small-chunks"),
        pytest.param(90_000, 89_000, 89_000, Disk(1024, 100_000), True, id="large-chunks"),
    ],
)
def test_a_pool_is_nearly_full_before_metadata_can_take_its_last_space(size, taken, assigned, disk, is_full) -> None:
    assert find_room(size, taken, disk, assigned).is_short(disk) == is_full


@pytest.mark.parametrize(
    ("earlier", "later", "has_halved"),
    [
        pytest.param((89_300, 89_700), (89_400, 89_700), False, id="few-writes"),
        pytest.param((89_300, 89_700), (89_510, 89_700), True, id="half-of-the-chunks-of-data"),
        pytest.param((89_700, 89_690), (89_710, 89_690), False, id="nothing-was-certain"),
        pytest.param((89_700, 89_690), (90_000, 90_000), True, id="metadata-took-the-rest"),
        pytest.param((89_980, 90_000), (89_995, 90_000), True, id="the-disk-has-less-than-a-step"),
    ],
)
def test_a_snapshot_in_a_full_pool_may_cost_half_of_the_room(earlier, later, has_halved) -> None:
    before, after = (find_room(90_000, taken, Disk(1054, 100_000), assigned) for taken, assigned in (earlier, later))
    assert after.has_halved_since(before) == has_halved


@pytest.mark.parametrize(("free", "has_grown"), [(0, False), (30, False), (48, True)])
def test_a_deletion_gives_a_full_pool_more_room_but_a_few_mib_do_not(free, has_grown) -> None:
    assert Room(free, free).has_grown_since(Room(2, 0)) == has_grown


@pytest.mark.parametrize(
    ("size", "peak", "assigned", "planned"),
    [
        pytest.param(3584, 1024, 1200, 3584, id="needed"),
        pytest.param(3584, 900, 1200, 3584, id="not-worthwhile"),
        pytest.param(3584, 0, 100, 2560, id="one-step"),
        pytest.param(2560, 0, 100, 1536, id="like-a-new-one"),
        pytest.param(3584, 0, 2048, 3072, id="assigned-chunks-stay"),
    ],
)
def test_a_pool_shrinks_in_steps_and_does_not_grow_back(size: int, peak: int, assigned: int, planned: int) -> None:
    for disk in (Disk(90_000, 100_000), Disk(0, 100_000)):
        assert plan_smaller_size(size, peak, disk, assigned, 0) == planned
        assert plan_size(planned, peak, disk, assigned) == planned


def test_empty_space_for_metadata_is_neither_doubled_nor_counted_as_free() -> None:
    disk = Disk(90_000, 100_000)
    assert plan_size(3520, 1480, disk, empty_metadata_mib=256) == 3520
    assert plan_size(1536, 320, disk, empty_metadata_mib=256) == 2112


def test_copies_are_refused_with_the_reason(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    runtime = DockerRuntime(f"unix://{tmp_path}/socket", "home", tmp_path)
    monkeypatch.setattr(requirements, "OLDEST_LINUX", "1")
    monkeypatch.setattr(requirements, "_has_module", lambda *_: True)
    for owner, name, value, reason in [
        (requirements, "PATH", str(tmp_path), "apt install btrfs-progs"),
        (requirements, "_has_module", lambda *_: False, "module btrfs"),
        (requirements, "OLDEST_LINUX", "99", "Linux 99"),
        (runtime._api, "publishes_at", "127.0.0.1", "rootless"),
        (runtime._api, "is_podman", True, "Podman"),
        (runtime._api, "is_remote", True, "remote engine"),
    ]:
        monkeypatch.setattr(owner, name, value)
        [(service, text)] = runtime.refusals(SERVICES)
        assert service == "copied" and reason in text
    assert "cluster 0" in dict(runtime.refusals(SERVICES, "test"))["copied"]
    assert "containers" in dict(ProcessRuntime(tmp_path, "home").refusals(SERVICES))["copied"]


def test_notes_need_neither_an_engine_nor_the_real_pools(tmp_path: Path) -> None:
    pools = DockerRuntime(f"unix://{tmp_path}/socket", "home", tmp_path).pools
    assert pools.read_notes() == {} and pools.volumes_if_any() is None
    pools.write_note("my.shop", b"text")
    assert (tmp_path / "pools/my.shop.note").read_bytes() == b"text"
    assert pools.read_notes() == {"my.shop": b"text"} and pools._pools is None
