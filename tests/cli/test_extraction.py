"""What a replica sends stays in its destination."""

import io
import os
import tarfile
from pathlib import Path

import pytest

from raftyard.cli.commands.cp import extract


def extracted(into: Path, *members: tuple[str, bytes, str]) -> list[str]:
    """The reasons for leaving out these (name, type, target of a link)."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        for name, kind, target in members:
            member = tarfile.TarInfo(name)
            member.type, member.linkname, member.mode, member.mtime = kind, target, 0o6777, 1_000
            member.size = 4 if member.isfile() else 0
            archive.addfile(member, io.BytesIO(b"data"))
    packed.seek(0)
    into.mkdir(exist_ok=True)
    with tarfile.open(fileobj=packed, mode="r|") as archive:
        return [reason for member in archive if (reason := extract(archive, member, into))]


def test_files_and_links_between_them_arrive_without_special_permissions(tmp_path: Path) -> None:
    members = [(".", tarfile.DIRTYPE, ""), ("a/file", tarfile.REGTYPE, ""), ("empty", tarfile.DIRTYPE, "")]
    members += [("a/soft", tarfile.SYMTYPE, "../a/file"), ("hard", tarfile.LNKTYPE, "a/file")]
    assert extracted(tmp_path, *members) == []
    assert [(tmp_path / name).read_text() for name in ("a/file", "a/soft", "hard")] == ["data"] * 3
    found = (tmp_path / "a/file").stat()
    assert (found.st_mode & 0o7777, found.st_mtime, (tmp_path / "empty").is_dir()) == (0o755, 1_000, True)


@pytest.mark.parametrize(
    ("kind", "target"), [(tarfile.SYMTYPE, "/etc"), (tarfile.SYMTYPE, "../other"), (tarfile.FIFOTYPE, "")]
)
def test_special_files_and_links_to_the_outside_are_left_out(tmp_path: Path, kind, target) -> None:
    [reason] = extracted(tmp_path, ("odd", kind, target))
    assert "'odd'" in reason
    assert os.listdir(tmp_path) == []


@pytest.mark.parametrize("name", ["../file", "a/../../file", "link/file"])
def test_nothing_is_written_outside(tmp_path: Path, name: str) -> None:
    into = tmp_path / "into"
    into.mkdir()
    (into / "link").symlink_to(tmp_path)
    with pytest.raises(tarfile.TarError):
        extracted(into, (name, tarfile.REGTYPE, ""))
    assert os.listdir(tmp_path) == ["into"]
