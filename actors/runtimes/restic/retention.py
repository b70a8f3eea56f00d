"""Which backups `keep` retains. These are the rules of `restic forget`, in UTC, with three additions. The last
backup of every history stays, so that data which has started again from nothing never displaces what was there before.
An incomplete backup displaces no complete one. And periods spare recent backups, because the last one of a day may be
from after a mishap."""

from __future__ import annotations

from collections.abc import Callable, Collection, Hashable, Sequence
from datetime import UTC, datetime

from ...state.specs.backups import Keep
from ...state.values.volume_backups import Snapshot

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
    """Select the backups that also stay while there is room. `last` alone is an exact number."""
    if keep == Keep(last=keep.last):
        return ()
    return tuple(backup for backup in snapshots if now_ms - backup.time_ms < RECENT_MS)


def kept(snapshots: Sequence[Snapshot], keep: Keep) -> tuple[Snapshot, ...]:
    """Apply the retention policy to snapshots, which are ordered by time, and return the ones to keep. Data that a
    restore has replaced is always kept."""
    if keep == Keep():
        return tuple(snapshots)
    backups = [snapshot for snapshot in snapshots if not snapshot.is_replaced]
    complete = [backup for backup in backups if not backup.lacks]
    staying = _select_ids(backups, keep) | _select_ids(complete, keep)
    return tuple(snapshot for snapshot in snapshots if snapshot.is_replaced or snapshot.id in staying)


def kept_with_releases(snapshots: Sequence[Snapshot], keep: Keep, held: Collection[str]) -> tuple[Snapshot, ...]:
    """Apply `keep` so that backups before releases displace no others. They stay while a listed release has `held`
    them, or while `keep` would choose them among all: a new cluster lists no releases, and may have no newer backup."""
    ordinary = [snapshot for snapshot in snapshots if not snapshot.release]
    staying = {*held, *[snapshot.id for snapshot in kept(ordinary, keep)]}
    staying |= {snapshot.id for snapshot in kept(snapshots, keep) if snapshot.release}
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
