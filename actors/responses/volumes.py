"""Volumes, with their moves, copies and backups."""

from typing import Literal, NotRequired, TypedDict

from .changes import Done
from .common import Metadata
from .problems import Danger


class VolumeCopy(TypedDict):
    """The data that one engine has of a volume."""

    nodes: list[str]
    """The nodes that use this engine."""
    data: Literal["current", "other", "undecided", "old"]
    """current: replicas use it. undecided: several copies exist, and none has been chosen. old: the volume has moved
    away, and no replica has run with the new copy yet."""
    is_standby: NotRequired[bool]
    """A standby of the database keeps this other copy up to date."""
    is_missing: NotRequired[bool]
    """Something other than Raftyard has deleted this copy."""
    is_reachable: bool
    age_s: NotRequired[float | None]
    """The time since the copy was created."""
    size_mib: NotRequired[int | None]
    users: NotRequired[list[str]]
    """The services and containers that have it now."""


class VolumeMoveView(TypedDict):
    """The move of a volume to another node. If it has failed, replicas continue where they were."""

    node: str
    state: Literal["copying", "stopping", "finishing", "failed"]
    """copying: replicas keep running. stopping: they are being stopped. finishing: they wait for the last changes."""
    round: int
    """Each round copies what has changed since the previous one."""
    done_mib: int
    total_mib: int | None
    """In this round. None if it is not known yet."""
    volumes: list[str]
    """All that move together, because services use them together."""
    services: list[str]
    """The services that continue on the other node."""
    problem: str


class BackupSummary(TypedDict):
    """How safe the data of a volume is."""

    count: int
    age_s: int | None
    """The age of the newest backup, or None if there is no backup."""
    is_overdue: bool
    """Whether more than one backup has been due since the newest one."""
    checked_age_s: int | None
    """The time since a backup was last restored successfully, as a trial. None if that has not happened yet."""
    under_way: str
    """`backup`, `check`, `list`, `restore`, or empty."""
    problem: str
    """Why the last backup has failed, or the present job is stuck."""
    check_problem: str
    restore_problem: str
    to: NotRequired[str]
    """The repository, without credentials."""
    last_backup: NotRequired[str | None]
    next_backup: NotRequired[str | None]
    """None if none is scheduled."""
    lacks: NotRequired[list[str]]
    """The paths below the volume whose files the newest backup lacks."""
    cleanup_problem: NotRequired[str]
    """Why `keep` could not be applied."""
    is_empty: NotRequired[bool]
    is_unsaved: NotRequired[bool]
    """This field and the previous one describe the last backup, as in `VolumeSnapshot`."""


class PoolCopy(TypedDict):
    """The copy of a stack's volumes on another host."""

    node: str
    exists: bool
    """False until the first copy is complete."""
    age_s: float | None
    """How old the data in the copy is. None if there is no copy, or if that is unknown."""
    is_reachable: bool
    takes_over: bool
    """Whether the stack would continue there automatically."""
    problem: str
    """Why it does not keep up."""


class PoolView(TypedDict):
    """The volumes of a stack with copies, which are copied together."""

    stack: str
    copies: list[PoolCopy]


class VolumeSummary(TypedDict):
    """Where the data of a volume is: the nodes that can use it, the same in words, and all copies."""

    name: str
    nodes: list[str]
    where: str
    services: list[str]
    """The services that mount the volume."""
    copies: list[VolumeCopy]
    move: VolumeMoveView | None
    backups: NotRequired[BackupSummary]
    """Present if the volume has backup settings."""
    former_backups: NotRequired[BackupSummary]
    """Only if it has backups, but no service has their settings any more, as after `raftyard down`."""
    has_standbys: NotRequired[bool]
    """Only if it has the data of a database with standbys."""
    pool: NotRequired[PoolView]
    """Only if its stack has copies. These are not among `copies`, because they are no volumes of an engine."""
    removed_service: NotRequired[str]
    """Only for the anonymous volumes of a removed replica: its service."""
    kept_for_s: NotRequired[int]
    """The time until these anonymous volumes are deleted, unless the replica returns. A removed database's stay."""


class VolumeChoice(TypedDict):
    """What is lost if replicas continue with the data that a node has of a volume."""

    name: str
    node: str
    dangers: list[Danger]


class VolumeUsed(Done):
    """Replicas continue with the chosen data."""


class VolumeList(TypedDict):
    """The volumes that replicas have used, or that exist on an engine."""

    metadata: Metadata
    results: list[VolumeSummary]


class VolumeSnapshot(TypedDict):
    """A backup of a volume. node: where the data was. is_replaced: a restore has replaced this data."""

    id: str
    time: str
    age_s: NotRequired[int]
    node: str
    size_mib: int | None
    is_replaced: bool
    is_empty: NotRequired[bool]
    """It contains no file."""
    ends_history: NotRequired[bool]
    """Afterwards, the volume was emptied, created again or moved. `keep` does not remove this backup."""
    lacks: NotRequired[list[str]]
    """Only if it is incomplete: the paths below the volume whose files were in anonymous volumes."""
    is_damaged: NotRequired[bool]
    """restic has cut lost data out of its files. Restoring it needs `accept_loss`."""
    release: NotRequired[int]
    """It was made before this release, and stays as long as that is listed."""
    is_unsaved: NotRequired[bool]
    """Redis could not be made to save first, so its latest keys may be missing."""
    no_copy_reason: NotRequired[str]
    """Why no local copy could be made, so that the services were paused during the upload, or not at all."""
    is_unpaused: NotRequired[bool]
    """The services kept writing because of `no_copy_reason`, so the backup may be inconsistent."""
    follows_repair: NotRequired[bool]
    """The repository had lost data. This backup is complete, but earlier ones may not be."""


class VolumeBackups(TypedDict):
    """The backups of a volume, the newest first."""

    name: str
    service: str
    """The service that has the backup settings. Empty if no service has them any more."""
    to: str
    under_way: str
    """`backup`, `check`, `list`, `restore`, or empty."""
    problem: str
    """Why the last backup has failed. Empty if it has not."""
    restore_problem: str
    """Why the last restore has failed. Empty if it has not."""
    cleanup_problem: NotRequired[str]
    """Why `keep` could not be applied after the last backup."""
    restored_from: NotRequired[str]
    """The backup that is being restored, or was restored last."""
    to_restore: NotRequired[str]
    """The backup that a restore selects if it names none."""
    other_choice: NotRequired[str]
    """Another backup that users may prefer: a newer one that was skipped, or an older one with fewer flaws."""
    waits_for: NotRequired[str]
    """The volume whose job is using the repository."""
    stuck: NotRequired[str]
    """What the job is stuck at."""
    authorized_key: NotRequired[str]
    """For SFTP: the line for `~/.ssh/authorized_keys` on the server."""
    next_backup: str | None
    results: list[VolumeSnapshot]
    unlisted: NotRequired[int]
    """The number of further backups. restic lists their IDs, with which they can be restored, too."""
