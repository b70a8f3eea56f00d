"""Decides which backups `keep` retains.

These are the rules of `restic forget`, in UTC, with three additions. First, the last backup of every history is kept,
so that data that has started again from scratch never displaces the earlier data. Second, a damaged or incomplete
backup never displaces a better one, and backups without their pause never displace the last one that had it. Third,
rules by period also keep all recent backups, because the last backup of a day may have been made after a mishap.
"""

from collections.abc import Callable, Collection, Hashable, Sequence
from datetime import UTC, datetime

from ...state.specs.backups import Keep
from ...state.values.volume_backups import EMPTY, Snapshot

_PERIODS: dict[str, Callable[[datetime], Hashable]] = {
    "hourly": lambda time: (time.date(), time.hour),
    "daily": lambda time: time.date(),
    "weekly": lambda time: time.isocalendar()[:2],
    "monthly": lambda time: (time.year, time.month),
    "yearly": lambda time: time.year,
}
LISTED = Keep(last=200, daily=400, monthly=240)
"""The backups that the log of a cluster lists. The others can still be restored by their ID."""
RECENT_MS = 48 * 3_600_000


def select_recent(snapshots: Sequence[Snapshot], keep: Keep, now_ms: int) -> tuple[Snapshot, ...]:
    """Select the recent backups, which are kept in addition as long as there is room. There are none if `keep` only
    sets `last`, which is an exact count."""
    if keep == Keep(last=keep.last):
        return ()
    return tuple(backup for backup in snapshots if now_ms - backup.time_ms < RECENT_MS)


def select_foreign_ids(snapshots: Sequence[Snapshot], own: str) -> set[str]:
    """Select the backups that another cluster may have made, which `keep` neither counts nor deletes.

    The histories of one cluster follow each other. So a history is foreign if it has continued since the first
    backup of the `own` history. Empty backups prove nothing, because a volume may be empty from time to time.
    """
    histories = [snapshot.history for snapshot in snapshots if not snapshot.is_replaced]
    if own not in histories:
        return set()
    foreign = set(histories[histories.index(own) :]) - {own, EMPTY}
    return {snapshot.id for snapshot in snapshots if snapshot.history in foreign}


def kept(snapshots: Sequence[Snapshot], keep: Keep) -> tuple[Snapshot, ...]:
    """Apply the retention policy to snapshots, which are ordered by time, and return the ones to keep. Data that a
    restore has replaced is always kept."""
    if keep == Keep():
        return tuple(snapshots)
    backups = [snapshot for snapshot in snapshots if not snapshot.is_replaced]
    whole = [backup for backup in backups if not backup.is_cut]
    complete = [backup for backup in whole if not backup.lacks]
    staying = _select_ids(backups, keep) | _select_ids(whole, keep) | _select_ids(complete, keep)
    consistent = [backup.id for backup in complete if not backup.is_unpaused]
    staying.update(consistent[-1:])
    return tuple(snapshot for snapshot in snapshots if snapshot.is_replaced or snapshot.id in staying)


def kept_with_releases(snapshots: Sequence[Snapshot], keep: Keep, held: Collection[str]) -> tuple[Snapshot, ...]:
    """Apply `keep` so that backups made before releases or after restores do not displace other backups.

    Such a backup is kept if a listed release holds it (`held`), or if `keep` would choose it among all snapshots. The
    second rule is for a new cluster, which lists no releases and may have no newer backup.
    """
    ordinary = [snapshot for snapshot in snapshots if not snapshot.is_extra]
    staying = {*held, *[snapshot.id for snapshot in kept(ordinary, keep)]}
    staying |= {snapshot.id for snapshot in kept(snapshots, keep) if snapshot.is_extra}
    return tuple(snapshot for snapshot in snapshots if snapshot.id in staying)


def _select_ids(backups: Sequence[Snapshot], keep: Keep) -> set[str]:
    staying = {backup.id for backup in backups[max(0, len(backups) - keep.last) :]}
    last_of_history = {backup.history: backup for backup in backups}
    staying |= {backup.id for backup in last_of_history.values()}
    for name, period_of in _PERIODS.items():
        by_period = {period_of(datetime.fromtimestamp(backup.time_ms / 1_000, UTC)): backup for backup in backups}
        last_of_period = [*by_period.values()]
        staying |= {backup.id for backup in last_of_period[max(0, len(last_of_period) - getattr(keep, name)) :]}
    return staying
