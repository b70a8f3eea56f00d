"""Describes the backups that are made before releases."""

from collections.abc import Iterable, Sequence

import click

from raftyard.actors.parsing.printable import printable
from raftyard.actors.problems.words import span
lazy from raftyard.actors.responses import ReleaseBackupView

from ..wrapping import echo_wrapped


def describe_progress(backup: ReleaseBackupView) -> str:
    """Say how far a backup is, in words that follow the name of its volume."""
    if backup["state"] == "made":
        return f"backed up as {backup['id']}"
    if backup["state"] == "failed":
        return "not backed up"
    return "backing up" if backup["state"] == "running" else "waiting for its backup"


def summarize_backups(backups: Iterable[ReleaseBackupView]) -> str:
    """List backups briefly: `shop_data 4f2a9c1e, shop_files failed`."""
    return ", ".join([f"{backup['volume']} {backup.get('id', backup['state'])}" for backup in backups])


def echo_restore_advice(backups: Sequence[ReleaseBackupView], *, is_rolled_back: bool, err: bool = False) -> None:
    """Print how to restore the data that a release may have damaged before it was undone."""
    for backup in backups:
        if "command" not in backup:
            missing = f"{backup['volume']} has no backup from before release {backup['release']}"
            echo_wrapped(printable(f"{missing}: {backup.get('problem', '')}"), err=err)
    made = [backup for backup in backups if "command" in backup]
    if not made:
        return
    oldest = min(made, key=lambda backup: backup["release"])
    age = f" ({span(oldest['age_s'])} old)" if "age_s" in oldest else ""
    when = "restore" if is_rolled_back else "go back first, and then restore"
    echo_wrapped(f"If the data is damaged, {when} the backup from before release {oldest['release']}{age}:", err=err)
    for backup in made:
        click.echo(f"  {printable(backup['command'])}", err=err)
    echo_wrapped("Later writes are then only in the replaced data, which is backed up first.", err=err)
