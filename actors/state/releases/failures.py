"""Stores what the outcome of a release depends on, besides the versions that it has changed.

A version can succeed on a retry. If that took a later release, such as the repair of its database, the earlier one must
stay failed, or a rollback would bring the broken database back.
"""

from collections.abc import Iterable

from msgspec.structs import replace

from ..tables.cluster_tables import ClusterTables
from .reading import Timeline, read_stack


def close_releases(timeline: Timeline) -> None:
    """Make the present failures of all releases final, because a newer one is arriving."""
    for position, release in enumerate(timeline.releases):
        failing = [name for name, version in timeline.judged_versions(release).items() if version.has_failed]
        failures = tuple(dict.fromkeys([*release.failures, *failing]))
        timeline.releases[position] = replace(release, failures=failures)


def select_retried(timeline: Timeline, unchanged: Iterable[str], *, is_rollback: bool) -> tuple[str, ...]:
    """Select the unchanged services of a release that still have to work. A rollback only answers for the services
    that it leaves broken."""
    versions = {name: timeline.versions[name][-1] for name in unchanged}
    if is_rollback:
        return tuple([name for name, version in versions.items() if version.has_failed])
    return tuple([name for name, version in versions.items() if not version.has_worked])


def adopt_failures(tables: ClusterTables) -> None:
    """Fill in these fields for the releases that older rules have recorded."""
    for stack in [stack for stack, _ in tables.releases.histories if stack]:
        timeline = read_stack(tables, stack)
        for position, release in enumerate(timeline.releases):
            failing = [name for name, version in timeline.versions_in(release).items() if version.has_failed]
            if release.restores is not None and not release.restores_one_service:
                release = replace(release, retried=tuple([name for name in failing if name not in release.changes]))
            if position < len(timeline.releases) - 1:
                release = replace(release, failures=tuple(failing))
            timeline.releases[position] = release
