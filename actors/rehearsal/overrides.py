"""Writes the lines of an override file that change a mount or a volume of the user's project."""

import re
from pathlib import PurePosixPath

from ..parsing.compose.extensions import OURS
from ..parsing.compose.mounts import name_bind_options
from ..state.specs.containers import Mount
from .project import Document, Project, find_target

DESTINATION, PASSWORD = "BACKUP_DESTINATION", "BACKUP_PASSWORD"
REQUIRED = {
    DESTINATION: f"${{{DESTINATION}:?set it to a repository such as sftp:user@host:/backups}}",
    PASSWORD: f"${{{PASSWORD}:?set it to the password for the backups}}",
}
"""References to variables, which stand in for the values that only the user knows."""


def change_service(project: Project, service: str, lines: Document) -> Document:
    return {"services": {project.shorten(service): lines}}


def find_entry(project: Project, service: str, mount: Mount) -> str | Document | None:
    """Return the entry of a service's `volumes` for a mount. None if it is inherited from another service."""
    entries = project.document["services"][project.shorten(service)].get("volumes", ())
    return next((entry for entry in entries if find_target(entry) == mount.target), None)


def mount_read_only(project: Project, service: str, mount: Mount) -> Document:
    """Return the change that adds `:ro` to a directory or file of the project."""
    source, target = _write_source(project, mount), _escape(mount.target)
    if mount.must_exist or ":" in source + target:
        return change_service(project, service, {"volumes": [_write_bind(project, mount) | {"read_only": True}]})
    options = ",".join(filter(None, ("ro", mount.options)))
    return change_service(project, service, {"volumes": [f"{source}:{target}:{options}"]})


def configure_volume(project: Project, service: str, mount: Mount, settings: Document) -> Document:
    """Return the change that gives settings to a named volume or a directory. Empty if an override cannot do that."""
    match find_entry(project, service, mount):
        case str(entry) if not entry.startswith("/"):
            return {"volumes": {entry.partition(":")[0]: {OURS: settings}}}
        case dict(fields) if fields.get("source") and fields.get("type", "volume") == "volume":
            return {"volumes": {fields["source"]: {OURS: settings}}}
        case None | {"x-raftyard": _}:
            return {}  # An override replaces a whole mount, including the credentials of its backups.
    if mount.type != "bind":
        return {}  # It only has a name because of `volumes_from`.
    return change_service(project, service, {"volumes": [_write_bind(project, mount) | {OURS: settings}]})


def name_volume(project: Project, service: str, mount: Mount, settings: Document) -> tuple[str, Document]:
    """Return a name for an anonymous volume, and the change that mounts a volume with this name and these settings."""
    short, last = project.shorten(service), PurePosixPath(mount.target).name
    is_unique = sum(PurePosixPath(other.target).name == last for other in project.specs[service].volumes) <= 1
    key = re.sub(r"[^A-Za-z0-9_.-]+", "-", f"{short}-{last if is_unique else mount.target[1:]}")
    while key in project.document["volumes"]:
        key += "-2"
    change = change_service(project, service, {"volumes": [f"{key}:{_escape(mount.target)}"]})
    return key, change | {"volumes": {key: {OURS: settings} if settings else {}}}


def _write_bind(project: Project, mount: Mount) -> Document:
    options = name_bind_options(mount.options.split(","))
    bind = {"type": "bind", "source": _write_source(project, mount), "target": _escape(mount.target)}
    if options or mount.must_exist:
        return bind | {"bind": options | {"create_host_path": not mount.must_exist}}
    return bind


def _write_source(project: Project, mount: Mount) -> str:
    return _escape(project.write_path(mount.source))


def _escape(path: str) -> str:
    return path.replace("$", "$$")
