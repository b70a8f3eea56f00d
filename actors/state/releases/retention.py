"""Forgets old releases, and the versions of services that have expired."""

from msgspec.structs import replace

from ..access.domain_guards import guards_of
from ..tables.cluster_tables import ClusterTables
from ..tables.releases import ReleaseHistory
from ..values.releases import Version
from .guards import keep_passed_guards
from .reading import Timeline, list_services

MAX_RELEASES = 10
KEPT_WORKING = 2
"""How many successful releases are always kept, so that failures cannot push them out."""


def forget_old_releases(tables: ClusterTables, stack: str, history: ReleaseHistory) -> None:
    """Drop a release if there are too many, and the versions that no other release needs."""
    if len(history.releases) <= MAX_RELEASES:
        return
    timeline = Timeline(tables, stack, history, list_services(tables, stack) if stack else [])
    working = [release.number for release in history.releases if timeline.judge_changes(release) == "worked"]
    oldest = next(release for release in history.releases if release.number not in working[-KEPT_WORKING:])
    history.releases.remove(oldest)
    unneeded = {}
    for name, versions in history.versions.items():
        needed = {release.services[name] for release in history.releases if name in release.services}
        if needed:
            # A service that rarely changes can still be rolled back on its own.
            worked = [version.id for version in versions if version.has_worked and not version.is_fallback]
            needed.update([versions[-1].id, *worked[-KEPT_WORKING:]])
        unneeded[name] = [version.id for version in versions if version.id not in needed]
    _drop_versions(history, {name: ids for name, ids in unneeded.items() if ids})


def forget_expired(tables: ClusterTables) -> None:
    """Drop the specs and secrets of removed services whose data is gone."""
    for (stack, service), history in list(tables.releases.histories.items()):
        for name in list(history.versions):
            # Another stack may have a service with this name by now.
            holders = tables.services.find(name), tables.removed.get(name)
            if not any(holder is not None and holder.stack == stack for holder in holders):
                _forget_service(history, name)
        if not history.versions:
            del tables.releases.histories[stack, service]
    tables.releases.crashing = {name: None for name in tables.releases.crashing if tables.services.find(name)}


def _forget_service(history: ReleaseHistory, name: str) -> None:
    failed = [version.id for version in history.versions[name] if not version.has_worked]
    for position, release in enumerate(history.releases):
        if name in release.services:
            is_failure = name in release.failures or release.services[name] in failed
            has_failed = release.lost_failure or (name in release.changes and is_failure)
            history.releases[position] = replace(release, lost_failure=has_failed, document="", variables={})
    _drop_versions(history, {name: [version.id for version in history.versions[name]]})


def _drop_versions(history: ReleaseHistory, ids: dict[str, list[int]]) -> None:
    for name, dropped in ids.items():
        versions = history.versions[name]
        for version, successor in zip(versions, [*versions[1:], None], strict=True):
            is_continued = successor is not None and successor.spec.domains == version.spec.domains
            if version.id in dropped and not is_continued and guards_of(version.spec):
                _bequeath_guards(history, name, version)
    history.drop_versions(ids)


def _bequeath_guards(history: ReleaseHistory, name: str, dropped: Version) -> None:
    """Copy the guards of a dropped version to the older versions, because a rollback to one of them would have skipped
    it and kept its guards."""
    for heir, versions in history.versions.items():
        inherited = []
        for version in versions:
            # The last version of a service in the newest release is what runs, and no rollback is needed for that.
            is_running = version is versions[-1] and heir in history.releases[-1].services
            if version.release < dropped.release and not is_running:
                version = keep_passed_guards({heir: version}, [{name: dropped}], {heir: versions[-1]})[heir]
            inherited.append(version)
        if tuple(inherited) != versions:
            history.versions[heir] = tuple(inherited)
            # Whoever edits an old text would deploy the old guards.
            history.releases = [
                replace(release, document="", variables={}) if release.number < dropped.release else release
                for release in history.releases
            ]
