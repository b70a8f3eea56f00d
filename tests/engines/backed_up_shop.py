"""A real server with writers, their volumes and their restic repositories, for the campaign of backups."""

import json
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from backup_histories import CLUSTER, DATABASE, BackupHistory, DrawnVolume
from engine_case import ask_engine
from restic_case import PASSWORD, RESTIC, repository_in, restic
from sqlite_services import describe_writers
from sqlite_writer import ACKNOWLEDGED, read_acknowledged
from waiting import attempts, until
from yard_process import RUN, Reply, YardProcess, free_base, send

from raftyard.actors.runtimes.containers.client.api import EngineApi

TOKEN = "token-0123456789abcdef"
COUNTERS = 10
WRITER = """
cd "${RAFTYARD_ROOT:-}/volumes" && mkfifo -m 600 "$FIFO" && exec 3<>"$FIFO" && rm "$FIFO"
count() {
    for volume in *; do
        read -r n <"$volume/0"
        for file in 0 1 2 3 4 5 6 7 8 9; do echo $((n + $1)) 1<>"$volume/$file"; done
    done
}
for volume in *; do [ -e "$volume/0" ] || { seq 5000 >"$volume/resting" && echo 1000000 >"$volume/0"; }; done
count 0
for volume in *; do echo "$0" >"$volume/release"; done
while :; do count 1; read -r -t 0.04 _ <&3; done
"""
"""Raises the counters of each volume one after the other. After a start, it first completes the interrupted turn."""
RESTING = "".join(f"{number}\n" for number in range(1, 5001)).encode()
Files = dict[str, bytes]


@contextmanager
def _small_disk(folder: Path, size: str) -> Iterator[Path]:
    folder.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", folder], check=True)
    try:
        yield folder
    finally:
        subprocess.run(["umount", "--lazy", folder], check=True)


