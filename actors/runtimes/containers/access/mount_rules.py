"""Which paths of this machine the settings let containers mount. `raftyard up` checks this too, so it loads little."""

import os

from ....errors import command_line
from ....state.specs.containers import TIME, Mount
from ...permissions import Permission, Policy

SOCKETS = ("/run/docker.sock", "/run/podman/podman.sock", "/run/containerd/containerd.sock")


def is_mount_allowed(mount: Mount, source: str, policy: Policy, sockets: list[str]) -> bool:
    """Check whether the policy allows a mount whose resolved path is `source`."""
    if mount.read_only and os.path.normpath(mount.source) in TIME:
        return True
    allowed = [os.path.realpath(directory) for directory in policy.mounts]
    if source in sockets:
        return policy.engine_socket or source in allowed
    if hides_socket(source, sockets) and not policy.engine_socket:
        return False
    return any(_is_in(source, directory) for directory in allowed)


def hides_socket(source: str, sockets: list[str]) -> bool:
    """Whether the engine's socket is in this directory."""
    return source not in sockets and any(_is_in(socket, source) for socket in sockets)


def _is_in(path: str, directory: str) -> bool:
    return path == directory or path.startswith(directory.rstrip("/") + "/")


def explain_new_link(permission: Permission, source: str, path: str) -> str:
    """Explain that a stack's mount source now resolves to a path other than the granted one, and what to do about
    it."""
    revoke = command_line("permission", "revoke", permission.stack, cluster=permission.cluster.partition(":")[0])
    return (
        f"{source} now leads to {path}, which the stack may not use: remove the link, or, if you intended it, run "
        f"`sudo {revoke}` and then `sudo raftyard up`"
    )


def engine_sockets(socket: str) -> list[str]:
    """Resolve the paths of this socket and of the usual ones."""
    return [os.path.realpath(path) for path in (socket, *SOCKETS) if path]
