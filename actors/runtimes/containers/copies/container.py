"""The privileged container that runs `programs/pool`. Its mounts belong to the machine, so it can be replaced at any
time.

Pools are in Docker's directory, on the disk that was meant for volumes. In Raftyard's data directory, they would be
copied and deleted with it, and systemd would give their files to Raftyard's user.
"""

import os
from collections.abc import Mapping
from hashlib import sha256
from pathlib import Path
from typing import Any

import msgspec

from ...mirror_program import SOURCE, pack_sources
from ...oom_scores import protection
from ..client.api import EngineApi, refusing
from ..helper_containers import ensure_image, machine_program, machine_python
from ..logs.last_line import read_last_line
from .requirements import PATH

SOCKET = "socket"
_LABEL, _DIGEST = "raftyard.pools", "raftyard.pools-program"
_CAPABILITIES = ("CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "MKNOD", "SETFCAP", "SYS_ADMIN")
_DEVICES = "/sys/devices/virtual"
"""Contains the settings of loop devices, in a directory that is missing until their module has been loaded."""
_SOURCES = ("__init__.py", "mirror/__init__.py", "mirror/frames.py", "pool/*.py")
_START = (
    "import base64, os, pathlib, runpy, sys; sys.path.insert(0, '/run/pool.zip'); "
    "pathlib.Path(sys.path[0]).write_bytes(base64.b64decode(os.environ.pop('PROGRAM'))); "
    "runpy.run_module('programs.pool', run_name='__main__')"
)
"""The container includes its program, because an upgrade removes the files of the previous version."""


class PoolContainer:
    """The container of the pool program.

    Its socket is in `folder`. Without a folder, it only keeps the pools mounted and large enough."""

    def __init__(self, api: EngineApi, home: str, folder: Path | None) -> None:
        self._api, self._home, self._folder = api, home, folder
        self.name = f"raftyard-pools-{home}"

    def find(self) -> Mapping[str, Any] | None:
        with refusing(self._api) as client:
            return next(iter(client.containers(all=True, filters={"label": [f"{_LABEL}={self._home}"]})), None)

    def provide(self) -> None:
        """Start the container, unless it runs with this version of the program."""
        body, existing = self._request_body(), self.find()
        if existing and existing["State"] == "running" and existing["Labels"][_DIGEST] == body["Labels"][_DIGEST]:
            return
        self.remove()
        with refusing(self._api) as client:
            ensure_image(client)
            client.start(client.create_container_from_config(body, self.name)["Id"])

    def remove(self) -> None:
        if existing := self.find():
            with refusing(self._api) as client:
                client.remove_container(existing["Id"], force=True)

    def read_last_output(self) -> str:
        with refusing(self._api) as client:
            return read_last_line(client, self.name)

    def locate_folders(self) -> tuple[str, str]:
        """Return the directories of pools and of ordinary volumes."""
        with refusing(self._api) as client:
            root = client.info()["DockerRootDir"]
        return f"{root}/raftyard-pools/{self._home}", f"{root}/volumes"

    def _request_body(self) -> dict[str, Any]:
        pools, volumes = self.locate_folders()
        # The pools of earlier installations are visible, too, so that their volumes can move in.
        shared = os.path.dirname(pools)
        binds = [f"{shared}:{shared}:rshared", f"{volumes}:{volumes}:rslave", f"{_DEVICES}:{_DEVICES}"]
        binds += [f"{self._folder}:/data"] if self._folder else []
        address = f"{'/data' if self._folder else '/run'}/{SOCKET}"
        command = [machine_python(), "-S", "-X", "utf8", "-c", _START, pools, volumes, address]
        body = machine_program(
            command, labels={_LABEL: self._home}, binds=binds, capabilities=_CAPABILITIES, network="none"
        )
        program = pack_sources(SOURCE.parent, [f"{SOURCE.name}/{pattern}" for pattern in _SOURCES])
        body["Env"] = [f"PATH={PATH}", f"PROGRAM={program}"]
        body["HostConfig"] |= {
            "DeviceCgroupRules": ["b 7:* rwm", "c 10:237 rwm"],  # Loop devices, and /dev/loop-control.
            "OomScoreAdj": protection(),
            "RestartPolicy": {"Name": "always"},
            "UsernsMode": "host",
        }
        body["HostConfig"]["SecurityOpt"].append("apparmor=unconfined")  # Docker's profile forbids mounts.
        body["Labels"][_DIGEST] = sha256(msgspec.json.encode(body)).hexdigest()[:16]
        return body
