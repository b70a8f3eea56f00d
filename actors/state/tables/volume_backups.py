"""What the cluster knows about the backups of its volumes: the last ones, and what is being done."""

import re
from collections.abc import Iterable
from typing import Literal

import msgspec

from ..specs.backups import VolumeBackup
from ..values.volume_backups import EMPTY, AnonymousPath, BackupJobKind, Snapshot


class BackupJob(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """A backup, restore or other job that an engine is running for a volume.

    id: the log entry that requested the job. step: for a backup with `before`, whether that command is running or has
    run. For a restore: the step `before` finds the backup while the replicas still run, `snapshot` is the backup to
    restore, `node` is the node that was named, `is_automatic` means that a loss was the reason, and `accepts_loss`
    means that the current data is not backed up first.
    """

    id: int
    kind: BackupJobKind
    engine: str
    snapshot: str = ""
    node: str = ""
    is_automatic: bool = False
    step: Literal["", "before", "copy"] = ""
    is_cancelled: bool = False
    accepts_loss: bool = False
    release: int = 0
    """The release that waits for this backup."""
    follows_restore: bool = False
    """Whether this backup is only made because a restore has gone back. Any other job may take its place."""
    author: str = ""
    """The name of the token that has asked for it."""

    @property
    def holds_replicas(self) -> bool:
        return self.kind == "restore" and self.step != "before"


class BackupRecord(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """The backups of a volume. Times are in ms since 1970.

    handled_ms: scheduled times up to this time are done or were missed. ended_ms: when the last job ended. snapshots:
    the backups in the repository, the oldest first; None if they are not known. problem: why the last backup failed.
    checked_ms: when a backup was last restored to check it; check_problem: why that failed. restored, restored_ms: from
    which backup the data was restored, and when; restore_problem: why the last attempt failed.

    Invariants:
    - A volume has at most one `job`, so its backups, checks and restores never overlap.
    - Unknown is not empty: "there are no backups" may only be concluded while `is_listed`.
    - `is_missing` refers to the engine in `seen_on`, and is false without one.
    """

    volume: str
    handled_ms: int
    ended_ms: int = 0
    job: BackupJob | None = None
    snapshots: tuple[Snapshot, ...] | None = None
    problem: str = ""
    checked_ms: int = 0
    check_problem: str = ""
    restored: Snapshot | None = None
    restored_ms: int = 0
    restore_problem: str = ""
    to: str = ""
    """The repository that contains the snapshots."""
    unlisted: int = 0
    """The number of older backups that `snapshots` omits."""
    seen_on: str | None = None
    """The engine that has listed the present data. It must not create the volume again."""
    is_missing: bool = False
    """Whether that engine has lost the volume."""
    must_list: bool = False
    """Whether `snapshots` may be out of date."""
    identity: str = ""
    """The identity of a directory, once its engine has seen it."""
    restore_failed_ms: int = 0
    """The time of `restore_problem`, if it is known."""
    passed_before_ms: int = 0
    """When a check last succeeded. Only used while there is a `check_problem`."""
    awaits_restore: bool = False
    """The cluster was restored, and its leader restores this volume as soon as its backups are known."""
    repeated_jobs: tuple[str, ...] = ()
    """The jobs that had to run again after the last restore."""
    empty: tuple[AnonymousPath, ...] = ()
    """The anonymous volumes of its services that had no files which the last backup lacks."""
    cleanup_problem: str = ""
    """Why `keep` could not be applied after the last backup."""
    access: str = ""
    """`VolumeBackup.access` at the start of the last job. Empty if that was under older rules."""
    has_gone_back: bool = False
    """Whether an earlier backup than the newest was restored, and none has been made since."""
    failed_for_release: bool = False
    """Whether only backups before releases have had the `problem`. They are not repeated."""

    def was_read_with(self, settings: VolumeBackup) -> bool:
        """Check whether the last job had the address and the credentials of these settings."""
        return self.to == settings.to and self.access in ("", settings.access)

    def without_outdated_problem(self, settings: VolumeBackup) -> BackupRecord:
        """Return the record as users see it. A failure with other settings says nothing about these."""
        return self if not self.problem or self.was_read_with(settings) else msgspec.structs.replace(self, problem="")

    @property
    def passed_ms(self) -> int:
        """When a backup was last restored successfully to check it. 0: never."""
        return self.passed_before_ms if self.check_problem else self.checked_ms

    @property
    def is_listed(self) -> bool:
        """Whether the repository has said which backups it has."""
        return self.snapshots is not None and not self.must_list

    @property
    def may_have_backups(self) -> bool:
        return not self.is_listed or any(snapshot.history != EMPTY for snapshot in self.snapshots or ())

    @property
    def newest(self) -> Snapshot | None:
        return next((snapshot for snapshot in reversed(self.snapshots or ()) if not snapshot.is_replaced), None)

    @property
    def to_restore(self) -> Snapshot | None:
        """The backup that a log entry of version 0.6 or earlier restores if it names none. Newer entries contain the
        choice made by `leader/volumes/restore_choice.py`."""
        backups = [
            snapshot for snapshot in self.snapshots or () if not snapshot.is_replaced and snapshot.history != EMPTY
        ]
        backups = [snapshot for snapshot in backups if not snapshot.lacks] or backups
        return backups[-1] if backups else self.newest

    def with_other_data(self) -> BackupRecord:
        """Return the record after the volume was restored, or a user has chosen its data. The engine may not list the
        volume yet."""
        return msgspec.structs.replace(
            self, seen_on=None, identity="", is_missing=False, must_list=False, awaits_restore=False
        )

    def find(self, id: str) -> Snapshot | None:
        """Find a backup by its ID or a prefix of it. An empty ID selects `to_restore`. If the ID may belong to an
        unlisted backup, return a placeholder, which the engine looks up."""
        if not id:
            return self.to_restore
        found = [snapshot for snapshot in self.snapshots or () if snapshot.id.startswith(id)]
        if not found and self.unlisted and re.fullmatch("[0-9a-f]{8,64}", id):
            return Snapshot(id=id, time_ms=0)
        return found[0] if len(found) == 1 else None


def restoring(records: Iterable[BackupRecord]) -> dict[str, str]:
    """The volumes that are being restored, and where."""
    return {
        record.volume: record.job.node for record in records if record.job is not None and record.job.holds_replicas
    }
