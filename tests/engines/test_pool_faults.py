"""Pools on a small disk, which fills up or loses its power."""

import os
import shutil
import subprocess
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from engine_case import HOME, engine_socket
from pool_case import DESCRIBE, FILL, POOL, VOLUME, PoolHost, shell
from power_cuts import IS_POSSIBLE, is_attached, lose_unsynced_data
from restic_case import repository_in, task
from waiting import until

from benchmarks._hosts import Namespaces, wait_for_engine
from raftyard.actors.runtimes.containers.copies import container
from raftyard.actors.runtimes.interface import EngineRefused

pytestmark = [
    pytest.mark.engines,
    pytest.mark.release("disks"),
    pytest.mark.skipif(not IS_POSSIBLE, reason="needs root"),
]
HALT = """
import os, sys, threading
def count_step(event, arguments):
    is_sync = event == "open" and arguments[1] is None
    if (is_sync or event in ("os.rename", "os.rmdir", "subprocess.Popen")) and os.path.exists("/data/steps"):
        if left := os.path.getsize("/data/steps"):
            return os.truncate("/data/steps", left - 1)
        os.mkdir("/data/halted")
        threading.Event().wait()
sys.addaudithook(count_step)
"""
"""Lets the program of pools halt after as many steps as a file has bytes."""


class SmallHost(PoolHost):
    """Has an engine of its own, whose data is on a disk of this size."""

    def __init__(self, folder: Path, size: str) -> None:
        super().__init__(f"unix://{folder}/run/socket", HOME, folder)
        self._image, self._disk, self._run = folder / "image", folder / "disk", folder / "run"
        self._disk.mkdir()
        subprocess.run(["mke2fs", "-q", "-m0", "-t", "ext4", self._image, size], check=True)
        self.power_on()

    def power_on(self) -> None:
        shutil.rmtree(self._run, ignore_errors=True)
        self._run.mkdir()
        self._machine = Namespaces()
        self.root = f"/proc/{self._machine.pid}/root"
        self.disk = Path(f"{self.root}{self._disk}")
        boot = f"""
            mount -o loop,commit=300,noinit_itable {self._image} {self._disk}
            exec dockerd --host {self.url} --data-root {self._disk} --exec-root {self._run} --pidfile {self._run}/pid \
                --bridge none --iptables=false --exec-opt native.cgroupdriver=cgroupfs \
                --cgroup-parent /{Path(os.environ["RAFTYARD_ENGINES"]).name} >{self._run}/log 2>&1
        """
        self._engine = subprocess.Popen(self._machine.inside("sh", "-ec", boot))
        wait_for_engine(self._engine, self._run / "socket", self._run / "log")
        self.restart_server()

    def power_off(self) -> None:
        lose_unsynced_data(self.disk, self._image)
        self._machine.end()
        self._engine.wait()
        until(lambda: not is_attached(self._image))

    def cut_power_during(self, action: Callable[[], None], steps: int, *, syncs: bool) -> bool:
        """Return whether the action has ended within so many steps. The power is cut in any case."""
        left, halted = self.folder / "pools/steps", self.folder / "pools/halted"
        shell(self.disk, "sync -f .")
        left.write_bytes(bytes(steps))
        with ThreadPoolExecutor() as threads:
            result = threads.submit(action)
            until(lambda: result.done() or halted.exists())
            has_ended = result.done()
            if syncs:
                shell(self.disk, "sync -f raftyard-pools/*/*/mount .")
            self.power_off()
        left.unlink()
        result.result() if has_ended else halted.rmdir()
        self.power_on()
        return has_ended

    def trim(self, folder: Path) -> str:
        """Return the errors of fstrim. It resolves its path, so it has to run inside the machine."""
        command = self._machine.inside("fstrim", str(folder).removeprefix(self.root))
        return subprocess.run(command, stderr=subprocess.PIPE, text=True, check=False).stderr

    def free_mib(self) -> int:
        return shutil.disk_usage(self.disk).free >> 20

    def file(self) -> Path:
        return self.disk / "raftyard-pools" / HOME / POOL / "pool.img"


@pytest.fixture
def host(monkeypatch: pytest.MonkeyPatch, request: pytest.FixtureRequest) -> Iterator[SmallHost]:
    engine_socket("docker")
    monkeypatch.setattr(container, "_START", HALT + container._START)
    with TemporaryDirectory() as folder:
        host = SmallHost(Path(folder), getattr(request, "param", "2G"))
        yield host
        host.power_off()


