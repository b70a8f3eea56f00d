"""Validates the settings for backups of volumes, except for schedules, which the leader parses."""

import re
from collections.abc import Iterator, Mapping

from ..state.specs.backups import VolumeBackup
from ..state.specs.service import ServiceSpec
from ..state.specs.volumes import staying_mounts
from .errors import InvalidCall, did_you_mean

SCHEMES = ("sftp", "s3", "rest", "b2", "azure", "gs", "swift")
"""Repositories for which restic needs no other program than ssh."""
EXAMPLE = "write a directory such as /srv/backups, or for example sftp:backup@10.0.0.9:/srv/backups"
PASSWORD_HINT = "add for example password: ${BACKUP_PASSWORD}, and keep it outside of the cluster as well"
_SFTP = re.compile(r"(//)?([^@/:\s-][^@/:\s]*@)?[A-Za-z0-9\[][^\s]*")
VARIABLES = (
    *("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_DEFAULT_REGION"),
    *("B2_ACCOUNT_ID", "B2_ACCOUNT_KEY", "AZURE_ACCOUNT_NAME", "AZURE_ACCOUNT_KEY", "AZURE_ACCOUNT_SAS"),
    *("GOOGLE_PROJECT_ID", "GOOGLE_ACCESS_TOKEN", "RESTIC_REST_USERNAME", "RESTIC_REST_PASSWORD"),
    *("ST_AUTH", "ST_USER", "ST_KEY", "OS_AUTH_URL", "OS_REGION_NAME", "OS_USERNAME", "OS_PASSWORD"),
    *("OS_TENANT_NAME", "OS_PROJECT_NAME", "OS_USER_DOMAIN_NAME", "OS_PROJECT_DOMAIN_NAME"),
)
"""The variables that users may set, which are all credentials. Others could make restic run programs or read the
machine's files."""


def with_stated_pause(backup: object) -> object:
    """Record an explicit `pause` in the JSON of a backup as `never_pause`, because a spec cannot tell `pause: false`
    from the default."""
    if not isinstance(backup, Mapping) or not isinstance(backup.get("pause"), bool):
        return backup
    return {**backup, "never_pause": not backup["pause"]}


def backup_faults(spec: ServiceSpec) -> Iterator[InvalidCall]:
    """Yield the errors in the backups of a service."""
    named = {mount.source for mount in staying_mounts(spec.volumes)}
    known: set[str] = set()
    for i, backup in enumerate(spec.backups):
        path = f"$.backups[{i}]"
        if spec.is_global:
            yield InvalidCall(path, "volumes of global services cannot be backed up", "use mode replicated")
        if backup.volume not in named:
            hint = (
                f"name one of {', '.join(sorted(named))}" if named else "mount a named volume or a writable directory"
            )
            yield InvalidCall(f"{path}.volume", f"the service has no volume {backup.volume[:100]!r}", hint)
        if backup.volume in known:
            message = f"{backup.volume[:100]} has several backups"
            yield InvalidCall(f"{path}.volume", message, "list each volume once")
        known.add(backup.volume)
        if backup.required_for_release and not backup.before_release:
            yield InvalidCall(f"{path}.before_release", "a backup that is required cannot be off", "remove one of them")
        yield from repository_faults(backup, path)


def repository_faults(backup: VolumeBackup, path: str) -> Iterator[InvalidCall]:
    """Yield the errors in the address and the credentials of a repository."""
    scheme, colon, place = backup.to.partition(":")
    is_folder = backup.to.startswith("/") and len(backup.to) > 1 and not colon
    is_elsewhere = scheme in SCHEMES and place and (scheme != "sftp" or _SFTP.fullmatch(place))
    if not is_folder and not is_elsewhere:
        yield InvalidCall(f"{path}.to", f"{backup.to[:100]!r} is not a place for backups", EXAMPLE)
    if not backup.password.strip():
        yield InvalidCall(f"{path}.password", "backups are encrypted and need a password", PASSWORD_HINT)
    for name, value in backup.env.items():
        if name not in VARIABLES or "\0" in value:
            hint = did_you_mean(name, VARIABLES, "use for example AWS_ACCESS_KEY_ID")
            yield InvalidCall(f"{path}.env", f"{name[:100]!r} is not a credential for backups", hint)
