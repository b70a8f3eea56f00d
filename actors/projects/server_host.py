"""Recognizes that a command runs on the server's own machine, and changes the permissions of stacks there."""

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
lazy import fcntl  # Windows lacks it.

import msgspec

from ..runtimes.permissions import (
    Permission,
    Policy,
    UnreadablePermissions,
    read_permissions,
    write_permissions,
)
from .errors import ProjectError


class ServerHost(msgspec.Struct, frozen=True, kw_only=True):
    """The host that answers a client, see `PermissionHost`."""

    installation: str = ""
    cluster: str = "0"
    folder: str = ""
    socket: str = ""
    policy: Policy = Policy()
    nodes: tuple[str, ...] = ()
    is_alone: bool = True
    published_at: str = ""
    permissions: tuple[Permission, ...] = ()

    @property
    def is_here(self) -> bool:
        """Whether the host is this machine, and this user may change its files. On any other machine, the folder would
        contain a different ID."""
        if not self.folder or not os.access(self.folder, os.W_OK):
            return False
        try:
            return Path(self.folder, "id").read_bytes().strip() == self.installation.encode()
        except OSError:
            return False

    def permissions_of(self, stack: str) -> list[Permission]:
        return [permission for permission in self.permissions if permission.stack == stack]

    def grant_permissions(self, granted: Sequence[Permission]) -> None:
        """Store permissions, in place of earlier ones for the same things. Raises ProjectError."""
        with self._editing_permissions() as stored:
            stored[:] = {(item.cluster, item.stack, item.name): item for item in (*stored, *granted)}.values()

    def revoke_permissions(self, revoked: Sequence[Permission]) -> None:
        """Delete permissions. Raises ProjectError."""
        with self._editing_permissions() as stored:
            stored[:] = [permission for permission in stored if permission not in revoked]

    @contextmanager
    def _editing_permissions(self) -> Iterator[list[Permission]]:
        folder = Path(self.folder)
        lock = os.open(Path(self.folder, "id"), os.O_RDONLY)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX)
            stored = [*read_permissions(folder)]
            yield stored
            write_permissions(folder, stored)
        except (OSError, UnreadablePermissions) as error:
            raise ProjectError(f"the permissions were not changed: {error}") from None
        finally:
            os.close(lock)
