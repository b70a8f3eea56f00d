"""Releases, their backups, and rollbacks."""

from typing import NotRequired, TypedDict

from .common import Metadata
from .problems import Danger


class ReleaseBackupView(TypedDict):
    """The backup of a volume before a release."""

    volume: str
    release: int
    state: str
    """`due`, `running`, `made` or `failed`."""
    is_progressing: NotRequired[bool]
    """While the release waits: whether the backup, or a job that it waits for, is making progress. That time does not
    count against the caller's time limit."""
    id: NotRequired[str]
    age_s: NotRequired[int]
    command: NotRequired[str]
    """The command that restores this backup. Afterwards, any later writes exist only in the replaced data."""
    problem: NotRequired[str]


class ReleaseView(TypedDict):
    """A deployment or a rollback that has changed a stack."""

    number: int
    outcome: str
    """The outcome for the services that the release has changed: `worked`, `in-progress`, `failed`, `crashing` if they
    passed their update but have kept crashing since their start, `overtaken` if they were replaced or removed without a
    result, or `untested` if none of them has had anything to run. A rollback has also failed if it has left a service
    broken."""
    untested: NotRequired[list[str]]
    """The changed services that have had no replicas, or no run of their schedule."""
    changes: dict[str, str]
    """By service, in words. Variables and secrets appear without their values."""
    images: dict[str, str]
    """By service: the exact image, or its name until a host has resolved that."""
    age_s: NotRequired[float]
    author: NotRequired[str]
    commit: NotRequired[str]
    """Ends with `-dirty` if the project had changes that were not committed."""
    restores: NotRequired[int]
    """For a rollback: the release to which it has returned, or 0 if that is unknown."""
    backups: NotRequired[list[ReleaseBackupView]]
    """The backups that were made before it."""


class ServiceBuild(TypedDict):
    """The build that a service has, or had when it was removed."""

    image: str
    force_update: int
    undone: list[str]
    """The builds that the user has rolled back, each as the ID of its upload, or else its `force_update`."""


class ReleaseList(TypedDict):
    """The releases of a stack, newest first."""

    stack: str
    metadata: Metadata
    results: list[ReleaseView]
    rollback_to: NotRequired[int]
    """The release to which a rollback would return."""
    builds: NotRequired[dict[str, ServiceBuild]]
    """By service, if a build has been rolled back."""


class RestoredVersion(TypedDict):
    """The version to which a service returns."""

    version: int
    """The number of the version, or 0 if it is unknown, or has been reused for another version since the service was
    removed."""
    image: str


class StackRollback(TypedDict):
    """The services that a rollback would bring back, change and remove."""

    version: int
    """The current version of the stack or service, or 0 if it has been removed."""
    release: NotRequired[int]
    """The release that returns, or 0 if that is unknown."""
    continues: NotRequired[bool]
    """Whether it only continues a rollback that has not succeeded yet."""
    changes: NotRequired[dict[str, str]]
    """By service, in words."""
    risks: NotRequired[list[str]]
    """The reasons why the rollback needs `confirm`: the sentences of the dangers that require it, and doubts about the
    target."""
    remarks: NotRequired[list[str]]
    """How the rollback deviates from its target: the guards and stops that it keeps, and what it repairs."""
    expired: NotRequired[list[str]]
    """The services that cannot return, because they were removed more than seven days ago."""
    restored: list[str]
    changed: list[str]
    removed: list[str]
    kept: NotRequired[list[str]]
    """The services that stay as they are, because no earlier version of them has served."""
    returns_to: NotRequired[dict[str, RestoredVersion]]
    """For each restored or changed service."""
    dangers: NotRequired[list[Danger]]
    """What it would destroy or expose."""
    undoing_backups: NotRequired[list[ReleaseBackupView]]
    """The backups from before the oldest release that it undoes. It does not restore them."""
