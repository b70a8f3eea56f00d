"""Finds the reasons why a rollback may not be what its user means. The user has to confirm such a rollback.

Like `choice.py`, this file can change without new log rules.
"""

from collections.abc import Iterator, Mapping
from itertools import pairwise
from typing import NamedTuple

from ..tables.releases import ReleaseHistory
from ..values.releases import ADDED, REMOVED, RESCALED, Release, Version
from .differences import list_differences
from .reading import Timeline


class KeptChange(NamedTuple):
    """A change that rollbacks preserve. `release` cannot be undone, because a rollback keeps its `changes`. The
    rollback would undo an earlier release instead, whose number is in `instead`."""

    release: int
    changes: dict[str, tuple[str, ...]]
    instead: int


class Rejection(NamedTuple):
    """Services that would return to the versions that the earlier `rollback` replaced."""

    rollback: Release
    services: tuple[str, ...]


Doubt = KeptChange | Rejection


def find_kept_change(timeline: Timeline, undone: Mapping[str, Version], number: int) -> KeptChange | None:
    """Find the newest deployment whose changes a rollback would preserve. `undone` are the versions of release
    `number`. They are the oldest versions that differ from what runs only in such preserved changes."""
    later = [release for release in timeline.releases if release.number > number]
    for release in reversed(later):
        if release.restores is not None:
            continue
        changes = {name: _list_kept_fields(timeline, release, name, undone[name]) for name in undone}
        if kept := {name: fields for name, fields in changes.items() if fields}:
            return KeptChange(release.number, kept, instead=number)
    return None


def _list_kept_fields(timeline: Timeline, release: Release, name: str, before: Version) -> tuple[str, ...]:
    """List the fields that a release has changed of a service, and that have not returned to what they were."""
    changed = release.changes.get(name, ())
    if changed == RESCALED:
        is_last = not any(name in later.rescaled for later in timeline.releases if later.number > release.number)
        return RESCALED if is_last else ()
    if not changed:
        return ()
    differences = _compare(before, timeline.versions[name][-1])
    return tuple([field for field in changed if field in differences])


def list_rejections(timeline: Timeline, returning: Mapping[str, Version]) -> list[Rejection]:
    """List the rollbacks that have replaced these versions, unless the user has brought them back since."""
    services: dict[int, list[str]] = {}
    for name, version in returning.items():
        services.setdefault(_find_rejection(timeline, name, version), []).append(name)
    rollbacks = [release for release in timeline.releases if release.number in services]
    return [Rejection(rollback, tuple(services[rollback.number])) for rollback in rollbacks]


def _find_rejection(timeline: Timeline, name: str, version: Version) -> int:
    """Return the number of the last rollback that replaced a version with this content, or 0."""
    for before, release in reversed([*pairwise(timeline.releases)]):
        if release.changes.get(name, RESCALED) == RESCALED:
            continue
        brought = timeline.versions_in(release).get(name)
        if brought is not None and not _compare(brought, version):
            return 0
        replaced = _find_replaced(timeline, name, before, release)
        if release.restores is not None and replaced is not None and not _compare(replaced, version):
            return release.number
    return 0


def _find_replaced(history: ReleaseHistory, name: str, before: Release, release: Release) -> Version | None:
    """Return the version of a service that a release has replaced or removed. `before` is the preceding release."""
    if release.changes[name] == REMOVED:
        return history.versions_in(before).get(name)
    brought_id = release.services[name]
    if release.changes[name] in (ADDED, RESCALED) or brought_id < 2:
        return None
    return history.versions[name][brought_id - 2]  # IDs begin with 1.


def _compare(before: Version, after: Version) -> tuple[str, ...]:
    return list_differences(before.spec, after.spec, (before.image, after.image))


# -- deployments that undo a rollback


def find_commit_rollback(history: ReleaseHistory) -> int:
    """Return the number of the rollback that has undone the Git commit which the newest release deploys, or 0."""
    *earlier, newest = history.releases
    commit = newest.origin.commit
    if not commit or newest.restores is not None:
        return 0
    if commit.endswith("-dirty") and not _repeats_rejected_version(history, newest):
        return 0  # The uncommitted changes may be the fix.
    for position, release in reversed([*enumerate(earlier)]):
        if release.origin.commit == commit:
            return 0
        if release.restores is not None and commit in _list_undone_commits(history, earlier[:position], release):
            return release.number
    return 0


def _repeats_rejected_version(history: ReleaseHistory, newest: Release) -> bool:
    """Check whether the newest release has brought a version that a rollback has replaced before."""
    for before, rollback in pairwise(history.releases):
        if rollback.restores is None:
            continue
        for name, version in history.changed_versions(newest).items():
            replaced = _find_replaced(history, name, before, rollback) if name in rollback.changes else None
            if replaced is not None and not _compare(replaced, version):
                return True
    return False


def _list_undone_commits(history: ReleaseHistory, earlier: list[Release], rollback: Release) -> Iterator[str]:
    """List the commits of the `earlier` releases whose changes a rollback has undone."""
    # The repair of a service undoes a release from before the one that returns.
    replaced = [_find_replaced(history, name, earlier[-1], rollback) for name in rollback.changes if earlier]
    numbers = [version.release for version in replaced if version is not None]
    for release in earlier:
        is_passed = release.number > (rollback.restores or 0) and not rollback.changes.keys().isdisjoint(
            release.changes
        )
        if is_passed or release.number in numbers:
            yield release.origin.commit
