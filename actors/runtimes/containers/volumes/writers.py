"""Finds the running containers that write to volumes or directories, whoever has started them."""

import os
from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from typing import Any

from msgspec.structs import replace

from ....state.specs.directories import is_directory
from ...interface import DataMount, ReplicaKey, VolumeWriter
from ...volume_writers import select_writers
from ..client.api import EngineApi, EngineFailure
from ..client.hanging_calls import CallHangs
from ..helper_containers import IMAGE
from ..labels import LABEL
from ..later_tasks import LaterTasks

_MAY_WRITE = ("running", "paused", "restarting", "stopping")


def container_writers(
    api: EngineApi, mounts: Sequence[DataMount], later: LaterTasks | None = None
) -> tuple[VolumeWriter, ...]:
    """See `RuntimeVolumes.writers`. Raftyard's helpers, which copy and back up data, do not count."""
    with api.client() as client:
        # Podman omits paused and stopping containers by default.
        rows = [row for row in client.containers(all=api.is_podman) if row["State"] in _MAY_WRITE]
        rows = rows if later is None else [later.relabelled(row) for row in rows]
        paths = {volume["Name"]: _path_of(volume) for volume in client.volumes()["Volumes"] or ()}

    @cache
    def locate(source: str) -> str:
        path = paths.get(source) or source
        return os.path.realpath(path) if is_directory(path) and not api.is_remote else path

    writers = select_writers(mounts, [_as_writer(row) for row in rows if IMAGE not in row.get("Image", "")], locate)
    return tuple([_inspect_writer(api, writer) if writer.key is None else writer for writer in writers])


def _inspect_writer(api: EngineApi, writer: VolumeWriter) -> VolumeWriter:
    """Add what the list lacks about another program's container: its variables, and the name of an image whose tag has
    moved on. If the inspection fails, return the writer unchanged."""
    try:
        with api.client() as client:
            config = client.inspect_briefly(writer.name)["Config"]
    except CallHangs, EngineFailure:
        return writer
    variables = [variable.partition("=") for variable in config.get("Env") or ()]
    return replace(writer, image=config.get("Image") or writer.image, env={name: value for name, _, value in variables})


def _path_of(volume: Mapping[str, Any]) -> str:
    """Return the directory with the data of a volume, which others can mount by its path. Empty for plugins."""
    if volume.get("Driver") not in ("local", "", None):
        return ""
    options = volume.get("Options") or {}
    is_bound = not {"bind", "rbind"}.isdisjoint(options.get("o", "").split(","))
    return str(options.get("device", "") if is_bound else volume.get("Mountpoint", ""))


def _as_writer(row: Mapping[str, Any]) -> VolumeWriter:
    labels = row.get("Labels") or {}
    home, cluster, task, service, stack = [
        labels.get(LABEL + name, "") for name in ("home", "cluster", "task", "service", "stack")
    ]
    # Each legacy link adds a name, such as /web/db.
    name = min(row.get("Names") or [row["Id"][:12]], key=lambda name: name.count("/")).lstrip("/")
    key = ReplicaKey(home, cluster, int(task)) if task.isdecimal() else None
    return VolumeWriter(
        name=name,
        mounts=tuple(_writable_mounts(row)),
        key=key,
        service=service,
        stack=stack,
        image=row.get("Image", ""),
        command=tuple((row.get("Command") or "").split()),
    )


def _writable_mounts(row: Mapping[str, Any]) -> Iterator[DataMount]:
    for mount in row.get("Mounts") or ():
        source = mount.get("Name") or mount.get("Source")
        if source and mount.get("RW") is not False:
            yield DataMount(source, mount.get("Destination", ""))
