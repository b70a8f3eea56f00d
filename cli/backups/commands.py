"""`raftyard backup`, `restore`, `recover` and `rotate-key`: work with the data of a whole cluster."""

import re
from collections.abc import Callable
from pathlib import Path
from shlex import quote
from typing import Any

import click

lazy from raftyard.actors.storage.encryption import Cipher
lazy from raftyard.server.encryption_key import add_key, open_cipher

from ..errors import Invalid
from ..server_options import read_data_options, with_stored_data
from ..wrapping import echo_wrapped
lazy from . import files, recovery
lazy from .installed_data import become_owner_of, settings_for
lazy from .schedule import manage_backups
lazy from .whole_cluster import restore_cluster

_password_stdin = click.option(
    "--password-stdin",
    is_flag=True,
    help="Read the repository's password from standard input [default: RESTIC_PASSWORD, or ask for it].",
)


@click.command("backup")
@click.argument("file", required=False, type=click.Path(dir_okay=False, path_type=Path))
@click.option("--to", metavar="REPOSITORY", help="Back up to this restic repository, now and on a schedule.")
@click.option("--schedule", metavar="CRON", help="With --to: when to back up, in UTC [default: every hour].")
@_password_stdin
@click.option("--now", is_flag=True, help="Make the scheduled backup now.")
@click.option("--show", is_flag=True, help="Show the latest backup, and what a restore needs.")
@click.option("--stop", is_flag=True, help="End the schedule. Existing backups are kept.")
@with_stored_data
def backup(
    file: Path | None,
    to: str | None,
    schedule: str | None,
    password_stdin: bool,
    data: Path | None,
    ephemeral: bool,
    **flags: bool,
) -> None:
    """Back up the cluster: its stacks, secrets and certificates.

    With --to, the server regularly stores an encrypted backup, including its settings, in a restic repository. With
    FILE, a single backup is written to that new file, whether or not the server is running.

    The data in volumes is backed up separately; see `raftyard help volume`.
    """
    actions = [name for name, given in {"file": file, "to": to, **flags}.items() if given]
    if len(actions) != 1:
        raise click.UsageError("Specify one of FILE, --to REPOSITORY, --now, --show and --stop.")
    if not to and (schedule or password_stdin):
        raise click.UsageError("--schedule and --password-stdin need --to REPOSITORY.")
    if file is not None:
        _point_out_bare_name(str(file))
        _carry_out(lambda folder, cipher: files.backup(folder, file, cipher), data, ephemeral)
    elif any(read_data_options(data, ephemeral)):
        raise Invalid(f"--{actions[0]} uses the running server; omit --data and --ephemeral")
    else:
        manage_backups(actions[0], to or "", schedule or "", reads_stdin=password_stdin)


def _point_out_bare_name(file: str) -> None:
    """Point out that a bare word is taken as a file, because it may have been meant as a verb or a volume."""
    if re.fullmatch(r"[\w-]+", file):
        meant = {"now": "--now", "show": "--show", "list": "--show", "stop": "--stop"}.get(file)
        other = f"did you mean `raftyard backup {meant}`?"
        if meant is None:
            other = f"for a volume, use `raftyard volume backup {quote(file)}`"
        echo_wrapped(f"raftyard: {file} is taken as the file for a backup without volumes; {other}", err=True)


@click.command("restore")
@click.argument("file", required=False, type=click.Path(exists=True, dir_okay=False, path_type=Path))
@click.option("--from", "repository", metavar="REPOSITORY", help="Restore everything from this restic repository.")
@click.option("--backup", metavar="ID", help="Use this backup of the cluster [default: the latest that is not empty].")
@click.option("--trial", is_flag=True, help="Restore as a test, without backups, schedules or outside access.")
@_password_stdin
@click.option("-y", "--yes", "is_sure", is_flag=True, help="Do not ask for confirmation.")
@with_stored_data
def restore(file: Path | None, repository: str | None, data: Path | None, ephemeral: bool, **options: Any) -> None:
    """Restore a cluster from its backup.

    With --from, an empty installed server gets the cluster's stacks, secrets, certificates and settings, and the latest
    backup of each volume. For a server that you start yourself, add --data. FILE is restored into an empty data
    directory, without settings and volumes.
    """
    if file is not None and not (repository or any(options.values())):
        _carry_out(lambda folder, cipher: files.restore(file, folder, cipher), data, ephemeral, must_exist=False)
        return
    data, ephemeral = read_data_options(data, ephemeral)
    if file is not None or not repository or ephemeral:
        raise click.UsageError("Specify either FILE, or --from REPOSITORY with its options.")
    restore_cluster(repository, data, **options)


@click.command("recover")
@click.option("--accept-loss", is_flag=True, help="Perform the recovery. By default, only show what may be lost.")
@with_stored_data
def recover(accept_loss: bool, data: Path | None, ephemeral: bool) -> None:
    """Recover the cluster on this host after most hosts are lost.

    Use this only if they will never return, and stop the server first. This host then continues alone.
    """
    recover_data = recovery.recover  # The owner of the data may not be allowed to import it.

    def as_owner(folder: Path, cipher: Cipher | None) -> str:
        become_owner_of(folder)
        return recover_data(folder, cipher, accepts_loss=accept_loss)

    _carry_out(as_owner, data, ephemeral)


@click.command("rotate-key")
def rotate_key() -> None:
    """Add a new encryption key at the top of KEY_FILE.

    At its next start, the server encrypts all of its data with the new key. Older backups still need the old keys.
    """
    key_file = settings_for(None).key_file
    if key_file is None:
        raise Invalid("KEY_FILE names no file, so nothing is encrypted; set it in .env or the environment")
    add_key(key_file, click.echo)


def _carry_out(
    action: Callable[[Path, Cipher | None], str], data: Path | None, ephemeral: bool, *, must_exist: bool = True
) -> None:
    """Run a command on the data directory, and print its result in one line."""
    data, ephemeral = read_data_options(data, ephemeral)
    if ephemeral:
        raise Invalid("--ephemeral stores nothing that could be backed up; specify the data directory with --data")
    settings = settings_for(data, must_exist=must_exist)
    assert settings.data_dir is not None
    click.echo(action(settings.data_dir, open_cipher(settings.key_file, settings.data_dir, click.echo)))