@pytest.mark.parametrize("syncs", [False, True], ids=["nothing-written", "everything-written"])
def test_conversions_survive_a_power_cut_at_each_step(host: SmallHost, syncs: bool) -> None:
    host.docker("volume", "create", "--label", "a=b", VOLUME)
    shell(host.data(), FILL)
    host.pools.activate(POOL, 1, "")
    moves = {
        (VOLUME,): lambda: host.pools.move_in(POOL, VOLUME, may_be_new=False),
        (): lambda: host.pools.move_out(POOL, VOLUME),
    }
    ended = set()
    for steps in count():
        for volumes, move in moves.items():
            if volumes not in ended:
                print("step", steps, "towards", volumes)
                before = shell(host.data(), f"echo {steps} >>same; sync -f .; {DESCRIBE}")
                if host.cut_power_during(move, steps, syncs=syncs):
                    ended.add(volumes)
                assert host.pools.open(POOL).volumes == volumes or volumes not in ended
                assert (shell(host.data(), DESCRIBE), host.inspect()["Labels"]["a"]) == (before, "b")
            before = shell(host.data(), f"echo since >>same; {DESCRIBE}")
            move()
            assert (shell(host.data(), DESCRIBE), host.pools.open(POOL).volumes) == (before, volumes)
        if len(ended) == len(moves):
            break
    assert steps > 10


def test_a_takeover_survives_a_power_cut_at_each_step(host: SmallHost) -> None:
    before = shell(host.become_source(), FILL + DESCRIBE)
    host.pools.take_snapshot(POOL, "1-1")
    stream = host.read_stream("1-1")

    def take_over() -> None:
        if not host.pools.open(POOL).snapshots:
            host.write_stream("1-1", stream)
        if host.pools.open(POOL).epoch is None:
            host.pools.activate(POOL, 2, "1-1")

    for steps in count():
        print("step", steps)
        host.runtime.volumes.remove(VOLUME)
        host.pools.deactivate(POOL, ".replaced", "")
        host.pools.delete_snapshots(POOL, ("1-1",))
        has_ended = host.cut_power_during(take_over, steps, syncs=False)
        if not has_ended:
            take_over()
        assert (host.pools.open(POOL).epoch, shell(host.data(), DESCRIBE)) == (2, before)
        if has_ended:
            break


@pytest.mark.parametrize("host", ["20G"], indirect=True)
def test_a_pool_grows_ahead_of_a_fast_writer(host: SmallHost) -> None:
    shell(host.become_source(), "dd if=/dev/zero of=file bs=1M count=6000 conv=fsync")


@pytest.mark.parametrize("host", ["20G"], indirect=True)
def test_a_pool_gives_freed_space_back_and_keeps_its_data(host: SmallHost) -> None:
    data = host.become_source()
    before_mib = host.free_mib()
    shell(data, "dd if=/dev/zero of=large bs=1M count=1100 conv=fsync")
    shell(data, FILL)  # Its files lie behind the large one, so btrfs has to move them.
    assert host.free_mib() < before_mib - 1500
    shell(data, "rm large && sync -f .")
    described = shell(data, DESCRIBE)
    host.pools.take_snapshot(POOL, "1-1")

    until(lambda: host.free_mib() > before_mib - 600, 200)

    host.power_off()
    host.power_on()
    assert host.pools.open(POOL).snapshots == ("1-1",) and shell(host.data(), DESCRIBE) == described
    shell(host.data(), "dd if=/dev/zero of=large bs=1M count=2000 conv=fsync")


def test_a_full_disk_costs_snapshots_but_no_writes(host: SmallHost) -> None:
    data = host.become_source()
    assert "not supported" in host.trim(data)
    assert host.file().stat().st_blocks * 512 >= host.file().stat().st_size
    write = "dd if=/dev/zero of=file bs=1M count=1100 conv=notrunc oflag=dsync"
    shell(data, write)
    host.pools.take_snapshot(POOL, "1-1")
    shell(data, write)
    assert host.pools.open(POOL).snapshots == () and host.free_mib() > 90

    with pytest.raises(EngineRefused, match="too full: free at least"):
        host.pools.reserve(POOL, 3000)
    with pytest.raises(EngineRefused, match="too full: free at least"):
        host.pools.prepare_conversion(POOL, (), (VOLUME,))
    with pytest.raises(EngineRefused, match="No space left"):
        host.pools.move_out(POOL, VOLUME)
    assert host.data() == data and (data / "file").stat().st_size == 1100 << 20 and host.free_mib() > 90

    shell(data, "! dd if=/dev/zero of=rest bs=1M oflag=dsync")
    assert "is full" in host.pools.open(POOL).shortage
    host.pools.take_snapshot(POOL, "1-2")
    shell(data, "rm rest file")
    host.pools.delete_snapshots(POOL, ("1-2",))
    until(lambda: not host.pools.open(POOL).shortage, 120)


