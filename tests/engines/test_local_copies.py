"""A backup with a pause is made from a local copy, and is the same as one of the volume itself."""

import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest
from restic_case import RESTIC, restic
from restic_volume import ACL, Volume, describe_tree
from waiting import until

from raftyard.actors.runtimes.interface import BackupControl, EngineRefused
from raftyard.actors.runtimes.processes.volume_backups import VolumeBackups
from raftyard.actors.runtimes.restic import commands
from raftyard.actors.runtimes.restic.local_copy import LocalCopy
from raftyard.actors.state.specs.backups import Keep

pytestmark = [pytest.mark.engines, pytest.mark.skipif(RESTIC is None, reason="apt-get install restic")]


def watch_uploads(volume: Volume) -> None:
    """Record the summary of each upload, and how much data the directory that it reads really has."""
    summary = '$real "$@" >"$HERE/said"; code=$?; cat "$HERE/said"; grep ^Files "$HERE/said" >"$HERE/files"'
    volume.instead("backup*", f'du -sk "$DATA" >"$HERE/size"; {summary}; exit $code')


def count_read_files(volume: Volume) -> int:
    new, changed, _ = map(int, re.findall(r"\d+", (volume.folder / "files").read_text()))
    return new + changed


def write_before_the_pause(monkeypatch: pytest.MonkeyPatch, write) -> None:
    """Change the volume after the early rounds."""
    prepare = LocalCopy.prepare
    monkeypatch.setattr(LocalCopy, "prepare", lambda copy: (prepare(copy), write()))


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[Path]:
    """Its 300 MiB leave 44 MiB for a copy."""
    disk = tmp_path / "disk"
    disk.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=300m", "tmpfs", disk], check=True)
    yield disk
    subprocess.run(["umount", disk], check=True)


def test_restic_never_runs_during_the_pause(volume: Volume, sleeper) -> None:
    state = f"$(cut -d ' ' -f 3 /proc/{volume.groups[0]}/stat)"
    volume.instead("*", f'echo {state} >>"$HERE/states"')
    control = BackupControl()

    _, made = volume.run("backup", pause=True, control=control)

    assert "T" not in (volume.folder / "states").read_text()
    assert (control.pauses.begun, control.pauses.ended, made.no_copy_reason) == (1, 1, "")
    assert len(restic(volume.to, "list", "snapshots", "-q").split()) == 2
    assert not [*volume.folder.glob("backup-job-*")]


def test_the_backup_has_the_volume_as_it_was_during_the_pause(volume: Volume, monkeypatch: pytest.MonkeyPatch) -> None:
    data, table = volume.data, volume.data / "base/table"
    table.parent.mkdir()
    table.write_bytes(os.urandom(3 << 20))
    for name in ("resting", "changed", "deleted", "empty"):
        (data / name).write_text("" if name == "empty" else name)
    (data / os.fsdecode(b"\xff\n*")).write_text("not UTF-8")
    os.link(data / "resting", data / "link")
    (data / "symbolic").symlink_to("/etc/passwd")
    os.mkfifo(data / "pipe")
    for path in (data, data / "resting", table):
        os.chown(path, 999, 998)
        os.setxattr(path, "system.posix_acl_access", ACL)
        os.setxattr(path, "user.purpose", b"orders")
    os.setxattr(data, "system.posix_acl_default", ACL)
    volume.settle()
    history = volume.run("backup")[-1].history
    with table.open("ab") as file:
        file.write(b"a row")

    def write() -> None:
        with table.open("r+b") as file:
            file.write(b"an update")
        (data / "changed").write_text("CHANGED")
        (data / "deleted").rename(data / "base/renamed")

    write_before_the_pause(monkeypatch, write)
    made = volume.run("backup", pause=True)[-1]

    assert (made.history, made.no_copy_reason) == (history, "")
    assert volume.read_backup(made.id) == describe_tree(data)


def test_unchanged_files_are_neither_copied_nor_read(volume: Volume) -> None:
    (volume.data / "archive").write_bytes(os.urandom(2 << 20))
    os.link(volume.data / "archive", volume.data / "link")
    volume.settle()
    volume.run("backup", pause=True)
    watch_uploads(volume)
    for text in ("second", "third"):
        (volume.data / "orders").write_text(text)
        made = volume.run("backup", pause=True)[-1]
        assert count_read_files(volume) == 1
        assert int((volume.folder / "size").read_text().split()[0]) < 100
    assert volume.read_backup(made.id) == describe_tree(volume.data)

    volume.run("restore", is_first=False, snapshot=made.id, pause=True)
    assert count_read_files(volume) == 0, "the backup of the replaced data keeps the services waiting"


