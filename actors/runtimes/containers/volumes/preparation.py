"""Writes to volumes before a container has them, through helper containers."""

import tarfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from threading import Lock
from typing import Any

from msgspec.structs import replace

from ....state.specs.containers import Mount, VolumeOwner
from ....state.specs.service import ServiceSpec
from ...interface import DesiredReplica, EngineRefused
from ..client.api import EngineApi, EngineFailure
from ..container_files import files_inside_mounts, tar_of_files
from ..helper_containers import HelperContainers, machine_program
from ..tar_archives import TarEntry, pack_tar
from ..volume_mount import volume_mount
from .host_paths import HostPaths

_LABEL = "raftyard.preparation"
_FILES = "/.raftyard-files"
_NO_PROGRAM = "/.raftyard-no-program"


class VolumePreparation:
    """Prepares the contents of volumes. The engine does the writing, so this works whichever user runs the server, and
    on other machines."""

    def __init__(self, api: EngineApi, home: str) -> None:
        self._api = api
        self._helpers = HelperContainers(api, _LABEL, home)
        self._paths = HostPaths(api, home)
        self._filling = Lock()
        """Keeps a replica from starting with a directory that is still being filled for another one."""

    def set_owner(self, volume: str, owner: VolumeOwner) -> None:
        """Give a new volume its owner and mode."""
        if self._api.is_podman and not self._api.is_remote:
            # Podman ignores such an archive, and gives a volume to the first container that starts with it.
            command = ["install", "-d", f"-o{owner.uid}", f"-g{owner.gid}", f"-m{owner.mode:o}", "/data"]
            capabilities = ("CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID")
            body = machine_program(command, binds=[f"{volume}:/data"], capabilities=capabilities, network="none")
            code, output = self._helpers.run(body)
            if code:
                raise EngineRefused(f"the volume {volume} cannot get its owner: {output.strip()}")
            return
        entry = TarEntry("data", mode=owner.mode, uid=owner.uid, gid=owner.gid, type=tarfile.DIRTYPE)
        with self._helper({"HostConfig": {"Binds": [f"{volume}:/data"]}}) as helper, self._api.client() as client:
            client.put_archive(helper, "/", pack_tar([entry]))

    def fill_volumes(self, replica: DesiredReplica) -> None:
        """Fill the empty volumes of a replica from its `volume_image`. Docker does so when it creates a container."""
        mounts = [
            volume_mount(replica, replace(mount, read_only=False), nocopy=False)
            for mount in replica.spec.volumes
            if mount.type == "volume" and mount.nocopy and not (mount.owner or mount.stays_empty)
        ]
        try:
            with self._helper({"Image": replica.spec.engine_options.volume_image, "HostConfig": {"Mounts": mounts}}):
                pass
        except EngineFailure as failure:
            if failure.status != 404:  # A missing image is reported by the service that runs it.
                raise

    def fill_directories(self, spec: ServiceSpec, own_image: str) -> None:
        """Give the empty directories that stand for volumes the files and the owner that the image has there. A
        directory that is mounted read-only stays empty, because the stack may have no permission to write to it."""
        for mount in spec.volumes:
            image = spec.engine_options.volume_image if mount.nocopy else own_image
            if not (mount.as_volume and image) or mount.denies_writes:
                continue
            try:
                with self._filling:
                    if self._paths.is_empty_directory(mount.source):
                        self._fill_directory(mount, image, spec.user)
            except EngineFailure as failure:
                if failure.status != 404:  # A missing image is reported by the service that runs it.
                    raise

    def _fill_directory(self, mount: Mount, image: str, user: str) -> None:
        """Let the engine fill a directory, through a temporary volume with `o: bind`. Removing such a volume leaves the
        directory as it is."""
        with self._api.client() as client:
            volume = client.create_volume(driver_opts={"type": "none", "o": "bind", "device": mount.source})["Name"]
        host = {"Mounts": [{"Type": "volume", "Source": volume, "Target": mount.target}], "NetworkMode": "none"}
        try:
            with self._helper({"Image": image, "Entrypoint": [_NO_PROGRAM], "User": user, "HostConfig": host}) as id:
                if self._api.is_podman:
                    # Podman only fills a volume during a start, which then fails for lack of a program.
                    with suppress(EngineFailure), self._api.client() as client:
                        client.start(id)
        finally:
            with suppress(EngineFailure), self._api.client() as client:
                client.remove_volume(volume)

    @contextmanager
    def mounting_files(self, spec: ServiceSpec, body: dict[str, Any]) -> Iterator[dict[str, Any]]:
        """Yield the body of a container whose secrets and configs are mounted over its volumes, because copying them
        would overwrite the volumes' own files. They are in an anonymous volume, which ends with the container."""
        files = files_inside_mounts(spec)
        if not files:
            yield body
            return
        numbered = [replace(file, target=f"{_FILES}/{number}") for number, file in enumerate(files)]
        with self._helper({"Volumes": {_FILES: {}}, "HostConfig": {}}) as helper:
            with self._api.client() as client:
                client.put_archive(helper, _FILES, tar_of_files(_FILES, numbered))
                [volume] = client.inspect_container(helper)["Mounts"]
            access = "ro" if spec.read_only else "rw"
            binds = [f"{volume['Source']}/{number}:{file.target}:{access}" for number, file in enumerate(files)]
            host = body["HostConfig"]
            yield body | {"HostConfig": host | {"Binds": [*host.get("Binds", ()), *binds], "VolumesFrom": [helper]}}

    @contextmanager
    def _helper(self, settings: dict[str, Any]) -> Iterator[str]:
        self._helpers.clear()
        helper = self._helpers.create(machine_program(["true"]) | settings)
        try:
            yield helper
        finally:
            self._helpers.remove(helper)