def test_a_deleted_file_makes_room_in_a_full_pool_although_a_snapshot_has_it(host: SmallHost) -> None:
    def is_snapshot_gone() -> bool:
        shell(data, f"{append} count=8 || true")  # btrfs releases some space late.
        return not host.pools.open(POOL).snapshots

    append = "dd if=/dev/zero of=rest bs=1M oflag=dsync,append conv=notrunc"
    data = host.become_source()
    shell(data, "dd if=/dev/zero of=file bs=1M count=200 conv=fsync")
    shell(data, f"! {append}")
    host.pools.take_snapshot(POOL, "1-1")
    shell(data, "rm file; sync -f .")

    until(is_snapshot_gone, 150)

    until(lambda: shutil.disk_usage(data).free > 100 << 20, 60)
    shell(data, "dd if=/dev/zero of=file bs=1M count=100 conv=fsync")


def test_snapshots_cannot_take_the_room_that_a_deletion_has_made_in_a_full_pool(host: SmallHost) -> None:
    """In some runs, btrfs also releases so much space for metadata that the shortage ends in between."""

    def free_mib() -> int:
        return shutil.disk_usage(data).free >> 20

    def is_full() -> bool:
        shell(data, "! dd if=/dev/zero of=rest bs=1M oflag=dsync,append conv=notrunc; sync -f .")
        return "is full" in host.pools.open(POOL).shortage and free_mib() < 8

    def is_snapshot_gone() -> bool:
        if free_mib() > 12:
            shell(data, f"dd if=/dev/zero of=file bs=1M count=4 seek={next(offsets)} conv=notrunc,fsync; sync -f .")
        with suppress(EngineRefused):
            host.read_stream("1-3", "1-2")  # Without transfers, the snapshots would go because they are unused.
        return not host.pools.open(POOL).snapshots

    offsets = count(0, 4)
    data = host.become_source()
    shell(data, "dd if=/dev/zero of=file bs=1M count=200 conv=fsync; dd if=/dev/zero of=old bs=1M count=72 conv=fsync")
    until(is_full)
    host.pools.take_snapshot(POOL, "1-1")
    shell(data, "rm old; sync -f .")
    host.pools.take_snapshot(POOL, "1-2")
    host.pools.take_snapshot(POOL, "1-3")
    host.pools.delete_snapshots(POOL, ("1-1",))
    until(lambda: free_mib() > 64)

    until(is_snapshot_gone, 120)

    until(lambda: free_mib() > 64)


def test_a_transfer_says_that_a_full_disk_has_cost_its_snapshot(host: SmallHost) -> None:
    data = host.become_source()
    host.pools.take_snapshot(POOL, "1-1")
    shell(data, "! dd if=/dev/zero of=file bs=1M oflag=dsync")
    until(lambda: not host.pools.open(POOL).snapshots)

    with pytest.raises(EngineRefused, match="too full to keep a snapshot"):
        host.read_stream("1-1")


def test_a_backup_that_is_larger_than_the_pool_is_restored(host: SmallHost) -> None:
    repository = repository_in(host.folder.parent)
    host.docker("volume", "create", VOLUME)
    before = shell(host.data(), "yes | head -c 500M >file; cksum *")
    *_, backup = host.runtime.volumes.back_up(task("backup", repository))
    host.runtime.volumes.remove(VOLUME)
    (host.become_source() / "newer").touch()
    assert host.file().stat().st_size < 500 << 20
    host.docker("volume", "prune", "--force")
    assert len(host.runtime.volumes.back_up(task("backup", repository))) == 3
    host.runtime.volumes.back_up(task("restore", repository, snapshot=backup.id))
    assert shell(host.data(), "cksum *") == before
