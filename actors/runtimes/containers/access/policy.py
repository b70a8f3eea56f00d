"""Restricts what containers may access. By default, they cannot take control of the machine.

Otherwise, anyone who may deploy a service could read every file as root, through a bind mount of `/`, a privileged
container, or the engine's socket. Each of these has a setting that allows it, which error messages name. A single
stack can also have a permission for it (`runtimes/permissions.py`).
"""

import os
from collections.abc import Mapping, Sequence

import msgspec

from ....causes.kinds import Allowance
from ....causes.stored import encode
from ....problems.allowing import not_allowed
from ....state.specs.privileges import privileges_of
from ....state.specs.service import ServiceSpec
from ...interface import EngineRefused
from ...permissions import Permission, Policy as Policy
from .mount_rules import engine_sockets, explain_new_link, hides_socket, is_mount_allowed

MOST_NAMED = 8
"""The maximum number of paths named in a message. The suggested setting contains all of them."""


def permitted(
    spec: ServiceSpec,
    policy: Policy,
    socket: str = "",
    *,
    granted: Sequence[Permission] = (),
    resolved: Mapping[str, str] | None = None,
    command: str = "",
) -> ServiceSpec:
    """Check a spec against the policy, and return it with its bind mounts resolved, so that no symbolic link can escape
    an allowed directory.

    `socket` is the engine's socket. `resolved` supplies the paths that this process cannot resolve itself. Raises
    EngineRefused, listing everything that is refused, and the setting and the `command` that would allow it.
    """
    # Each path is resolved once, because what was checked must be what is mounted.
    actual = {mount.source: os.path.realpath(mount.source) for mount in spec.volumes if mount.type == "bind"}
    actual |= resolved or {}
    refusal = refusal_of(spec, policy, socket, actual, granted)
    if refusal is not None:
        raise EngineRefused(encode(not_allowed(refusal.text, refusal.needed, command)))
    volumes = tuple(
        msgspec.structs.replace(mount, source=actual[mount.source]) if mount.type == "bind" else mount
        for mount in spec.volumes
    )
    return msgspec.structs.replace(spec, volumes=volumes)


class Refusal(msgspec.Struct, frozen=True, kw_only=True):
    """What is refused, as parts of a sentence, and what would allow it, including what is allowed already."""

    mounts: tuple[str, ...] = ()
    others: tuple[str, ...] = ()
    needed: Allowance

    @property
    def text(self) -> str:
        """The refusal in words."""
        shown = [*self.mounts[:MOST_NAMED]]
        if len(self.mounts) > len(shown):
            shown.append(f"{len(self.mounts) - len(shown)} more")
        what = [*self.others, *([f"mounting {_listed(shown)}"] if shown else [])]
        return f"{_listed(what)} {'is' if len(what) == 1 else 'are'} not allowed"


def refusal_of(
    spec: ServiceSpec, policy: Policy, socket: str, actual: Mapping[str, str], granted: Sequence[Permission] = ()
) -> Refusal | None:
    """Return everything in the spec that the policy refuses, or None if all is allowed. `actual` contains the resolved
    paths of bind mounts. Raises EngineRefused if a granted path now resolves to another place."""
    if policy.privileged:
        return None
    names = {permission.name for permission in granted if permission.kind == "privilege"}
    privileges = [text for name, text in privileges_of(spec) if name not in names]
    sockets = engine_sockets(socket)
    refused = {
        mount.source: actual[mount.source]
        for mount in spec.volumes
        if mount.type == "bind"
        and not is_mount_allowed(mount, actual[mount.source], policy, sockets)
        and not any(
            permission.allows_mount(mount.source, actual[mount.source], read_only=mount.read_only)
            for permission in granted
        )
    }
    if not privileges and not refused:
        return None
    for source, path in refused.items():
        for permission in granted:
            if permission.granted_path(source) not in ("", path):
                # The usual advice would allow whatever the link's author has chosen.
                raise EngineRefused(explain_new_link(permission, source, path))
    # A directory that contains the socket does not look like it, so allowing the directory is not enough.
    gives_all = any(hides_socket(path, sockets) for path in refused.values())
    return Refusal(
        mounts=tuple(
            f"{source} (which controls the container engine)" if path in sockets else source
            for source, path in refused.items()
        ),
        others=tuple(privileges[:MOST_NAMED]),
        needed=Allowance(mounts=(*policy.mounts, *refused), privileged=bool(privileges) or gives_all),
    )


def _listed(parts: Sequence[str]) -> str:
    """`a, b and c`"""
    return " and ".join(filter(None, (", ".join(parts[:-1]), *parts[-1:])))


def refuse_local_paths(spec: ServiceSpec, url: str) -> None:
    """Raise EngineRefused if the spec has bind mounts, for an engine on another machine. The directory may not exist
    there, and its symbolic links cannot be checked from here."""
    for mount in spec.volumes:
        if mount.type == "bind":
            raise EngineRefused(
                f"{mount.source} cannot be mounted, because the container engine is on another machine ({url}): "
                "use a volume, a config, or a constraint that selects nodes of this machine"
            )
