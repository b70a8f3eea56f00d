"""What the state records of releases, and of the versions of services that they consist of."""

from typing import Literal

import msgspec

from ..specs.service import ServiceSpec

ADDED, REMOVED = ("added",), ("removed",)
"""The values in `Release.changes` for a service that the release has added or removed."""
RESCALED = ("replicas",)
"""The value in `Release.changes` for a service of which only the number of replicas has changed."""

RollbackKind = Literal["plain", "selected", "on-failure"]
"""How a rollback was requested: without a target, with one, or by a deployment that has failed."""

Progress = Literal["starting", "pending", "worked", "failed"]
"""How far a version has come. starting: it has replaced nothing, and nothing holds its first replicas back."""


class Origin(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """The log entry of a user's change, with its time since 1970, its author and its Git commit, if they are known."""

    index: int = 0
    at_ms: int = 0
    author: str = ""
    commit: str = ""


class Runs(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """How the replicas of a version have run since its start. Once one of them `has_lasted`, nothing else matters."""

    started_ms: int | None = None
    """When the version first started, on the cluster clock. It is recorded before a restart hides it."""
    crashes: int = 0
    durations_ms: tuple[int, ...] = ()
    """The time until each of the last crashes."""
    keeps_crashing: bool = False
    has_lasted: bool = False


class Version(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """A spec and an exact image that a service has had. Restarts, scaling, and `down` followed by `up` do not create a
    new version. `progress` and `runs` are final once another version has replaced this one."""

    id: int
    """Its position among the versions of its service, from 1."""
    release: int
    """The release that introduced this version, or 0 if it is older than all releases."""
    spec: ServiceSpec
    image: str = ""
    """The pinned image. Empty until a host has resolved it."""
    progress: Progress = "pending"
    runs: Runs = Runs()
    is_fallback: bool = False
    """Whether an automatic rollback has returned to this version. Such a rollback does not count as a release."""
    service_number: int = -1
    number: int = 0
    """The first `Service.version` that this version had in the service with `service_number`. The count starts again
    when a removed service returns."""
    template: int = 0
    has_volumes: bool = False
    token_guards: tuple[str, ...] = ()
    like_compose: bool = False
    trial: Literal["", "due", "failed"] = ""
    """Set if the version only counts as `worked` because it had nothing to run. due: it has had no replicas, or no
    scheduled run. failed: all scheduled runs have failed."""

    @property
    def is_sound_fallback(self) -> bool:
        """Whether an automatic rollback has returned to this version, and it runs without crashes."""
        return self.is_fallback and self.has_worked and not self.runs.crashes

    @property
    def has_worked(self) -> bool:
        return self.progress == "worked" and not self.runs.keeps_crashing

    @property
    def has_failed(self) -> bool:
        return self.progress == "failed" or self.runs.keeps_crashing


class ReleaseBackup(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """The backup of a volume before a release. Once it is made, it has a `snapshot`, with its time since 1970."""

    volume: str
    state: Literal["due", "running", "made", "failed"] = "due"
    snapshot: str = ""
    time_ms: int = 0
    problem: str = ""

    @property
    def has_ended(self) -> bool:
        return self.state in ("made", "failed")


class BackupWait(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """Services whose new versions wait for backups (`state/releases/backups.py`)."""

    release: int
    """The first release that waits. Later releases share its backups."""
    index: int = 0
    """The last entry that has added services."""
    services: tuple[str, ...] = ()
    within_s: float = 0.0
    until_ms: int = 0
    """On the cluster clock. 0 until the leader has set it."""
    backups: tuple[ReleaseBackup, ...] = ()


class ReleaseObstacle(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """A problem of a service that keeps a release from succeeding (`state/releases/verdicts.py`)."""

    kind: str
    failure: str = ""
    """Its sentence, once it has failed the release."""
    spares_version: bool = False
    """Whether it is no fault of the service's version, so that a rollback can return to that version."""
    index: int = 0
    """The log entry that has recorded it."""


class Release(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """The state of a stack after a user's change. `Timeline.judge_release` derives its outcome from `failures`, and
    from the versions of the services in `changes` and `retried`."""

    number: int
    origin: Origin
    services: dict[str, int]
    """The ID of each service's version, or 0 if the service has expired."""
    changes: dict[str, tuple[str, ...]] = {}
    """By service: ADDED, REMOVED, or the names of fields such as `image` and `env.LOG_LEVEL`."""
    restores: int | None = None
    """For a rollback: the release to which it returns, or 0 if that is unknown."""
    restores_one_service: bool = False
    restores_failure: bool = False
    """Whether the user has chosen a rollback target that had not worked."""
    lost_failure: bool = False
    """Whether it has failed because of a service that has since expired, or, under rules 19, got another
    dependency."""
    rescaled: dict[str, tuple[int, int]] = {}
    """The number of replicas before and after the release, for each service whose number the file has changed."""
    withdrawn_volumes: dict[str, tuple[str, ...]] = {}
    """See `Definition`."""
    document: str = ""
    variables: dict[str, str] = {}
    absent: tuple[str, ...] = ()
    """Services that the release's file has kept while they were down. They become part of the release when they
    return."""
    backups: tuple[ReleaseBackup, ...] = ()
    rollback_kind: RollbackKind = "plain"
    retried: tuple[str, ...] = ()
    """The services that it has deployed unchanged, and whose versions had not worked yet."""
    failures: tuple[str, ...] = ()
    """The services that were failing in it when a newer release arrived. No retry clears them any more."""
    obstacles: dict[str, ReleaseObstacle] = {}
    """By service."""


class SavedReleases(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """The releases of a stack, or of a service without a stack, as stored in a snapshot. Equal specs and documents are
    stored only once, in `specs` and `documents`. Each version and release is paired with a position in these lists
    instead."""

    subject: tuple[str, str]
    last_change: Origin
    specs: tuple[ServiceSpec, ...]
    documents: tuple[str, ...]
    versions: dict[str, list[tuple[int, Version]]]
    releases: list[tuple[int, Release]]
    backup_within_s: float = 0.0
    backup_wait: BackupWait | None = None
