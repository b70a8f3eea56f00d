"""Finds the volumes that a project's files declare, for `down --volumes`."""

from collections.abc import Mapping
from typing import Any

from raftyard.actors.errors import InvalidRequest
from raftyard.actors.projects.file import WrongFile
from raftyard.actors.projects.sources import Sources
from raftyard.actors.state.specs.volumes import name_of
lazy from raftyard.actors.parsing.compose.document import read_stack
lazy from raftyard.actors.projects.loader import load
lazy from raftyard.actors.projects.services import name_images

from .selection import describes_stack


def list_declared_volumes(sources: Sources, stack: Mapping[str, Any]) -> set[str] | None:
    """List the project's own volumes that the files give to enabled services, which need not be deployed. Returns None
    if these are not the stack's files, or if they cannot be read."""
    if not describes_stack(sources, stack):
        return None
    try:
        document = load(sources, stack["name"]).document
        name_images(document, stack["name"])
        services = read_stack(stack["name"], document).services
    except WrongFile, OSError, InvalidRequest:
        return None
    mounts = [mount for _, spec in services for mount in spec.volumes if mount.type == "volume"]
    return {name_of(mount, stack["name"]) for mount in mounts if mount.source and not mount.external}