@pytest.mark.parametrize("may_copy", [True, False])
def test_a_change_that_keeps_the_size_and_all_times_is_backed_up(volume: Volume, may_copy: bool) -> None:
    files = [volume.data / name / "version" for name in ("blue", "gray")]

    def write_within_one_tick() -> bool:
        for file in files:
            shutil.rmtree(file.parent, ignore_errors=True)
            file.parent.mkdir()
        for file in files:
            # Python's own `open` asks for the file's times, after which Linux 6.13 makes them unique.
            descriptor = os.open(file, os.O_CREAT | os.O_WRONLY)
            os.write(descriptor, file.parent.name.encode())
            os.close(descriptor)
        return len({(file.stat().st_mtime_ns, file.stat().st_ctime_ns) for file in files}) == 1

    until(write_within_one_tick)
    volume.settle()
    volume.run("backup", pause=True)
    for old, new in (("blue", "old"), ("gray", "blue")):
        (volume.data / old).rename(volume.data / new)
    if not may_copy:
        volume.forbid_copies()

    made = volume.run("backup", pause=True)[-1]

    assert volume.read_backup(made.id) == describe_tree(volume.data)


def test_a_placeholder_that_restic_has_read_never_becomes_a_backup(volume: Volume) -> None:
    volume.settle()
    before = volume.run("backup", pause=True)
    volume.instead("backup*copied*", 'exec $real "$@" --force')

    *others, made = volume.run("backup", pause=True)

    assert (tuple(others), bool(made.no_copy_reason)) == (before, True)
    assert volume.read_backup(made.id) == describe_tree(volume.data)


def test_a_release_ends_a_copy_that_takes_too_long(volume: Volume, sleeper, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(commands, "PAUSED_FOR_RELEASE", commands.PAUSED._replace(ends_itself_s=0.001))
    with pytest.raises(EngineRefused, match="^it would have paused its services for more than 5 s; .*required"):
        volume.run("backup", pause=True, release=7)
    assert (sleeper() != "T", len(volume.run("list"))) == (True, 1)


@pytest.mark.release("long-engine-tests")
@pytest.mark.parametrize("grows_meanwhile", [False, True])
def test_without_room_the_volume_itself_is_uploaded(volume: Volume, disk: Path, monkeypatch, grows_meanwhile) -> None:
    def write() -> None:
        (volume.data / "table").write_bytes(b"row " * (20 << 20))

    write_before_the_pause(monkeypatch, write) if grows_meanwhile else write()
    volume.private = disk

    _, made = volume.run("backup", pause=True)

    assert re.fullmatch(r"it needs \d+ MiB of free disk space, and there are [23]\d\d MiB", made.no_copy_reason)
    assert volume.read_backup(made.id) == describe_tree(volume.data)
    assert [path.name for path in disk.iterdir()] == ["backup_trees"]


def test_a_volume_without_a_database_is_never_paused_for_its_upload(volume: Volume) -> None:
    with_copy, without_copy = BackupControl(), BackupControl()
    first = volume.run("backup", may_pause=True, control=with_copy)[-1]
    volume.forbid_copies()
    second = volume.run("backup", may_pause=True, control=without_copy)[-1]

    assert (with_copy.pauses.begun, first.is_unpaused) == (1, False)
    assert (without_copy.pauses.begun, second.is_unpaused, "not permitted" in second.no_copy_reason) == (0, True, True)


@pytest.mark.parametrize("is_quick", [True, False])
def test_a_release_without_a_copy_pauses_if_that_is_quick_and_never_fails_for_it(volume: Volume, is_quick) -> None:
    volume.forbid_copies()
    if not is_quick:
        volume.instead("backup*release=7*", 'case "$*" in *unpaused*) ;; *) exit 124 ;; esac')
    control = BackupControl()

    _, made = volume.run("backup", may_pause=True, release=7, control=control)

    assert (control.pauses.begun, made.release, made.is_unpaused) == (1, 7, not is_quick)


@pytest.mark.parametrize("variable", ["TMPDIR", "RESTIC_CACHE_DIR"])
def test_a_full_local_disk_deletes_no_backup(volume: Volume, disk: Path, variable: str) -> None:
    for _ in range(2):
        before = volume.run("backup")
    subprocess.run(["mount", "-o", "remount,size=4k", disk], check=True)
    (disk / "full").write_text("x")
    (volume.data / "orders").write_text("newer")
    volume.instead("*", f"export {variable}={disk}")

    is_reported = pytest.raises(EngineRefused, match="^the disk of node_1 is full: ")
    with is_reported if variable == "TMPDIR" else suppress(EngineRefused):  # restic may do without its cache.
        volume.run("backup", keep=Keep(daily=1))

    assert {*before} <= {*volume.run("list")}


def test_the_copy_is_private_and_a_new_start_deletes_it(volume: Volume) -> None:
    volume.instead("backup*copied*", 'cp -a "$PRIVATE" "$HERE/crashed"')
    volume.run("backup", pause=True)
    left = shutil.move(volume.folder / "crashed", volume.folder / "backup-job-crashed")
    assert ((left / "copy/orders").read_text(), left.stat().st_mode & 0o077) == ("present", 0)
    VolumeBackups(volume.folder / "paused")
    assert not left.exists()
