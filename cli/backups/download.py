"""Reads a backup of the cluster from a restic repository. It only writes there to rebuild an unreadable index."""

import os
from pathlib import Path
from tempfile import TemporaryDirectory

import msgspec

from raftyard.actors.causes.other_programs import is_login_refused, is_password_wrong
from raftyard.actors.runtimes.interface import BackupTask, EngineConflict, EngineRefused
from raftyard.actors.runtimes.restic.host_memory import HostMemory
from raftyard.actors.runtimes.restic.jobs import open_repository
from raftyard.actors.runtimes.restic.losses import make_index_readable
from raftyard.actors.runtimes.restic.output import Stored
from raftyard.actors.runtimes.restic.texts import read_text
from raftyard.actors.state.specs.backups import VolumeBackup
from raftyard.actors.state.specs.credentials import hidden_text
from raftyard.actors.state.values.cluster_backups import NAME
from raftyard.actors.state.values.commands import RULES
from raftyard.actors.state.values.volume_backups import EMPTY, Snapshot, describe_cut
from raftyard.server.archive import FORMAT, ClusterArchive
lazy from raftyard.actors.runtimes.processes.volume_backups import LocalPlace  # Windows cannot import it.

from ..errors import Failed
from ..install.ssh_agent import agent_variable

MAX_LISTED = 100


class _Version(msgspec.Struct):
    format: int
    rules: int
    raftyard: str


def download_archive(access: VolumeBackup, id: str | None, *, is_trial: bool) -> tuple[Snapshot, ClusterArchive]:
    """Return the backup with this ID, or the latest whole one that has services. Raises Failed."""
    os.environ.update(agent_variable(os.environ, os.getppid()))
    task = BackupTask(
        kind="list", volume=NAME, name=NAME, node="this server", settings=access, is_first=True, is_read_only=is_trial
    )
    try:
        with TemporaryDirectory(prefix="raftyard-") as name:
            folder = Path(name)
            with open_repository(task, LocalPlace(task, folder, folder), HostMemory(folder)) as repository:
                if not repository.open():
                    raise Failed(f"there is no repository at {hidden_text(access.to)}; check its address")
                make_index_readable(repository)
                selected = _select_backup(repository.snapshots().backups, id)
                if repository.cuts.is_cut(selected):
                    raise Failed(f"{describe_cut(selected.id[:8])}; select another one with --backup ID")
                return selected.as_backup(), decode_archive(read_text(repository, selected))
    except (EngineConflict, EngineRefused) as error:
        raise Failed(f"{hidden_text(access.to)} cannot be read: {error}\n  {_advise(access, str(error))}") from None


def _advise(access: VolumeBackup, problem: str) -> str:
    if is_login_refused(problem):
        return "connect to this server with `ssh -A`, or put a key for the backup account into ~/.ssh"
    if is_password_wrong(problem) or access.env or access.to.startswith(("/", "sftp:")):
        return "nothing was changed"
    # sudo-rs ignores -E.
    return (
        "if the storage needs credentials, export them, and name them to sudo, as in: "
        "sudo --preserve-env=AWS_ACCESS_KEY_ID,AWS_SECRET_ACCESS_KEY raftyard …"
    )


def _select_backup(backups: list[Stored], id: str | None) -> Stored:
    if not backups:
        raise Failed(
            "the repository has no backup of a cluster; if it has volumes, deploy your Compose files with the same "
            "stack names, and run `raftyard volume restore VOLUME`"
        )
    if id is None:
        filled = [backup for backup in backups if backup.tag("history") != EMPTY] or backups
        return ([backup for backup in filled if not backup.is_cut] or filled)[-1]
    found = [backup for backup in backups if backup.id.startswith(id)]
    if len(found) != 1:
        lines = [f"{backup.id[:8]}  {backup.time[:19]}" for backup in backups[-MAX_LISTED:]]
        raise Failed("\n  ".join([f"the repository has no backup {id} of the cluster; select one of these:", *lines]))
    return found[0]


def decode_archive(text: str) -> ClusterArchive:
    """Decode a cluster backup from its JSON text. Raises Failed if it is unreadable or needs a newer Raftyard."""
    try:
        version = msgspec.json.decode(text, type=_Version)
        if version.format > FORMAT or version.rules > RULES:
            raise Failed(f"this backup needs a newer Raftyard; install version {version.raftyard} or later")
        return msgspec.json.decode(text, type=ClusterArchive)
    except msgspec.DecodeError as error:
        raise Failed(f"this backup cannot be read: {error}; select another one with --backup ID") from None
