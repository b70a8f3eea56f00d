"""What the probe of a real disk finds, and how files use the reserve. tests/engines/test_full_disk.py fills a disk."""

import errno
import os
from pathlib import Path
from types import SimpleNamespace

import pytest

from raftyard.actors.host import data_disk
from raftyard.actors.host.data_disk import DataDisk
from raftyard.actors.portable.machine import IS_LINUX
from raftyard.actors.storage import durable_files
from raftyard.actors.storage.disk_space import MIB, Disk
from raftyard.actors.storage.durable_files import replace_file
from raftyard.actors.storage.reserve import RESERVE, RESERVE_MIB, release_reserve

pytestmark = pytest.mark.skipif(not IS_LINUX, reason="only Linux has real replicas")


@pytest.mark.parametrize(
    ("number", "words"),
    [(errno.ENOSPC, "is full"), (errno.EROFS, "is read-only"), (errno.EIO, "takes no writes (Input/output error)")],
)
def test_a_failed_write_is_named(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, number: int, words: str) -> None:
    def refuse(_: int) -> None:
        raise OSError(number, os.strerror(number))

    monkeypatch.setattr(data_disk, "sync_file", refuse)

    assert DataDisk(tmp_path).find_fault() == f"the disk of {tmp_path} {words}"


def test_the_disk_of_the_engine_counts_too(tmp_path: Path) -> None:
    engine = Disk(path="/var/lib/docker", device=0, free_mib=3, total_mib=10_000)

    assert DataDisk(tmp_path, lambda: (engine,)).find_fault() == "the disk of /var/lib/docker is full"


def test_a_disk_without_inodes_is_named(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    blocks = {"f_frsize": MIB, "f_blocks": 100, "f_bfree": 50, "f_bavail": 50}
    monkeypatch.setattr(os, "statvfs", lambda _: SimpleNamespace(**blocks, f_files=100, f_favail=0))

    assert "has no free inodes" in DataDisk(tmp_path).find_fault()
    assert not (tmp_path / RESERVE).exists(), "this disk has no room for it"


def test_a_write_takes_little_of_the_reserve_and_the_probe_restores_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def sync_unless_full(_: int) -> None:
        if reserve.stat().st_size == RESERVE_MIB * MIB:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    reserve, file = tmp_path / RESERVE, tmp_path / ".domains" / "routes"
    file.parent.mkdir()
    assert DataDisk(tmp_path).find_fault() == ""
    monkeypatch.setattr(durable_files, "sync_file", sync_unless_full)

    replace_file(file, b"new")

    assert file.read_bytes() == b"new" and 0 < RESERVE_MIB * MIB - reserve.stat().st_size < MIB
    DataDisk(tmp_path).find_fault()
    assert reserve.stat().st_size == RESERVE_MIB * MIB


@pytest.mark.parametrize("link", [os.symlink, os.link])
def test_a_link_to_another_file_is_no_reserve(tmp_path: Path, link: object) -> None:
    (tmp_path / "precious").write_text("data")
    link(tmp_path / "precious", tmp_path / RESERVE)

    assert not release_reserve(tmp_path, 1)
    assert (tmp_path / "precious").read_text() == "data"
