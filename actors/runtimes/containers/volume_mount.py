"""Describes a volume for the request that creates a replica's container, or a helper's. Pure."""

from typing import Any

from ...state.specs.containers import Mount
from ..interface import DesiredReplica
from ..resource_names import volume_name


def volume_mount(wanted: DesiredReplica, mount: Mount, *, nocopy: bool) -> dict[str, Any]:
    """Describe a volume for `Mounts`. With `nocopy`, it gets none of the image's files."""
    source = volume_name(wanted, mount) if mount.source else ""
    entry = {"Type": "volume", "Source": source, "Target": mount.target, "ReadOnly": mount.read_only}
    stated = {"NoCopy": nocopy, "Subpath": mount.subpath, "Labels": {} if source else dict(mount.labels)}
    options = {name: value for name, value in stated.items() if value}
    return entry | {"VolumeOptions": options} if options else entry
