"""Decides whether two mounts refer to the same data, in the same way for all engines."""

import posixpath
from collections.abc import Callable, Iterable, Sequence

from msgspec.structs import replace

from ..state.specs.directories import contains, normalized
from ..state.specs.volumes import written_mounts
from .interface import DataMount, DesiredReplica, EngineConflict, VolumeWriter
from .resource_names import volume_name


def data_mounts(wanted: DesiredReplica) -> tuple[DataMount, ...]:
    """List the named volumes and directories to which a replica writes. Raises EngineRefused for an invalid name."""
    return tuple(
        [
            DataMount(normalized(mount.source) if mount.type == "bind" else volume_name(wanted, mount), mount.target)
            for mount in written_mounts(wanted.spec)
        ]
    )


def as_writer(wanted: DesiredReplica) -> VolumeWriter:
    """Describe a replica as it will be once it runs."""
    name = f"{wanted.service}.{wanted.slot}"
    mounts = data_mounts(wanted)
    return VolumeWriter(
        name=name, mounts=mounts, key=wanted.key, service=wanted.service, stack=wanted.stack, image=wanted.spec.image
    )


def select_writers(
    mounts: Sequence[DataMount], running: Iterable[VolumeWriter], locate: Callable[[str], str] = str
) -> tuple[VolumeWriter, ...]:
    """Find who writes to the data of these mounts. `locate` maps all names for the same data to one canonical name."""
    located = {mount: replace(mount, source=locate(mount.source)) for mount in mounts}
    writers = []
    for writer in running:
        theirs = [replace(mount, source=locate(mount.source)) for mount in writer.mounts]
        common = [mount for mount, ours in located.items() if any(_is_same_data(ours, other) for other in theirs)]
        if common:
            writers.append(replace(writer, mounts=tuple(common)))
    return tuple(writers)


def check_no_writer(writers: Sequence[VolumeWriter]) -> None:
    """Raise EngineConflict if anybody writes to data that is about to be replaced."""
    if writers:
        raise EngineConflict(still_writes(writers[0]))


def still_writes(writer: VolumeWriter) -> str:
    """Say why data cannot be copied or replaced now."""
    return f"{writer.name} still writes to {writer.mounts[0].source}; stop it first"


def _is_same_data(ours: DataMount, theirs: DataMount) -> bool:
    """Check whether two mounts refer to the same data. Containers for monitoring and backups mount `/` or `/srv`, and
    must not block everything below it. A directory inside another mounted directory therefore only counts if both
    containers see it at the same path, as two databases would."""
    if ours.source == theirs.source:
        return True
    if not ours.target:
        return contains(ours.source, theirs.source)
    outer, inner = sorted((ours, theirs), key=lambda mount: len(mount.source))
    if not contains(outer.source, inner.source) or outer.source == posixpath.normpath(outer.target):
        return False
    return normalized(outer.target + inner.source.removeprefix(outer.source)) == normalized(inner.target)
