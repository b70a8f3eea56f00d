"""Pools on a real engine: conversions, rounds, takeovers, and the other features of volumes."""

import mmap
import subprocess
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from pathlib import Path

import pytest
from engine_case import HOME, engine_socket, output, seen, wanted
from pool_case import DESCRIBE, FILL, POOL, VOLUME, PoolHost, shell
from waiting import until

from raftyard.actors.runtimes.containers.client.api import EngineApi
from raftyard.actors.runtimes.containers.copies import container
from raftyard.actors.runtimes.containers.copies.leftovers import describe_left_pools
from raftyard.actors.runtimes.containers.copies.program import PoolProgram
from raftyard.actors.runtimes.containers.copies.requirements import find_obstacle
from raftyard.actors.runtimes.interface import EngineConflict, EngineRefused
from raftyard.actors.runtimes.leftovers import remove_unused
from raftyard.actors.runtimes.pools import PoolContents
from raftyard.actors.state.specs.containers import Mount, VolumeOwner

pytestmark = [pytest.mark.engines, pytest.mark.image_store]
NewHost = Callable[[str], PoolHost]


@pytest.fixture
def new_host(tmp_path: Path) -> Iterator[NewHost]:
    url = engine_socket("docker")
    if obstacle := find_obstacle(EngineApi(url)):
        pytest.skip(obstacle)
    with ExitStack() as hosts:

        def create(home: str) -> PoolHost:
            host = PoolHost(url, home, tmp_path)
            hosts.callback(host.clear)
            return host

        yield create


@pytest.fixture
def host(new_host: NewHost) -> PoolHost:
    return new_host(HOME)


def start(host: PoolHost, script: str, target: str = "/data", **settings: object) -> str:
    mount = Mount(type="volume", source="data", target=target, **settings)
    spec = {"kind": "container", "image": "busybox:1", "volumes": (mount,), "network_mode": "none"}
    return host.runtime.create(wanted(1, "sh", "-ec", script, **spec))


def run(host: PoolHost, script: str, **settings: object) -> list[str]:
    id = start(host, script, **settings)
    lines = output(host.runtime, id)
    assert seen(host.runtime, id).outdated_volumes == ()
    host.runtime.remove(id)
    return lines


def test_a_volume_enters_and_leaves_a_pool_unchanged_and_nothing_remains(host: PoolHost) -> None:
    host.docker("volume", "create", "--label", "a=b", VOLUME)
    before = shell(host.data(), FILL + DESCRIBE)
    assert host.pools.open(POOL) == PoolContents()
    host.docker("create", "--name", "stopped", "--volume", f"{VOLUME}:/data", "busybox:1")
    with pytest.raises(EngineRefused, match="`docker rm --force stopped`"):
        host.become_source()
    host.pools.activate(POOL, 1, "")
    with pytest.raises(EngineConflict, match="stopped still has"):
        host.pools.move_in(POOL, VOLUME, may_be_new=False)
    with pytest.raises(EngineRefused, match="does not exist"):
        host.pools.move_in(POOL, "shop_other", may_be_new=False)
    with pytest.raises(EngineRefused, match="not a volume name"):
        host.pools.move_in(POOL, "a/b", may_be_new=True)
    host.docker("rm", "--force", "stopped")

    data = host.become_source()
    assert data.parts[-6:] == (POOL, "mount", "live", "volumes", VOLUME, "data")
    assert shell(data, "cat ../../../epoch ../labels.json") == '1{"a": "b"}'
    assert (shell(data, DESCRIBE), host.pools.open(POOL).volumes) == (before, (VOLUME,))
    with pytest.raises(EngineRefused, match="has live data"):
        host.pools.release(POOL)

    for _ in range(2):
        host.pools.prepare_conversion(POOL, (), (VOLUME,))
        host.pools.move_out(POOL, VOLUME)
    host.pools.deactivate(POOL, ".replaced-1", "")
    host.pools.release(POOL)
    assert (shell(host.data(), DESCRIBE), host.inspect()["Labels"]) == (before, {"a": "b"})
    assert host.pools.read_notes() == {} and not data.parents[4].exists()
    assert host.container not in host.docker("ps", "--all")


