"""Moves data between Docker's ordinary volumes and the live data of a pool.

The data is first copied to a place where nothing uses it. Then a marker is written, and a single rename commits the
move: the ordinary volume loses or gains its `_data`. After a power cut, that directory therefore shows which side has
the valid data. Without `_data`, no container can start with the ordinary volume.
"""

import json
import tempfile
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from subprocess import Popen, TimeoutExpired

from .docker_volumes import ORDINARY_DATA
from .system import (
    Refused,
    delete_folder,
    failure_of,
    list_names,
    run,
    sync_file_system,
    write_file,
)
from .trees import DATA, LABELS, VOLUMES, Trees

_ASIDE = "_raftyard"
_CHECK_S = 0.2


class Conversions:
    """Moves volumes into and out of a pool.

    `ordinary` is Docker's directory of volumes. One volume is converted at a time."""

    def __init__(self, mount: Path, trees: Trees, ordinary: Path) -> None:
        self._trees = trees
        self._ordinary = ordinary
        self._marker = mount / "conversion"
        self._staged = trees.live / "entering"

    def copy_in(self, source: str, labels: dict[str, str], is_wanted: Callable[[], bool]) -> None:
        """Prepare an entry with the data of a directory. Without a `source`, it is empty."""
        self.discard_copy()
        try:
            self._staged.mkdir()
            (self._staged / LABELS).write_text(json.dumps(labels), "utf-8")
            if source:
                _copy_folder(Path(source), self._staged / DATA, is_wanted)
            else:
                (self._staged / DATA).mkdir()
            sync_file_system(self._staged)
        except BaseException:
            self.discard_copy()
            raise

    def discard_copy(self) -> None:
        delete_folder(self._staged)

    def switch_in(self, volume: str) -> None:
        folder = self._ordinary / volume
        write_file(self._marker, f"in {volume}")
        if list_names(folder / ORDINARY_DATA):
            (folder / ORDINARY_DATA).rename(folder / _ASIDE)
        self.settle()

    def copy_out(self, volume: str, is_wanted: Callable[[], bool]) -> None:
        """Copy an entry into the directory of a new ordinary volume."""
        folder = self._ordinary / volume
        (folder / ORDINARY_DATA).rmdir()
        _copy_folder(self._trees.live / VOLUMES / volume / DATA, folder / _ASIDE, is_wanted)
        sync_file_system(folder)

    def switch_out(self, volume: str) -> None:
        folder = self._ordinary / volume
        if list_names(folder) != [_ASIDE]:
            raise Refused(f"another program has changed the volume {volume} while it was copied")
        write_file(self._marker, f"out {volume}")
        (folder / _ASIDE).rename(folder / ORDINARY_DATA)
        self.settle()

    def settle(self) -> None:
        """Complete the marked conversion if its rename has happened, and otherwise forget it."""
        if not self._marker.exists():
            return
        direction, volume = self._marker.read_text("utf-8").split()
        entry = self._trees.live / VOLUMES / volume
        folder = self._ordinary / volume
        sync_file_system(self._ordinary)
        # An empty volume may have been created since, and must never take the place of data.
        if direction == "out" and (folder / ORDINARY_DATA).exists():
            if list_names(folder / ORDINARY_DATA) or not list_names(entry / DATA):
                self._trees.discard_entry(entry)
        elif direction == "in" and not list_names(folder / ORDINARY_DATA) and self._staged.exists():
            self._staged.rename(entry)
            sync_file_system(entry)
        self._marker.unlink()
        sync_file_system(self._marker.parent)


def measure_mib(folder: Path) -> int:
    """Measure a directory, even if files disappear meanwhile."""
    return int(run("sh", "-c", 'du -sxm "$0" || echo 0', folder).split()[0])


def _copy_folder(source: Path, target: Path, is_wanted: Callable[[], bool]) -> None:
    # By itself, --archive ignores attributes that it cannot copy.
    words = ["cp", "--archive", "--preserve=xattr", "--no-target-directory", str(source), str(target)]
    with tempfile.TemporaryFile(dir="/run") as errors:
        with Popen(words, stderr=errors) as copier:
            while copier.returncode is None and is_wanted():
                with suppress(TimeoutExpired):
                    copier.wait(_CHECK_S)
            copier.kill()
        if copier.returncode:
            errors.seek(0)
            raise failure_of("cp", errors.read(1000))
