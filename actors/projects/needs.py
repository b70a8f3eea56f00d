"""Finds what the services of a stack need on this machine beyond the server's settings."""

import os
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from msgspec.structs import replace

from ..parsing.printable import printable
from ..runtimes.containers.access.mount_rules import engine_sockets, explain_new_link, is_mount_allowed
from ..runtimes.permissions import Permission
from ..state.specs.containers import Mount
from ..state.specs.directories import is_data
from ..state.specs.privileges import privileges_of
from ..state.specs.service import ServiceSpec, wanted_runtime
from .errors import ProjectError
from .server_host import ServerHost


class Need(NamedTuple):
    """A permission, with its description for people and the services that need it."""

    permission: Permission
    text: str
    services: tuple[str, ...]


def find_needs(
    host: ServerHost, stack: str, specs: Mapping[str, ServiceSpec], relative: Mapping[str, str]
) -> list[Need]:
    """List the permissions that the services need, each once, whether or not it has been granted. `relative` maps the
    sources of mounts to the paths written in the Compose file."""
    needs: dict[str, Need] = {}
    for service, spec in specs.items():
        for permission, text in _needs_of_service(host, stack, spec):
            need = Need(replace(permission, written=relative.get(permission.name, "")), text, ())
            earlier = needs.get(permission.name, need)
            widest = earlier if permission.read_only else need
            needs[permission.name] = widest._replace(services=(*dict.fromkeys((*earlier.services, service)),))
    return [*needs.values()]


def _needs_of_service(host: ServerHost, stack: str, spec: ServiceSpec) -> Iterator[tuple[Permission, str]]:
    if host.policy.privileged or wanted_runtime(spec) != "container":
        return
    blank = Permission(cluster=host.cluster, stack=stack, kind="privilege", name="")
    for name, text in privileges_of(spec):
        yield replace(blank, name=name), text
    sockets = engine_sockets(host.socket)
    repositories = [Mount(type="bind", source=backup.to, target="/") for backup in spec.backups if backup.to[:1] == "/"]
    for mount in [mount for mount in (*spec.volumes, *repositories) if mount.type == "bind"]:
        path = os.path.realpath(mount.source)
        if not is_mount_allowed(mount, path, host.policy, sockets):
            if path in sockets:
                verb = "using"
            elif mount.read_only:
                verb = "reading"
            else:
                verb = "writing to"
            link = "" if path == mount.source or path in sockets else f" (a link to {path})"
            permission = replace(blank, kind="mount", name=mount.source, path=path, read_only=mount.read_only)
            yield permission, f"{verb} {mount.source}{link}{_danger_of(path, host)}"


def _danger_of(path: str, host: ServerHost) -> str:
    if any(Path(socket).is_relative_to(path) for socket in engine_sockets(host.socket)):
        return ", which controls the container engine, and so the whole machine"
    if host.folder and (Path(host.folder).is_relative_to(path) or Path(path).is_relative_to(host.folder)):
        return ", which contains the server's own data"
    return ""


def missing_needs(host: ServerHost, stack: str, needs: Sequence[Need]) -> list[Need]:
    """Select the needs that have not been granted. Raises ProjectError if a symbolic link would widen a permission,
    because `--yes` in a script must not approve a link that a replica or a checkout has created."""
    granted = host.permissions_of(stack)
    missing = [need for need in needs if not any(_covers(permission, need.permission) for permission in granted)]
    for wanted in [need.permission for need in missing if need.permission.path not in ("", need.permission.name)]:
        around = [
            permission
            for permission in granted
            if permission.name == permission.path == wanted.name
            or (not permission.read_only and Path(permission.name) in Path(wanted.name).parents)
        ]
        if around and not any(Path(wanted.path).is_relative_to(permission.path) for permission in around):
            raise ProjectError(printable(explain_new_link(wanted, wanted.name, wanted.path)))
    return missing


def _covers(granted: Permission, wanted: Permission) -> bool:
    if wanted.kind == "privilege":
        return granted == wanted
    return granted.allows_mount(wanted.name, wanted.path, read_only=wanted.read_only)


def is_in_project(need: Need, folder: Path, host: ServerHost) -> bool:
    """Check whether a need refers to one of the project's own files, which can be mounted without asking the user."""
    path = need.permission.path
    is_ordinary = is_data(Mount(type="bind", source=path, target="/")) and folder != folder.parent
    return is_ordinary and Path(path).is_relative_to(folder) and not _danger_of(path, host)
