"""The releases of all stacks. A service outside of a stack has its own releases, which are numbered like its
versions."""

from collections.abc import Callable, Sequence

import msgspec
from msgspec.structs import replace

from ..specs.service import ServiceSpec
from ..values.releases import ADDED, BackupWait, Origin, Release, ReleaseBackup, SavedReleases, Version
from .services import Service
from .versions import capture_version, find_origin

Subject = tuple[str, str]
"""(stack, ""), or ("", service)."""


def subject_of(stack: str, service: str = "") -> Subject:
    return (stack, "") if stack else ("", service)


class ReleaseHistory:
    """The releases of one subject, and the versions of its services. Both are oldest first. The last version of a
    service is the one that it has, or had when it was removed."""

    def __init__(self) -> None:
        self.releases: list[Release] = []
        self.versions: dict[str, tuple[Version, ...]] = {}
        self.last_change = Origin()
        """The origin of the last change. An image that a host finds later belongs to this change, even if the change
        created no release at first."""
        self.backup_within_s = 0.0
        """The time that the last deployment has allowed for backups. It also applies to backups before an image that is
        found later."""

    def find_release(self, number: int) -> Release | None:
        return next((release for release in self.releases if release.number == number), None)

    def last_version(self, service: str) -> Version | None:
        return self.versions[service][-1] if service in self.versions else None

    def versions_in(self, release: Release) -> dict[str, Version]:
        """Return the versions of a release by service, without the services that have expired."""
        return {name: self.versions[name][id - 1] for name, id in release.services.items() if id}

    def changed_versions(self, release: Release) -> dict[str, Version]:
        """Return the versions that a release has brought, by service."""
        return {name: version for name, version in self.versions_in(release).items() if name in release.changes}

    def add_version(self, service: str, version: Version) -> None:
        """Make a version the last one of its service, and give it the next ID."""
        known = self.versions.get(service, ())
        self.versions[service] = (*known, replace(version, id=len(known) + 1))

    def update_version(self, service: str, version: Version) -> None:
        """Store what has been learned about the last version of a service."""
        self.versions[service] = (*self.versions[service][:-1], version)

    def drop_versions(self, ids: dict[str, list[int]]) -> None:
        """Forget these versions of each service, and close the gaps in the IDs."""
        new_ids: dict[tuple[str, int], int] = {}
        for name, dropped in ids.items():
            for version in self.versions.pop(name):
                if version.id in dropped:
                    new_ids[name, version.id] = 0
                else:
                    self.add_version(name, version)
                    new_ids[name, version.id] = len(self.versions[name])
        self.releases = [
            replace(release, services={name: new_ids.get((name, id), id) for name, id in release.services.items()})
            for release in self.releases
        ]

    def find_version(self, service: Service, number: int) -> Version | None:
        """Find the version to which an earlier `Service.version` belongs."""
        for version in reversed(self.versions.get(service.name, ())):
            if version.service_number == service.number and version.number <= number:
                return version
        return None


class ReleaseTable:
    """The release histories, by subject. A service outside of a stack only gets an entry when it changes or crashes, so
    service calls cost nothing extra."""

    def __init__(self, saved: Sequence[SavedReleases] = ()) -> None:
        self.histories = {entry.subject: _load_history(entry) for entry in saved}
        self.crashing = {
            name: None
            for history in self.histories.values()
            for name, versions in history.versions.items()
            if versions[-1].runs.keeps_crashing
        }
        """The services whose current version keeps crashing. It may contain others, too."""
        self.backup_waits = {entry.subject: entry.backup_wait for entry in saved if entry.backup_wait is not None}

    def store_wait(self, subject: Subject, wait: BackupWait) -> None:
        """Store a wait, and give its backups to the releases that share it."""
        self.backup_waits[subject] = wait
        releases = self.histories[subject].releases
        for position, release in enumerate(releases):
            if release.number >= wait.release:
                releases[position] = replace(release, backups=wait.backups)

    def lacks_backup(self, service: Service) -> bool:
        """Check whether the new version of a service cannot start, because the backup before it has failed."""
        if not service.awaits_backup:
            return False
        wait = self.backup_waits.get(subject_of(service.stack, service.name))
        return wait is None or service.name not in wait.services

    def record_backup(self, ended: ReleaseBackup) -> None:
        """Store the result of a backup, if a release still waits for it."""
        for subject, wait in list(self.backup_waits.items()):
            backups = {backup.volume: backup for backup in wait.backups}
            if ended.volume in backups and backups[ended.volume].state == "running":
                backups[ended.volume] = ended
                self.store_wait(subject, replace(wait, backups=tuple(backups.values())))

    def of_stack(self, stack: str) -> ReleaseHistory | None:
        return self.histories.get(subject_of(stack))

    def of_service(self, service: Service) -> ReleaseHistory:
        """Return the stored history of a service or its stack, or else one that begins with the service as it is."""
        if history := self.histories.get(subject_of(service.stack, service.name)):
            return history
        history = ReleaseHistory()
        if not service.stack:
            name, origin = service.name, find_origin(service, service.version)
            history.add_version(name, capture_version(service, release=service.version))
            history.releases = [
                Release(number=service.version, origin=origin, services={name: 1}, changes={name: ADDED})
            ]
        return history

    def rewrite_specs(self, rewrite: Callable[[ServiceSpec], ServiceSpec]) -> None:
        """Adapt all versions to a cluster that has been restored elsewhere."""
        for history in self.histories.values():
            for name, versions in history.versions.items():
                history.versions[name] = tuple([replace(version, spec=rewrite(version.spec)) for version in versions])

    def dump(self) -> tuple[SavedReleases, ...]:
        waits = self.backup_waits
        return tuple(
            [_dump_history(subject, history, waits.get(subject)) for subject, history in self.histories.items()]
        )


def _dump_history(subject: Subject, history: ReleaseHistory, wait: BackupWait | None) -> SavedReleases:
    specs: list[ServiceSpec] = []
    positions: dict[bytes, int] = {}

    def without_spec(version: Version) -> tuple[int, Version]:
        position = positions.setdefault(msgspec.msgpack.encode(version.spec), len(specs))
        if position == len(specs):
            specs.append(version.spec)
        return position, replace(version, spec=ServiceSpec())

    versions = {name: [*map(without_spec, known)] for name, known in history.versions.items()}
    documents = tuple(dict.fromkeys([release.document for release in history.releases]))
    return SavedReleases(
        subject=subject,
        last_change=history.last_change,
        specs=tuple(specs),
        documents=documents,
        versions=versions,
        releases=[(documents.index(release.document), replace(release, document="")) for release in history.releases],
        backup_within_s=history.backup_within_s,
        backup_wait=wait,
    )


def _load_history(saved: SavedReleases) -> ReleaseHistory:
    history = ReleaseHistory()
    history.last_change, history.backup_within_s = saved.last_change, saved.backup_within_s
    history.releases = [replace(release, document=saved.documents[position]) for position, release in saved.releases]
    for name, versions in saved.versions.items():
        history.versions[name] = tuple([replace(version, spec=saved.specs[position]) for position, version in versions])
    return history