def test_a_replica_that_starts_while_its_pool_is_released_leaves_no_container(host: PoolHost, monkeypatch) -> None:
    host.pools.reserve(POOL, 0)

    def release_meanwhile() -> str:
        monkeypatch.undo()
        host.pools.release(POOL)
        return ""

    # A start calls this after it has listed the pools, and before it asks one of them.
    monkeypatch.setattr(PoolProgram, "find_obstacle", lambda _: release_meanwhile())
    assert run(host, "echo started") == ["started"]
    assert host.pools.read_notes() == {}
    assert host.container not in host.docker("ps", "--all")


def test_only_changes_are_sent_after_takeovers_in_any_direction(new_host: NewHost) -> None:
    a, b, c = map(new_host, (HOME, "b", "c"))
    shell(a.become_source(), FILL)
    a.pools.take_snapshot(POOL, "1-1")
    for target in (b, c):
        target.write_stream("1-1", a.read_stream("1-1"))

    for epoch, (old, new, third) in enumerate([(a, b, c), (b, a, c), (a, c, b), (c, a, b)], 2):
        base, name, before = f"{epoch - 1}-1", f"{epoch}-1", shell(old.data(), DESCRIBE)
        old.pools.deactivate(POOL, ".replaced", base)
        assert old.volumes() == []
        new.pools.activate(POOL, epoch, base)
        assert shell(new.data(), DESCRIBE) == before
        assert new.inspect()["Labels"]["raftyard.home"] == new.home
        shell(new.data(), f"cp --reflink=always same clone{epoch}")
        new.pools.take_snapshot(POOL, name)
        stream = new.read_stream(name, base)
        assert len(stream) < 20_000
        new.pools.delete_snapshots(POOL, (base,))
        for target in (old, third):
            target.write_stream(name, stream)
            target.pools.delete_snapshots(POOL, (base,))
            assert target.pools.open(POOL).snapshots == (name,)


def test_a_snapshot_is_current_until_anything_is_written_even_without_a_sync(host: PoolHost) -> None:
    data, pools = host.become_source(), host.pools
    shell(data, "touch raw; chattr +C raw; seq 9999 | tee raw file > mapped")
    overwrite = "dd if=/dev/urandom bs=4096 count=1 conv=notrunc"
    scripts = [
        "echo >> file",
        f"{overwrite} of=raw oflag=direct",
        "chmod 600 file",
        "mv file other",
        "rm other",
    ]
    with (data / "mapped").open("r+b") as file, mmap.mmap(file.fileno(), 0) as memory:
        for number, script in enumerate([*scripts, None, None]):
            pools.take_snapshot(POOL, str(number))
            pools.delete_snapshots(POOL, (str(number - 1),))
            shell(data, "cksum *")
            assert pools.is_current(POOL, str(number)), script
            if script:
                shell(data, script)
            else:
                memory[0] = number
            assert not pools.is_current(POOL, str(number)), script
    host.write_stream("received", host.read_stream(str(number)))
    assert not pools.is_current(POOL, "received") and not pools.is_current(POOL, "missing")


def test_replaced_data_is_kept_until_it_is_removed(host: PoolHost) -> None:
    file = host.become_source() / "file"
    file.write_text("early")
    host.pools.take_snapshot(POOL, "1-1")
    file.write_text("later")
    for _ in range(2):
        host.pools.deactivate(POOL, ".replaced-1", "1-1")
        host.pools.keep_snapshot(POOL, "1-1", ".replaced-1")
    kept = {name: (host.data(name) / "file").read_text() for name in host.volumes()}
    assert kept == {"shop_data.replaced-1": "later", "shop_data.replaced-1-2": "early"}

    host.docker("volume", "create", VOLUME)
    with pytest.raises(EngineRefused, match="another volume shop_data"):
        host.pools.activate(POOL, 2, "1-1")
    host.pools.release(POOL)
    assert host.pools.open(POOL).snapshots == () and host.pools.read_notes() == {POOL: b"note"}
    settings, sender = host.runtime.volumes.send("shop_data.replaced-1")
    sender.close()
    assert not settings.options and "raftyard.pool" not in settings.labels
    for name in kept:
        data = host.data(name)
        host.runtime.volumes.remove(name)
        assert not data.parents[2].exists()


