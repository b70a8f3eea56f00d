"""The mounts of a Compose document whose source is a path."""

import os
import posixpath
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from ..parsing.compose.values import is_off


class Bind(NamedTuple):
    """`source` is mounted at `target` in the containers of a service."""

    service: str
    source: str
    target: str
    read_only: bool
    must_exist: bool = False


def binds_in(document: dict[str, Any]) -> list[Bind]:
    """List the bind mounts that the services state themselves. Invalid ones are left to the server."""
    return [
        bind
        for name, service in document["services"].items()
        for entry in listed(service, "volumes")
        if (bind := bind_of(name, entry))
    ]


def bind_of(service: str, entry: Any) -> Bind | None:
    """Read an entry of `volumes` as a bind mount. None if it is something else."""
    parts = _split_volume(entry) if isinstance(entry, str) else []
    if len(parts) in (2, 3) and (parts[0].startswith(("/", ".", "~")) or os.path.isabs(parts[0])):
        source, target, *options = parts
        return Bind(service, source, posixpath.normpath(target), "ro" in "".join(options).split(","))
    if isinstance(entry, dict) and entry.get("type") == "bind" and isinstance(entry.get("source"), str):
        bind = entry.get("bind")
        must_exist = isinstance(bind, dict) and is_off(bind.get("create_host_path"))
        is_read_only = str(entry.get("read_only")).lower() == "true"
        return Bind(service, entry["source"], target_of(entry), is_read_only, must_exist)
    return None


def _split_volume(entry: str) -> list[str]:
    """Split the short syntax at its colons, except for the colon of a Windows drive."""
    start = 2 if entry[1:3] == ":\\" else 0
    first, *rest = entry[start:].split(":")
    return [entry[:start] + first, *rest]


def target_of(entry: Any) -> str:
    """Return the path in the container of any entry of `volumes`."""
    if isinstance(entry, dict):
        return posixpath.normpath(str(entry.get("target")))
    return posixpath.normpath(_split_volume(str(entry))[:2][-1])


def inherited_binds(document: dict[str, Any], service: str, path: tuple[str, ...] = ()) -> Iterator[Bind]:
    """List the bind mounts that a service gets through `volumes_from`."""
    services = document["services"]
    taken = {target_of(entry) for entry in listed(services[service], "volumes")}
    for entry in listed(services[service], "volumes_from"):
        other, _, mode = str(entry).removeprefix("service:").partition(":")
        if other not in services or other in path:
            continue
        own = [bind for mount in listed(services[other], "volumes") if (bind := bind_of(other, mount))]
        for bind in (*own, *inherited_binds(document, other, (*path, service))):
            if bind.target not in taken:
                taken.add(bind.target)
                yield bind._replace(service=service, read_only=bind.read_only or mode == "ro")


def list_inherited_binds(document: dict[str, Any]) -> list[Bind]:
    """List the bind mounts that any service gets through `volumes_from`."""
    return [bind for service in document["services"] for bind in inherited_binds(document, service)]


def listed(service: Any, key: str) -> list[Any]:
    """Return the entries of a service under this key."""
    entries = service.get(key) if isinstance(service, dict) else None
    return entries if isinstance(entries, list) else []


def relative_sources(resolved: dict[str, Any], written: dict[str, Any] | None, folder: Path) -> dict[str, str]:
    """Find the bind mounts whose source is a relative path in the `written` document, and map each source in the
    `resolved` document to that path. If `written` is None, all sources inside the project's folder count as
    relative."""
    binds = binds_in(resolved)
    if written is None:
        inside = [bind.source for bind in binds if Path(bind.source).is_relative_to(folder)]
        return {source: Path(os.path.relpath(source, folder)).as_posix() for source in inside}
    paths = {(bind.service, bind.target): bind.source for bind in binds_in(written)}
    return {
        bind.source: Path(os.path.normpath(path)).as_posix()
        for bind in binds
        if not (path := paths.get((bind.service, bind.target), "/")).startswith(("/", "~"))
    }
