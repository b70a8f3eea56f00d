"""Adds the backups before a release to the verdict on it."""

from __future__ import annotations

from collections.abc import Iterable

from ..responses import ProblemView, ReleaseBackupView, RolloutView
from .facts import RolloutFacts


def add_backups(view: RolloutView, services: Iterable[RolloutFacts | None]) -> None:
    """Add the services' backups to the verdict. A failed backup is a warning. If the release has failed, also list the
    backups that would undo it."""
    for facts in services:
        if facts is None or "backups" not in facts:
            continue
        own, undoing = facts["backups"]["own"], facts["backups"]["undoing"]
        if own:
            view["backups"] = [*view.get("backups", ()), *own]
            failed = [backup for backup in own if backup["state"] == "failed"]
            is_required = facts["backups"].get("has_failed_release", False)
            view["problems"] += [_warn_of_failure(backup, is_required=is_required) for backup in failed]
        if undoing and view["state"] == "failed":
            view["undoing_backups"] = [*view.get("undoing_backups", ()), *undoing]


def _warn_of_failure(backup: ReleaseBackupView, *, is_required: bool) -> ProblemView:
    reason = f"The backup failed: {backup.get('problem', '').rstrip('.')}."
    if not is_required:
        reason += " With `before_release: required`, it may pause for longer, and no release goes ahead without it."
    outcome = "cannot begin" if is_required else "went ahead"
    return {
        "kind": "release-backup-failed",
        "severity": "warning",
        "sentence": f"Release {backup['release']} {outcome} without a backup of {backup['volume']}.",
        "reason": reason,
        "command": "",
        "about": f"{backup['volume']} before release {backup['release']}",
    }
