"""Helper containers run a program of this machine: its /usr in an empty image, so there is nothing to pull.

They have none of the labels of replicas, so each kind needs a label of its own, with which its leftovers are found.
"""

import os
import sys
import tarfile
import time
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from threading import Lock
from typing import Any, NamedTuple

from .client.api import EngineApi, EngineFailure
from .tar_archives import TarEntry, pack_tar

IMAGE = "raftyard-program:1"
_SYSTEM = ("bin", "lib", "lib64", "sbin")
_TRIES, _AGAIN_S = 20, 0.1


def _image() -> bytes:
    """Build the helper image as a tar archive. It only contains directories, and this machine's usual links into
    /usr."""
    folders = ("data", "dev", "etc", "proc", "raftyard", "run", "sys", "tmp", "usr", "var")
    links = {name: f"usr/{name}" for name in _SYSTEM} | {"var/run": "../run"}
    entries = [TarEntry(name, mode=0o755, type=tarfile.DIRTYPE) for name in folders]
    entries += [TarEntry(name, type=tarfile.SYMTYPE, linkname=target) for name, target in links.items()]
    return pack_tar(entries)


def ensure_image(client: Any) -> None:
    """Create the image if the engine does not have it. `client` comes from the docker SDK."""
    if not client.images(name=IMAGE):
        client.import_image_from_data(_image(), IMAGE)  # Podman ignores a separate tag.


def machine_python() -> str:
    """Return the path at which helpers find the Python of this process. They lack the links that lead to it."""
    return os.path.realpath(sys.executable)


def list_python_binds() -> list[str]:
    """Return what a helper needs besides /usr to run `machine_python`."""
    folder = Path(sys.base_prefix).resolve()
    return [] if folder.is_relative_to("/usr") else [f"{folder}:{folder}:ro"]


def machine_program(
    command: Iterable[str],
    *,
    labels: Mapping[str, str] | None = None,
    binds: Iterable[str] = (),
    capabilities: Iterable[str] = (),
    network: str = "",
) -> dict[str, Any]:
    """Build the body of `POST /containers/create` for a helper. The program runs as root with these capabilities only,
    in /raftyard, and can write only to /run and to what is bound without `:ro`.

    binds: `SOURCE:TARGET[:ro]`, where SOURCE is a path of this machine or the name of a volume; /data and /raftyard are
    free for this. network: `none`, or the name of the engine's default network.
    """
    command = list(command)
    binds = [*binds, "/usr:/usr:ro"]
    if machine_python() in command:
        binds += list_python_binds()
    config = {
        "Binds": binds,
        "CapAdd": list(capabilities),
        "CapDrop": ["ALL"],
        "LogConfig": {"Type": "json-file", "Config": {"max-size": "1m", "max-file": "2"}},
        "ReadonlyRootfs": True,
        # SELinux would deny them the files and sockets of this machine, which must not be relabelled.
        "SecurityOpt": ["no-new-privileges", "label=disable"],
        "Tmpfs": {"/run": ""},
    }
    return {
        "Image": IMAGE,
        "Cmd": command,
        "Env": ["PATH=/usr/sbin:/usr/bin", "PYTHONDONTWRITEBYTECODE=1"],
        "Labels": dict(labels or {}),
        "WorkingDir": "/raftyard",
        "StopSignal": "SIGKILL",
        "HostConfig": config | ({"NetworkMode": network} if network else {}),
    }


class HelperExit(NamedTuple):
    """The result of a helper container.

    `output` is the standard output of the container, and after a failure its standard error, too."""

    code: int
    output: str


class HelperContainers:
    """Runs helper containers of one kind. Each gets the `label`, whose value is `home`, the ID of the installation.
    Every `body` argument comes from `machine_program`."""

    def __init__(self, api: EngineApi, label: str, home: str) -> None:
        self._api = api
        self._label = label
        self._home = home
        self._lock = Lock()
        self._in_use: dict[str, None] = {}

    def run(self, body: Mapping[str, Any]) -> HelperExit:
        """Run a container until it ends, and remove it."""
        with self.start(body) as id, self._api.client() as client:
            code = client.wait(id)["StatusCode"]
            output = bytes(client.logs(id, stdout=True, stderr=bool(code)))
        return HelperExit(code, output.decode(errors="replace"))

    @contextmanager
    def start(self, body: Mapping[str, Any]) -> Iterator[str]:
        """Start a container and yield its ID. The container is removed at the end of the block."""
        id = self.create(body)
        try:
            with self._api.client() as client:
                client.start(id)
            yield id
        finally:
            self.remove(id)

    def create(self, body: Mapping[str, Any]) -> str:
        """Create a container and return its ID. The caller starts and removes it."""
        labels = {**body["Labels"], self._label: self._home}
        with self._lock, self._api.client() as client:
            ensure_image(client)
            id: str = client.create_container_from_config({**body, "Labels": labels})["Id"]
            self._in_use[id] = None
        return id

    def remove(self, id: str) -> None:
        """Remove a container, even if it is running. This is retried, because Podman refuses while the container is
        exiting."""
        self._in_use.pop(id, None)
        for _ in range(_TRIES):
            try:
                with self._api.client() as client:
                    client.remove_container(id, v=True, force=True)
                return
            except EngineFailure as failure:
                if failure.status < 500:
                    return
                time.sleep(_AGAIN_S)

    def clear(self, *, even_in_use: bool = False) -> list[Mapping[str, str]]:
        """Remove the containers that a killed program has left, and return their labels."""
        with self._lock, self._api.client() as client:
            rows = client.containers(all=True, filters={"label": [f"{self._label}={self._home}"]})
            leftovers = [row for row in rows if even_in_use or row["Id"] not in self._in_use]
        for row in leftovers:
            self.remove(row["Id"])
        return [row["Labels"] for row in leftovers]