def test_a_pool_of_version_0_3_opens_with_its_live_kept_and_copied_data(host: PoolHost) -> None:
    folder = Path(container.PoolContainer(host.runtime._api, HOME, None).locate_folders()[0], POOL)
    folder.mkdir(parents=True)
    subprocess.run(["tar", "-xf", Path(__file__).with_name("pool-0.3.tar.gz"), "-C", folder], check=True)

    contents = host.pools.open(POOL)
    assert (contents.epoch, contents.volumes, contents.snapshots) == (2, (VOLUME,), ("1-1-1-1000",))
    host.pools.keep_snapshot(POOL, "1-1-1-1000", ".copy")
    files = {name: (host.data(name) / "file").read_text() for name in host.volumes()}
    assert files == {VOLUME: "live", "shop_data.replaced-1": "kept", "shop_data.copy": "copied"}


def test_an_unfinished_copy_never_counts(host: PoolHost) -> None:
    data = host.become_source()
    shell(data, FILL)
    host.pools.take_snapshot(POOL, "1-1")
    stream = host.read_stream("1-1")
    with closing(host.pools.receive(POOL, "1-2")) as receiver:
        receiver.write(stream)
    for damaged in (stream[:-10], stream[:5000], stream.replace(b"777", b"778")):
        with pytest.raises(EngineRefused):
            host.write_stream("1-2", damaged)
    until(lambda: not any((data.parents[3] / "work").iterdir()))
    assert host.pools.open(POOL).snapshots == ("1-1",)


def test_replicas_use_a_volume_in_a_pool_like_any_other(host: PoolHost) -> None:
    host.become_source()
    assert run(host, "stat -c %u:%g:%a /data", owner=VolumeOwner(uid=7, gid=8, mode=0o750)) == ["7:8:750"]
    assert run(host, "cat /etc/group", target="/etc") == ["root:x:0:"]
    host.docker("volume", "rm", VOLUME)
    assert [volume.size_mib for volume in host.runtime.volumes.measured() if volume.name == VOLUME] == [1]
    assert run(host, "cat /data/group") == ["root:x:0:"]

    host.docker("volume", "rm", VOLUME)
    host.docker("volume", "create", VOLUME)
    (host.data() / "other").touch()
    with pytest.raises(EngineRefused, match="`docker volume rm shop_data`"):
        start(host, "true")
    host.docker("volume", "rm", VOLUME)
    output(host.runtime, start(host, "true"))
    host.docker("create", "--name", "stopped", "--volume", f"{VOLUME}:/data", "busybox:1")
    host.pools.deactivate(POOL, ".replaced-1", "")
    assert host.inspect() and host.volumes() == ["shop_data.replaced-1"]
    host.docker("rm", "stopped")


def test_replicas_do_not_depend_on_the_container_of_pools(host: PoolHost, monkeypatch: pytest.MonkeyPatch) -> None:
    data = host.become_source()
    mount, replica = data.parents[3], start(host, "sleep 1000")
    with pytest.raises(EngineConflict):
        host.pools.deactivate(POOL, ".replaced-1", "")

    def container_after_restart() -> str:
        host.restart_server()
        assert host.pools.open(POOL).epoch == 1
        return host.docker("inspect", "--format", "{{.Id}}", host.container)

    first = container_after_restart()
    assert container_after_restart() == first
    monkeypatch.setattr(container, "_START", container._START + "  # Another version")
    assert container_after_restart() != first

    host.docker("stop", host.container)
    subprocess.run(["umount", mount], check=True)
    host.docker("start", host.container)
    until(data.exists)
    host.docker("exec", replica, "touch", "/data/file")
    assert (data / "file").exists()
    assert len(shell(mount.parent, "losetup --associated pool.img").splitlines()) == 1

    host.runtime.remove(replica)
    host.docker("rm", "--force", host.container)
    subprocess.run(["umount", mount], check=True)
    with pytest.raises(subprocess.CalledProcessError):
        host.docker("run", "--rm", "--network=none", "--volume", f"{VOLUME}:/data", "busybox:1", "true")
    assert run(host, "ls /data") == ["file"]


def test_pools_outlive_their_installation_and_the_next_one_takes_their_volumes(new_host: NewHost) -> None:
    old, new = new_host(HOME), new_host("next")
    data = old.become_source()
    before = shell(data, FILL + DESCRIBE)
    remove_unused(old.runtime._api, HOME, keep_volumes=False)
    assert f"stay in {data.parents[5]}," in describe_left_pools(old.runtime._api, HOME)
    assert str(old.folder) not in old.docker("inspect", old.container)
    assert new.become_source() != data and shell(new.data(), DESCRIBE) == before
