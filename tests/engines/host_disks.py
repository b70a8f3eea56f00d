"""The disk of a host, which can lose what was not synced, hang, or fill up."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from power_cuts import is_attached, lose_unsynced_data
from shared_cluster import PATIENCE_S
from waiting import until

from benchmarks._hosts import Host


class Disk:
    """An ext4 file system in a file, which only its host mounts. It has Raftyard's data, and further directories."""

    def __init__(self, host: Host, places: dict[str, str], size: str) -> None:
        """Takes over what the host, which is off, has stored so far. `places` are paths in its folder, by name."""
        self._host, self._image = host, host.folder / f"disk-{host.address}.ext4"
        self._mounted = host.folder / "disk"
        self._places = places | {"raftyard": "data-8000"}
        self._mounted.mkdir()
        for name, place in self._places.items():
            (host.folder / place).rename(self._mounted / name)
            (host.folder / place).mkdir()
        subprocess.run(["mke2fs", "-qt", "ext4", "-m0", "-d", self._mounted, self._image, size], check=True)
        for name in self._places:
            shutil.rmtree(self._mounted / name)

    def mount(self, *, loses_volume: bool = False) -> None:
        # Two mounts of one image would destroy it.
        until(lambda: not is_attached(self._image), PATIENCE_S)
        # No commit of the journal comes to the rescue.
        steps = [f"mount -o loop,commit=300 {self._image} disk"]
        steps += ["find disk/volume-* -mindepth 1 -delete && sync -f disk"] if loses_volume else []
        steps += [f"mount --bind disk/{name} {place}" for name, place in self._places.items()]
        subprocess.run(self._host.inside("sh", "-ec", "\n".join([f"cd {self._host.folder}", *steps])), check=True)

    def lose_page_cache(self) -> None:
        lose_unsynced_data(self._root(), self._image)

    def _root(self) -> Path:
        root = Path(f"/proc/{self._host.pid}/root{self._mounted}")
        assert root.stat().st_dev != root.parent.stat().st_dev, "this is not the test's disk"
        return root

    @contextmanager
    def frozen(self) -> Iterator[None]:
        subprocess.run(["fsfreeze", "--freeze", self._root()], check=True)
        try:
            yield
        finally:
            subprocess.run(["fsfreeze", "--unfreeze", self._root()], check=True)

    def fill(self) -> None:
        with (self._root() / "filler").open("ab") as file, suppress(OSError):
            os.posix_fallocate(file.fileno(), 0, self._image.stat().st_size)

    def free(self) -> None:
        (self._root() / "filler").unlink()
