"""Copies local directories into new volumes of a stack, before the stack is deployed.

A separate service, the importer, receives each directory. It is only removed once the copy is complete. As long as it
exists, no deployment mistakes the incomplete volume for the real data.
"""

import os
import stat
import tarfile
from collections.abc import Mapping, Sequence
from typing import Any

import msgspec

from raftyard.actors.projects.path_decisions import importer_of
from raftyard.actors.runtimes.shell_scripts import read_script
from raftyard.actors.state.specs.kept_settings import keep_settings
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.actors.state.specs.ties import tie_of
from raftyard.api.client import Client
from raftyard.projects.server_facts import deployed_services
lazy from raftyard.actors.parsing.compose.document import read_stack
lazy from raftyard.actors.runtimes.containers.client.api import EngineFailure
lazy from raftyard.actors.runtimes.containers.volumes.writers import container_writers
lazy from raftyard.actors.runtimes.interface import DataMount, EngineAway, EngineRefused
lazy from raftyard.actors.runtimes.volume_writers import still_writes
lazy from raftyard.actors.state.specs.containers import Mount
lazy from raftyard.actors.state.specs.volumes import name_of, staying_mounts
lazy from raftyard.server.user_engine import user_engine

from ..errors import Failed
from ..wrapping import echo_wrapped
from .answered_specs import decode_spec
from .replica_names import started_replica
from .tar_streams import exit_code_of, sending_archive

_START_S = 300
_HAS_DATA = 3
_STEP = ("sh", "-c", read_script(__file__, "volume_import.sh"), "sh")


def import_directories(
    client: Client, stack: str, document: dict[str, Any], directories: Mapping[str, str], image: str
) -> None:
    """Fill these volumes of the document, each from its directory. Raises Failed."""
    services = deployed_services(client, stack).values()
    deployed = {service["name"]: decode_spec(service["spec"]) for service in services}
    specs = [keep_settings(spec, deployed.get(name)) for name, spec in read_stack(stack, document).services]
    for volume, directory in directories.items():
        if any(spec.is_global and volume in _mounts(spec, stack) for spec in specs):
            raise Failed(f"{directory} cannot be imported, because a global service has different data on each node")
    _check_no_writers(tuple(directories.values()))
    listings = {directory: _listing(directory) for directory in directories.values()}
    for volume, directory in directories.items():
        echo_wrapped(f"raftyard: copying {directory} to the volume {volume}", err=True)
        importer = importer_of(volume)
        existing = {known["name"] for known in client.all("volumes")["results"] if known["copies"]}
        client.ask("PUT", f"services/{importer}", _importer_spec(volume, image, stack, specs, existing))
        _copy(client, started_replica(client, importer, _START_S), volume, directory, listings[directory])
        client.delete(importer)


def _check_no_writers(directories: tuple[str, ...]) -> None:
    """Raise Failed if a container on this machine writes to one of these directories. Such a container may have data
    that is still only in memory."""
    try:
        api = user_engine()
        mounts = [DataMount(os.path.abspath(directory)) for directory in directories]
        writers = () if api.is_remote else container_writers(api, mounts)
    except EngineAway, EngineRefused, EngineFailure:
        return  # Without an engine to ask, only changes during the copy are noticed.
    if writers:
        raise Failed(f"the container {still_writes(writers[0])}, and run the command again")


def _copy(client: Client, task: int, volume: str, directory: str, listing: Mapping[str, object]) -> None:
    again = "run the command again"
    code = exit_code_of(client, task, *_STEP, "prepare")
    if code == _HAS_DATA:
        client.delete(importer_of(volume))
        raise Failed(f"{volume} already has data, and was not changed; to deploy with that data, {again}")
    if code:
        raise Failed(f"{volume} cannot be prepared (exit code {code}); choose an image with sh, find and tar")
    try:
        # The tar of BusyBox only reads large files and high user IDs in this format.
        with sending_archive(client, task, "/import", tarfile.GNU_FORMAT) as archive:
            archive.add(os.path.realpath(directory), ".", filter=_with_numeric_owner)
    except (tarfile.TarError, OSError) as error:
        raise Failed(f"{directory} cannot be copied: {error}; correct that, and {again}") from None
    if _listing(directory) != listing:
        raise Failed(f"{directory} changed while it was being copied; stop what writes to it, and {again}")
    if exit_code_of(client, task, *_STEP, "finish"):
        raise Failed(f"{volume} could not be written to the disk of its host; free some space, and {again}")


def _with_numeric_owner(member: tarfile.TarInfo) -> tarfile.TarInfo:
    """Remove the user and group names from an archive entry, so that only the numeric IDs apply. A container sees those
    same IDs in a mounted directory."""
    member.uname = member.gname = ""
    return member


def _listing(directory: str) -> dict[str, object]:
    """Return the size and the time of change of everything in a directory. Raises Failed if a part cannot be read."""

    def fail(error: OSError) -> None:
        raise error

    listing: dict[str, object] = {}
    try:
        for folder, folders, files in os.walk(directory, onerror=fail):
            for path in [os.path.join(folder, name) for name in (*folders, *files)]:
                status = os.lstat(path)
                if stat.S_ISREG(status.st_mode):
                    os.close(os.open(path, os.O_RDONLY))
                listing[path] = status.st_size, status.st_mtime_ns
    except PermissionError as error:
        raise Failed(f"{error.filename} cannot be read; run the command as its owner, or with sudo") from None
    except OSError as error:
        raise Failed(f"{error.filename} cannot be read: {error.strerror}") from None
    return listing


def _mounts(spec: ServiceSpec, stack: str) -> dict[str, Mount]:
    """Return the volumes and directories that a service's replicas stay with, by their names in the cluster."""
    return {name_of(mount, stack): mount for mount in staying_mounts(spec.volumes)}


def _importer_spec(
    volume: str, image: str, stack: str, specs: Sequence[ServiceSpec], existing: set[str]
) -> dict[str, Any]:
    """Define the service that fills a volume. It runs where the services that need the volume can run: with their
    constraints and their other volumes."""
    together: dict[str, Mount | None] = {volume: None}
    users: list[ServiceSpec] = []
    for _ in specs:
        users = [spec for spec in specs if not spec.is_global and together.keys() & _mounts(spec, stack).keys()]
        together |= {name: mount for spec in users for name, mount in _mounts(spec, stack).items()}
    if any(map(tie_of, users)):
        # It lacks the stack's permissions, and the constraint selects the host of these directories anyway.
        existing = {name for name in existing if not name.startswith("/")}
    others = [
        msgspec.structs.replace(
            mount, source=name if mount.type == "volume" else mount.source, target=f"/others/{i}", shared=True
        )
        for i, (name, mount) in enumerate(together.items())
        if mount is not None and name != volume and name in existing
    ]
    constraints = dict.fromkeys(constraint for spec in users for constraint in spec.placement.all_constraints)
    return {
        "description": f"Imports data into {volume}. If it is left over, repeat: raftyard stack deploy --import-data",
        "image": image,
        "entrypoint": [],
        "command": ["sleep", "1000000000"],
        "user": "0",
        "network_mode": "none",
        "stop_signal": "SIGKILL",
        "volumes": [{"source": volume, "target": "/import"}, *msgspec.to_builtins(others)],
        "placement": {"constraints": [*constraints]},
    }
