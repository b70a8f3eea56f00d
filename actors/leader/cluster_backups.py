"""Says when the cluster's own backup is due, and what is wrong with it."""

from collections.abc import Iterator

from ..problems.kinds import problem
from ..problems.words import sentence, span
from ..responses import ProblemView
from ..state.machine import ClusterState
from ..state.specs.credentials import hidden_text
from ..state.values.cluster_backups import ClusterBackups
from ..state.volumes.problems import with_login_hint
from .services.cron import MAX_AHEAD_MS
from .services.cron_schedules import due_after
from .volumes.restore_choice import has_missed_two

AGAIN_MS = 600_000
"""The delay after which a failed backup is repeated."""


def pause_between_backups(backups: ClusterBackups | None) -> tuple[int, int] | None:
    """Return the start and the end of the period in which no backup is due. A time before its start means that the
    clock was wrong."""
    due_ms = None if backups is None else due_after(backups.settings, backups.tried_ms)
    if backups is None or due_ms is None:
        return None
    return backups.tried_ms - MAX_AHEAD_MS, min(due_ms, backups.tried_ms + AGAIN_MS) if backups.problem else due_ms


def cluster_backup_problems(state: ClusterState, wall_ms: int) -> Iterator[ProblemView]:
    """Report the problems of the cluster's own backup, such as that its volumes would survive the loss of all hosts,
    but its state would not."""
    backups = state.cluster_backups()
    if state.is_trial():
        yield problem("trial")
    elif backups is None:
        for volume in state.volumes.backed_up()[:1]:
            to = hidden_text(volume.settings.to)
            yield problem("no-cluster-backup", to=to)
    else:
        age = span(max(0, wall_ms - backups.newest.time_ms) / 1_000)
        if backups.problem:
            reason = f"{sentence(backups.problem)} The latest one is {age} old."
            yield problem("cluster-backup-failed", reason=with_login_hint(reason, state.volumes.backup_key()))
        elif has_missed_two(backups.settings, backups.tried_ms, wall_ms):
            yield problem("cluster-backup-old", age=age)
