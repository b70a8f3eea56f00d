"""The backups of volumes as commands and engines describe them."""

from collections.abc import Iterable
from typing import Literal

import msgspec

from ..specs.directories import contains

BackupJobKind = Literal["backup", "check", "list", "restore"]
"""check: read and verify all data of the newest backup. list: read which ones the repository contains. restore:
replace the data of the volume, whose replicas wait for that."""
EMPTY = "empty"
"""The value of `Snapshot.history` for all backups that contain no files."""
CANCELLED = "it was cancelled"
IN_TRIAL = "this cluster was restored as a trial, and makes no backups"
CUT_ADVICE = "choose another backup, or add --accept-loss to restore what is left"


def describe_cut(id: str) -> str:
    return f"the backup {id} is damaged: restic has cut lost data out of its files"


class Snapshot(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """A backup of a volume.

    id: restic's snapshot ID. time_ms: since 1970. node: where the data was. size_mib: None if it is not known.
    is_replaced: a restore has replaced this data, so it is only restored again if a user asks for it. history: equal
    for backups of the same directory; it changes when the volume is created again or moves. lacks: the paths below the
    volume whose files were in anonymous volumes, and were left out, as by version 0.9 and earlier. If there are any,
    the backup is incomplete.
    """

    id: str
    time_ms: int
    node: str = ""
    size_mib: int | None = None
    is_replaced: bool = False
    history: str = ""
    lacks: tuple[str, ...] = ()
    release: int = 0
    """The release before which it was made."""
    is_unsaved: bool = False
    """Whether a Redis server could not be made to save before the backup, so that its latest keys may be missing."""
    no_copy_reason: str = ""
    """Why no local copy could be made, so that the services were paused during the upload, or not at all."""
    follows_repair: bool = False
    """Whether the repository had lost data, which earlier backups may lack."""
    follows_restore: bool = False
    """Whether it was only made because a restore had gone back to an earlier backup."""
    is_unpaused: bool = False
    """Whether the services kept writing because of `no_copy_reason`."""
    is_cut: bool = False
    """Whether restic has cut lost data out of it, so that files are truncated or missing. Users see it as damaged."""

    @property
    def is_extra(self) -> bool:
        """Whether it does not count for `keep`."""
        return bool(self.release) or self.follows_restore


class AnonymousPath(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """A path at which a service has an anonymous volume, if the service also uses a volume with backups. `is_below`
    means that the image declares the path within the backed-up volume, so users expect its files in the backup."""

    service: str
    path: str
    is_below: bool = False


class ReplicaMount(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """A replica that mounts a volume with backups at `target`. Its anonymous volumes below that are part of the
    backups. number: the service's `data_number`. inner: where it mounts something else below `target`."""

    service: str
    number: int
    slot: int
    target: str
    inner: tuple[str, ...] = ()

    def encloses(self, path: str) -> bool:
        """Check whether an anonymous volume at this path is below the volume."""
        is_below = path != self.target and contains(self.target, path)
        return is_below and not any(contains(other, path) for other in self.inner)


def is_enclosed(anonymous: AnonymousPath, mounts: Iterable[ReplicaMount]) -> bool:
    """Check whether anonymous volumes are below one of these mounts."""
    return any(mount.service == anonymous.service and mount.encloses(anonymous.path) for mount in mounts)


class SshKey(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """The key with which all hosts of a cluster log in to SFTP servers, in the formats of OpenSSH."""

    private: str
    public: str

    @property
    def authorized_line(self) -> str:
        """The line for the server's `authorized_keys`. It allows nothing but SFTP."""
        return f'restrict,command="internal-sftp" {self.public} raftyard'
