"""Installations with pools, which share one engine."""

import subprocess
import sys
from contextlib import closing
from pathlib import Path

from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.permissions import Policy

POOL, VOLUME = "shop", "shop_data"
FILL = """
mkdir folder && chown 999:998 . folder && chmod 2750 folder
seq 100000 >folder/file && ln folder/file same && ln -s folder link && mkfifo pipe && truncate -s 20M sparse
"$0" -Sc 'import os; os.setxattr("same", "user.a", b"b")'
"""
DESCRIBE = """
find . -printf '%p %y %m %U:%G %T@\\n' | sort && stat -c '%h %s' same sparse && cksum same && du -m sparse
"$0" -Sc 'import os; print(os.getxattr("same", "user.a"))'
"""


def shell(folder: Path, script: str) -> str:
    return subprocess.check_output(["sh", "-ec", script, sys.executable], cwd=folder, text=True)


class PoolHost:
    """Only one of them can have live data at a time, because its volumes have the same names."""

    root = ""
    """Where this process sees the files of the engine."""

    def __init__(self, url: str, home: str, folder: Path) -> None:
        self.url, self.home, self.folder = url, home, folder / home
        self.container = f"raftyard-pools-{home}"
        self.restart_server()
        self.pools.write_note(POOL, b"note")

    def restart_server(self) -> None:
        self.runtime = DockerRuntime(self.url, self.home, self.folder, Policy(mounts=(str(self.folder.parent),)))
        self.pools = self.runtime.pools

    def docker(self, *words: str) -> str:
        return subprocess.check_output(["docker", "--host", self.url, *words], text=True).strip()

    def inspect(self, volume: str = VOLUME) -> dict:
        with self.runtime._api.client() as client:
            return client.inspect_volume(volume)

    def data(self, volume: str = VOLUME) -> Path:
        details = self.inspect(volume)
        return Path(self.root + ((details["Options"] or {}).get("device") or details["Mountpoint"]))

    def volumes(self) -> list[str]:
        return [volume.name for volume in self.runtime.volumes.list_named() if volume.name.startswith(VOLUME)]

    def become_source(self) -> Path:
        self.pools.prepare_conversion(POOL, (VOLUME,), ())
        self.pools.activate(POOL, 1, "")
        self.pools.move_in(POOL, VOLUME, may_be_new=True)
        return self.data()

    def read_stream(self, snapshot: str, base: str = "") -> bytes:
        with closing(self.pools.send(POOL, snapshot, base)) as sender:
            return b"".join([data for _, data in iter(lambda: sender.frame(60), (b".", b""))])

    def write_stream(self, snapshot: str, stream: bytes) -> None:
        self.pools.reserve(POOL, 1)
        with closing(self.pools.receive(POOL, snapshot)) as receiver:
            receiver.write(stream)
            receiver.write(b"")
            assert receiver.frame(60) == (b".", b"")

    def clear(self) -> None:
        for replica in self.runtime.list_replicas():
            self.runtime.remove(replica.id)
        self.runtime.prune(frozenset())
        self.pools.deactivate(POOL, ".last", "")
        for volume in self.volumes():
            self.runtime.volumes.remove(volume)
        self.pools.release(POOL)
