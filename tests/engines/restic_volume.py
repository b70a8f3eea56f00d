"""A directory that is backed up as the volume of a process, with the real restic."""

import os
import stat
import subprocess
import time
from pathlib import Path
from tempfile import mkdtemp

import pytest
from restic_case import RESTIC, repository_in, restic, task
from waiting import until

from raftyard.actors.runtimes.processes.volume_backups import VolumeBackups

ACL = bytes.fromhex("0200000001000700ffffffff02000700e803000004000500ffffffff10000700ffffffff20000500ffffffff")


def describe_tree(root: Path) -> dict[str, tuple]:
    """Everything that a backup has to preserve."""
    described = {}
    for path in (root, *root.rglob("*")):
        found = path.lstat()
        content = path.read_bytes() if stat.S_ISREG(found.st_mode) else path.is_symlink() and path.readlink()
        names = [] if path.is_symlink() else os.listxattr(path)
        extended = {name: os.getxattr(path, name) for name in names}
        attributes = found.st_mode, found.st_uid, found.st_gid, found.st_nlink, found.st_mtime_ns
        described[str(path.relative_to(root))] = content, extended, *attributes
    return described


class Volume:
    """A directory with one file, and a repository with an older backup."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.data, self.to = folder, folder / "data", repository_in(folder)
        self.data.mkdir()
        (self.data / "orders").write_text("present")
        self.groups: list[int] = []
        self.private = folder

    def run(self, kind: str, **settings):
        settings.setdefault("to", self.to)
        return VolumeBackups(self.private / "paused").run(task(kind, **settings), self.data, lambda: self.groups)

    def restore(self, **settings):
        return self.run("restore", is_first=False, snapshot=self.run("list")[0].id, **settings)

    def contents(self) -> dict[str, str]:
        return {file.name: file.read_text() for file in self.data.iterdir()}

    def instead(self, pattern: str, lines: str, program: str = "restic") -> None:
        """For calls with these arguments. `real` is the program itself."""
        real = RESTIC if program == "restic" else f"/usr/bin/{program}"
        script = f'#!/bin/sh\nreal={real} HERE={self.folder}\ncase "$*" in {pattern}) {lines};; esac\nexec $real "$@"'
        (self.folder / "bin" / program).write_text(script)
        (self.folder / "bin" / program).chmod(0o755)

    def forbid_copies(self) -> None:
        self.instead("*", "echo unshare: Operation not permitted >&2; exit 1", "unshare")

    def settle(self) -> None:
        """Wait until the files are old enough for a local copy to rely on their times."""
        newest_s = max(file.lstat().st_ctime for file in self.data.rglob("*"))
        until(lambda: time.time() > newest_s + 1)

    def read_backup(self, id: str) -> dict[str, tuple]:
        """Describe what a plain `restic restore` finds at the volume's path."""
        target = mkdtemp(dir=self.folder)
        restic(self.to, "restore", id, "--target", target)
        return describe_tree(Path(f"{target}{self.data}"))

    def as_usual(self) -> None:
        for program in (self.folder / "bin").iterdir():
            program.unlink()


@pytest.fixture
def volume(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Volume:
    (tmp_path / "bin").mkdir()
    monkeypatch.setenv("PATH", f"{tmp_path}/bin:{os.environ['PATH']}")
    return Volume(tmp_path)


@pytest.fixture
def sleeper(volume: Volume):
    """A process that uses the volume."""
    with subprocess.Popen(["sleep", "1000"], start_new_session=True) as process:
        volume.groups = [process.pid]
        yield lambda: Path(f"/proc/{process.pid}/stat").read_text().split()[2]
        process.kill()