class BackedUpShop(ExitStack):
    """Runs the writers on the Docker at this URL, or else as processes. The server is the `run.py` of the checkout in
    RAFTYARD_CHECKOUT, if that is set, so that earlier versions can be tried."""

    def __init__(self, folder: Path, history: BackupHistory, docker: str) -> None:
        super().__init__()
        self.history, self.docker, self.release = history, docker, 1
        self.volumes = {volume.name: volume for volume in history.volumes}
        self._folder, self._port = folder, free_base()
        self._engine = EngineApi(docker) if docker else None
        # A local copy leaves 256 MiB free. Docker's copies are on the disk of its engine.
        self._disk = self.enter_context(_small_disk(folder / "server", "2g" if history.has_room else "250m"))
        disks = [self.enter_context(_small_disk(folder / f"disk-{number}", "32m")) for number in range(2)]
        self.repositories = [repository_in(disk) for disk in disks]
        for repository in self.repositories:
            restic(repository, "forget", "latest", "--prune")
        self.callback(self._remove)

    # -- the server

    def start(self) -> None:
        settings = {"PORT": str(self._port), "NODES": "1", "ALLOW_MOUNTS": str(self._folder)}
        settings |= {"TOKEN": TOKEN}
        settings |= {"RUNTIME": "container", "DOCKER_HOST": self.docker} if self.docker else {"RUNTIME": "process"}
        self.server = YardProcess(self._disk, "serve", "--data", "data", **_find_program(), **settings)
        self.server.wait_for_line("leads cluster 0")

    def kill(self) -> None:
        """Kill the server. A lock that this leaves counts for half an hour, which no test can wait for."""
        self.server.stop(signal.SIGKILL)
        for _ in attempts(5):
            if not any(any(repository.glob("locks/*")) for repository in self.repositories):
                return
        for repository in self.repositories:
            restic(repository, "unlock", "--remove-all")

    def _remove(self) -> None:
        print(self.server.stop()[1])
        command = [*_find_program().values(), "replicas", "remove", "data", "--yes"]
        subprocess.run(command, cwd=self._disk, env=os.environ | {"DOCKER_HOST": self.docker}, capture_output=True)
        if self.docker:
            ask_engine(self.docker, "volume", "rm", "--force", *self.volumes)

    def call(self, method: str, path: str, body: Any = None) -> Reply:
        url = f"http://localhost:{self._port}{'' if path == '/backup' else '/clusters/0'}{path}"
        headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": "application/json"}
        return send(method, url, None if body is None else json.dumps(body).encode(), headers)

    def read(self, path: str) -> Any:
        return until(lambda: (reply := self.call("GET", path)).status == 200 and reply.body)

    def deploy(self, password: str = PASSWORD, *, skips_backup: bool = False) -> None:
        writer = {
            "command": ["sh" if self.docker else "bash", "-c", WRITER, str(self.release)],
            "environment": {"FIFO": "/tmp/fifo" if self.docker else str(self._disk / "fifo")},
            "volumes": [f"{name}:/volumes/{name}" for name in self.volumes if name != DATABASE],
            "stop_grace_period": "0s",
        }
        if self.docker:
            # Pauses wait for the check that is running, and therefore often begin at the same time.
            writer |= {"image": "busybox:1", "healthcheck": {"test": "sleep 0.7", "interval": "0.1s"}}
        volumes = {name: self._describe_volume(volume, password) for name, volume in self.volumes.items()}
        services = {"writer": writer}
        if self.history.database is not None:
            services |= describe_writers(self.history.database, self.release, self.docker)
            volumes[DATABASE]["x-raftyard"]["shared"] = self.history.database.layout == "shared"
        document = {"services": services, "volumes": volumes}
        path = "/stacks/shop?backup_within_s=0" if skips_backup else "/stacks/shop"
        # A busy server may not answer in time, and a deployment can be repeated.
        reply = until(lambda: (reply := self.call("PUT", path, document)).status < 500 and reply)
        assert reply.status < 300, reply

    def _describe_volume(self, volume: DrawnVolume, password: str) -> dict[str, Any]:
        backup: dict[str, Any] = {"to": str(self.repository_of(volume.name)), "password": password}
        if volume.pause is not None:
            backup["pause"] = volume.pause
        if volume.keep_last:
            backup["keep"] = {"last": volume.keep_last}
        if volume.has_before:
            backup["before"] = "true"
        return {"name": volume.name, "x-raftyard": {"backup": backup}}

    def list_problems(self) -> list[dict[str, Any]]:
        return self.read("/health")["problems"]

    def describe_backups(self, volume: str) -> dict[str, Any]:
        return self.read(f"/volumes/{volume}/backups")

    # -- the writers

    def read_live_file(self, volume: str, name: str) -> str:
        if self._engine is None:
            folder = self._disk / "data/.runtimes/volumes" / volume
        else:
            with self._engine.client() as client:
                folder = Path(client.info()["DockerRootDir"], "volumes", volume, "_data")
        with suppress(FileNotFoundError):
            return (folder / name).read_text()
        return ""

    def is_released(self, volume: str) -> bool:
        """Check whether all writers of a volume have started with the current release."""
        files = [f"release-{name}" for name in self.history.database.writers] if volume == DATABASE else ["release"]
        return all(self.read_live_file(volume, file).strip() == str(self.release) for file in files)

    def list_acknowledged(self) -> set[str]:
        """List the transfers that the writers of the database have acknowledged."""
        return read_acknowledged(self.read_live_file(DATABASE, ACKNOWLEDGED))

    def is_paused(self) -> bool:
        if self._engine is None:
            return (self._disk / "data/.runtimes/paused").exists()
        with self._engine.client() as client:
            return bool(client.containers(filters={"status": "paused"}))

    def list_leftovers(self) -> list[str]:
        """List the places in which backups have their local copies and other files."""
        if self._engine is None:
            return [str(folder) for folder in self._disk.glob("data/.runtimes/backup-job-*")]
        helpers = ask_engine(self.docker, "ps", "--all", "--quiet", "--filter", "label=raftyard.backup-of")
        return helpers.split()

    # -- the repositories

    def repository_of(self, name: str) -> Path:
        """Return the repository of a volume, or of the cluster."""
        number = self.history.cluster_repository if name == CLUSTER else self.volumes[name].repository
        return self.repositories[number]

    def list_snapshot_files(self) -> set[Path]:
        return {file for repository in self.repositories for file in repository.glob("snapshots/" + "?" * 64)}

    def download(self, name: str, snapshot: str) -> Files | None:
        """Return the files of a snapshot by their names, as plain restic gets them, or None if that fails."""
        words = [RESTIC, "--no-cache", "--no-lock", "--repo", self.repository_of(name), "restore", "--host", name]
        with TemporaryDirectory(dir=self._disk) as target:
            words += [snapshot, "--target", target]
            if subprocess.run(words, env={"RESTIC_PASSWORD": PASSWORD}, capture_output=True).returncode:
                return None
            return {file.name: file.read_bytes() for file in Path(target).rglob("*") if file.is_file()}


def _find_program() -> dict[str, Any]:
    checkout = os.environ.get("RAFTYARD_CHECKOUT")
    if checkout is None:
        return {"python": sys.executable, "program": RUN}
    return {"python": f"{checkout}/.venv/bin/python", "program": Path(checkout, "run.py")}
