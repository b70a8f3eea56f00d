"""What individual stacks may use on this host, beyond what its settings allow for all.

Like the settings, permissions are stored in a file on the host. The server only reads it, and no request changes it, so
granting a permission requires an account that can write to the server's data directory.
"""

import glob
import re
from collections.abc import Iterable
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Literal

import msgspec

from ..storage.durable_files import replace_file

FILE = "permissions.json"
_NAME_CHARACTER = re.compile(r"[\w.-]")
_PLACEHOLDER = re.compile(r"\{\{[^{}]*\}\}")
_NUMBER = re.compile(r"\d+")


class Policy(msgspec.Struct, frozen=True, kw_only=True):
    """What the server's settings allow the containers of all stacks."""

    mounts: tuple[str, ...] = ()
    """ALLOW_MOUNTS: the directories that may be mounted, including their subdirectories. The engine's socket is only
    allowed if it is named itself."""
    privileged: bool = False
    """ALLOW_PRIVILEGED: allows privileged containers, devices and powerful capabilities. It also allows all mounts,
    because such containers can read every file anyway."""
    engine_socket: bool = False
    """ALLOW_ENGINE_SOCKET: allows the engine's socket to be mounted."""


class Permission(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """One thing that a stack may use."""

    cluster: str
    """The cluster, in the form used by `ReplicaKey`."""
    stack: str
    kind: Literal["mount", "privilege"]
    name: str
    """The source of a mount, or a privilege such as `cap_add=SYS_ADMIN`."""
    path: str = ""
    """The path that the source resolved to when the permission was granted."""
    read_only: bool = False
    written: str = ""
    """The relative path by which the Compose file names the source."""

    def granted_path(self, source: str) -> str:
        """Return the path that a mount's source must resolve to. Empty if this permission is for something else."""
        if self.kind != "mount":
            return ""
        if source == self.name:
            return self.path
        start = self.name.find("{{")
        if start < 0 or not _fills_placeholders(source, self.name):
            return ""
        return self.path.partition("{{")[0] + source[start:]

    def allows_mount(self, source: str, actual: str, *, read_only: bool) -> bool:
        """Check whether this permission allows a mount whose source resolves to `actual`. A read-only symbolic link may
        switch to a newer version of its target, as certbot's links do."""
        granted = self.granted_path(source)
        if not granted or (self.read_only and not read_only):
            return False
        has_versions = self.read_only and self.name != self.path
        return actual == granted or (has_versions and _without_version(actual) == _without_version(granted))


def _without_version(path: str) -> tuple[str, str]:
    folder, _, name = path.rpartition("/")
    return folder, _NUMBER.sub("0", name)


class HostAccess(msgspec.Struct, frozen=True, kw_only=True):
    """The settings that decide what containers may access on a host. `folder` contains the file of permissions, and is
    empty if the engine cannot mount this machine's files. `socket` is the engine's."""

    folder: str = ""
    socket: str = ""
    policy: Policy = Policy()
    permissions: tuple[Permission, ...] = ()


class UnreadablePermissions(Exception):
    """The file of permissions is damaged. The message says what to do."""


class _Stored(msgspec.Struct, forbid_unknown_fields=True):
    format: Literal[1]
    permissions: tuple[Permission, ...]


def read_permissions(folder: Path) -> tuple[Permission, ...]:
    """Read the permissions of all stacks. Raises UnreadablePermissions."""
    try:
        return msgspec.json.decode((folder / FILE).read_bytes().decode("utf-8-sig"), type=_Stored).permissions
    except FileNotFoundError:
        return ()
    except (OSError, UnicodeDecodeError, msgspec.DecodeError) as error:
        raise UnreadablePermissions(
            f"{folder / FILE} cannot be read ({error}); delete it, and run `raftyard permission grant STACK` for each "
            "stack"
        ) from None


def write_permissions(folder: Path, permissions: Iterable[Permission]) -> None:
    """Replace the permissions of all stacks, in a file that the folder's owner can read. Raises OSError."""
    content = msgspec.json.format(msgspec.json.encode(_Stored(1, tuple(permissions))))
    replace_file(folder / FILE, content, owner=(folder.stat().st_uid, -1))


def _fills_placeholders(source: str, template: str) -> bool:
    """Check that a path only differs from a template by a plain name for each placeholder, in linear time."""
    literals = _PLACEHOLDER.split(template)
    if _NAME_CHARACTER.sub("", source) != _NAME_CHARACTER.sub("", "".join(literals)):
        return False  # This also keeps `*` from matching a slash.
    return fnmatchcase(source, "[A-Za-z0-9_]*".join(map(glob.escape, literals)))
