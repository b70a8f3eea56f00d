"""Adds the backups before a release to the verdict on it."""

from collections.abc import Iterable

from ..responses import ProblemView, ReleaseBackupView, RolloutView
from .facts import RolloutFacts


def add_backups(view: RolloutView, services: Iterable[RolloutFacts | None]) -> None:
    """Add the services' backups to the verdict, and say which of them have stopped the release. If the release has
    failed, also list the backups that would undo it."""
    for facts in services:
        if facts is None or "backups" not in facts:
            continue
        own, undoing = facts["backups"]["own"], facts["backups"]["undoing"]
        if own:
            view["backups"] = [*view.get("backups", ()), *own]
        if facts["backups"].get("has_failed_release"):
            view["problems"] += [_describe_failure(backup) for backup in own if backup["state"] == "failed"]
        if undoing and view["state"] == "failed":
            view["undoing_backups"] = [*view.get("undoing_backups", ()), *undoing]


def _describe_failure(backup: ReleaseBackupView) -> ProblemView:
    return {
        "kind": "release-backup-failed",
        "severity": "warning",
        "sentence": f"Release {backup['release']} cannot begin without a backup of {backup['volume']}.",
        "reason": f"The backup failed: {backup.get('problem', '').rstrip('.')}.",
        "command": "",
        "about": f"{backup['volume']} before release {backup['release']}",
    }
