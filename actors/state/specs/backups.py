"""How the data of a service's volumes is backed up, with restic, and what happens if it is lost."""

from __future__ import annotations

from typing import Annotated

import msgspec

from .bounds import Count, between


class _Settings(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, forbid_unknown_fields=True):
    """Unknown fields in the log are errors, as in `service.py`."""


class Keep(_Settings, frozen=True, kw_only=True):
    """How many backups are kept: the last ones, and the last one of each of so many hours, days, … Without any number,
    all are kept."""

    last: Count = 0
    hourly: Count = 0
    daily: Count = 0
    weekly: Count = 0
    monthly: Count = 0
    yearly: Count = 0


class VolumeBackup(_Settings, frozen=True, kw_only=True):
    """The backups of a volume that the service mounts.

    volume: the `source` of its mount. to: a directory of the host, or a repository in restic's notation, such as
    `sftp:backup@10.0.0.9:/srv/backups`. schedule: as for cron services; empty: only on request. before: a command that
    runs in a replica of the service before the copy, for example to write a dump into the volume; it is ended after
    `before_timeout_s`. pause: replicas that use the volume are paused while the last changes are copied. env: variables
    for restic, such as the credentials of S3.
    restore_after_s: after the host with the data has been down for this time, the service continues with the newest
    backup on another one. None: it waits for its host.
    """

    volume: str
    to: str
    password: str = ""
    schedule: str = ""
    time_zone: str = "UTC"
    keep: Keep = Keep()
    before: tuple[str, ...] = ()
    pause: bool = False
    env: dict[str, str] = {}
    restore_after_s: Annotated[float, between(0, 1_000_000_000)] | None = None
    before_timeout_s: Annotated[float, between(1, 1_000_000)] = 3_600.0
    before_release: bool = True
    """Whether a release that may change the data waits for a backup."""

    @property
    def is_sftp(self) -> bool:
        return self.to.startswith("sftp:")

    def is_in(self, repository: str) -> bool:
        return self.to.rstrip("/") == repository.rstrip("/")
