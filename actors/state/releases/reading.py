"""Reads a history of releases together with the services that exist now.

Log entries depend on this file, so changing its results needs new rules. To improve the choice of a rollback, filter or
extend the result in `plans.py` or `choice.py`.
"""

from itertools import takewhile
from typing import Literal

from ..services.outcomes import observe_version
from ..specs.service import is_temporary
from ..tables.cluster_tables import ClusterTables
from ..tables.releases import ReleaseHistory
from ..tables.services import Service, version_of_stack
from ..values.releases import Release, Version

ReleaseOutcome = Literal["worked", "in-progress", "failed", "crashing", "overtaken"]
_WORST_FIRST: tuple[ReleaseOutcome, ...] = ("failed", "crashing", "overtaken", "in-progress", "worked")


class Timeline(ReleaseHistory):
    """A copy of a history, in which the last versions of these `services` include what their replicas show now."""

    def __init__(self, tables: ClusterTables, stack: str, history: ReleaseHistory, services: list[Service]) -> None:
        self.tables = tables
        self.stack = stack
        self.services = {service.name: service for service in services}
        self.releases = history.releases
        self.last_change = history.last_change
        self.versions = dict(history.versions)
        for service in services:
            if (version := self.last_version(service.name)) is not None:
                self.update_version(service.name, observe_version(tables, service, version))

    def is_current(self, name: str, version: Version) -> bool:
        """Check whether a service exists, and has this version."""
        return name in self.services and self.versions[name][-1].id == version.id

    def judge_version(self, name: str, version: Version) -> ReleaseOutcome:
        if version.progress == "failed":
            return "failed"
        if version.progress == "worked":
            return "crashing" if version.runs.keeps_crashing else "worked"
        return "in-progress" if self.is_current(name, version) else "overtaken"

    def judged_versions(self, release: Release) -> dict[str, Version]:
        """Return the versions that had to work for a release to succeed, by service."""
        versions = self.versions_in(release).items()
        return {name: version for name, version in versions if name in release.changes or name in release.retried}

    def judge_release(self, release: Release) -> ReleaseOutcome:
        """Return the outcome of a release: the worst among its `judged_versions`."""
        return self._judge_versions(release, self.judged_versions(release))

    def judge_changes(self, release: Release) -> ReleaseOutcome:
        """Like `judge_release`, but without the services that an earlier release has broken."""
        return self._judge_versions(release, self.changed_versions(release))

    def _judge_versions(self, release: Release, versions: dict[str, Version]) -> ReleaseOutcome:
        outcomes: list[ReleaseOutcome] = ["failed"] if release.lost_failure else []
        for name, version in versions.items():
            is_cleared = name in release.failures and not version.has_failed
            outcomes.append("failed" if is_cleared else self.judge_version(name, version))
        return min(outcomes, key=_WORST_FIRST.index, default="worked")

    def is_undone_automatically(self) -> bool:
        """Check whether the newest releases have failed, and automatic rollbacks have restored all that worked."""
        failed = takewhile(lambda release: self.judge_changes(release) != "worked", reversed(self.releases))
        last_versions = [self.last_version(name) for release in failed for name in release.changes]
        return bool(last_versions) and all(version and version.is_sound_fallback for version in last_versions)


def read_stack(tables: ClusterTables, stack: str) -> Timeline:
    return Timeline(tables, stack, tables.releases.of_stack(stack) or ReleaseHistory(), list_services(tables, stack))


def read_service(tables: ClusterTables, service: Service) -> Timeline:
    """Read what concerns one service. The others of its stack are left as they were recorded."""
    return Timeline(tables, service.stack, tables.releases.of_service(service), [service])


def list_services(tables: ClusterTables, stack: str) -> list[Service]:
    """List the services of a stack, except temporary and leaving ones."""
    services = tables.services.of_stack(stack)
    return [service for service in services if not is_temporary(service.spec) and service.departure is None]


def find_last_change(tables: ClusterTables, stack: str, name: str) -> int:
    """Return the index of the last log entry that has changed or removed a service of the stack or, if `stack` is
    empty, the service `name`."""
    if stack:
        removals = [removed.index for removed in tables.removed.values() if removed.stack == stack]
        return max([version_of_stack(tables.services.of_stack(stack)), *removals])
    if (service := tables.services.find(name)) is not None:
        return service.updated_index
    return tables.removed[name].index if name in tables.removed else 0
