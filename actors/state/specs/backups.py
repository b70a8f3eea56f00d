"""How the data of a service's volumes is backed up, with restic, and what happens if it is lost."""

from collections.abc import Sequence
from hashlib import sha256
from typing import Annotated

import msgspec

from .bounds import Count, between

MAX_PROJECT_PATH = 1_000


class _Settings(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, forbid_unknown_fields=True):
    """Unknown fields in the log are errors, as in `service.py`."""


class Keep(_Settings, frozen=True, kw_only=True):
    """How many backups are kept: the `last` few, and the newest one in each of the given number of hours, days, weeks,
    months and years. If no number is given, all backups are kept."""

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
    `before_timeout_s`. pause: the volume's writers are paused even without a local copy, and then during the upload. A
    deployment sets it for a database (`frontdoor/services/backup_settings.py`). never_pause: the user has written
    `pause: false`. With neither, see `volumes/backup_users.py`. env: variables for restic, such as the credentials of
    S3. restore_after_s: after the host with the data has been down for this time, the service continues with the newest
    backup on another one. None: it waits for its host. project_path: for a directory, its path as written in the
    Compose file. Its backups can also be found by this path and its stack.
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
    project_path: Annotated[str, msgspec.Meta(max_length=MAX_PROJECT_PATH)] = ""
    never_pause: bool = False
    required_for_release: bool = False
    """Whether the backup before a release may pause for longer than 5 s."""

    @property
    def states_pause(self) -> bool:
        return self.pause or self.never_pause

    @property
    def access(self) -> str:
        """A digest of the settings that decide which backups are found. It is stored, so a change needs new rules."""
        settings = self.to, self.password, self.env, self.project_path
        return sha256(msgspec.json.encode(settings, order="sorted")).hexdigest()[:16]

    @property
    def is_sftp(self) -> bool:
        return self.to.startswith("sftp:")

    def is_in(self, repository: str) -> bool:
        return self.to.rstrip("/") == repository.rstrip("/")


class RedisServer(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """A Redis service that has to save its data to disk before its volume is backed up. `port` and `password` are taken
    from its command."""

    service: str
    port: str
    password: str = ""


def keep_backup_additions(backups: Sequence[VolumeBackup], stored: Sequence[VolumeBackup]) -> tuple[VolumeBackup, ...]:
    """Take `pause` and `project_path` from the stored settings wherever these backups leave them open."""
    by_volume = {backup.volume: backup for backup in stored}
    completed = []
    for backup in backups:
        known = by_volume.get(backup.volume, backup)
        if not backup.states_pause:
            backup = msgspec.structs.replace(backup, pause=known.pause, never_pause=known.never_pause)
        completed.append(msgspec.structs.replace(backup, project_path=backup.project_path or known.project_path))
    return tuple(completed)
