"""Which volumes are backed up before a release, and which backups undo it. The log only gets the results, so this file
can change without new log rules."""

from collections.abc import Collection, Iterable
from itertools import takewhile

from ..specs.databases.files import is_database_server
from ..specs.service import ServiceSpec
from ..specs.volumes import is_among
from ..tables.cluster_tables import ClusterTables
from ..tables.releases import ReleaseHistory, Subject, subject_of
from ..tables.services import Service, list_with_dependencies
from ..values.releases import BackupWait, Release, ReleaseBackup
from ..volumes.backed_up import BackedUp, backed_up
from .reading import Timeline


def list_endangered(tables: ClusterTables, subject: Subject, wait: BackupWait) -> list[BackedUp]:
    """List the volumes with backups that the waiting services may change in a new way."""
    history = tables.releases.histories[subject]
    candidates = [backed for backed in backed_up(tables.services) if _belongs_to(tables, subject, backed)]
    endangered: list[BackedUp] = []
    for name in wait.services:
        service = tables.services.find(name)
        if service is None or not service.awaits_backup:
            continue
        if service.spec.is_job:
            # Any job may be a migration, and may connect to a database that it does not name.
            endangered += _select_reached(tables, service, candidates) or candidates
        elif _has_new_program(tables, history, service):  # Applications also migrate when they start.
            endangered += _select_reached(tables, service, candidates)
    wanted = [backed for backed in candidates if backed in endangered and backed.settings.before_release]
    return [backed for backed in wanted if _has_data_to_lose(tables, backed)]


def _select_reached(tables: ClusterTables, service: Service, candidates: list[BackedUp]) -> list[BackedUp]:
    names = tuple([name for other in list_with_dependencies(tables.services, service) for name in other.volumes])
    return [backed for backed in candidates if is_among(backed.volume, names)]


def _has_new_program(tables: ClusterTables, history: ReleaseHistory, service: Service) -> bool:
    """Check whether a service would run a different program than its current replicas or, if it has none, than its
    previous version."""
    images = dict(service.images)
    templates = tables.replicas_of(service).version_numbers()
    former = [(service.template_at(template), images.get(template, "")) for template in templates]
    if not former:
        former = [(version.spec, version.image) for version in history.versions[service.name][-2:-1]]
    return not former or any(_runs_other_program(service, spec, image) for spec, image in former)


def _runs_other_program(service: Service, spec: ServiceSpec, image: str) -> bool:
    if spec.command != service.spec.command and is_database_server(service.spec):
        return True  # Its options decide which files it reads and overwrites.
    if image:
        return image != service.next_image  # One that no host has resolved yet may be new.
    if spec.image or service.spec.image:
        return (spec.image, spec.force_update) != (service.spec.image, service.spec.force_update)
    return spec.command != service.spec.command  # A process has no image.


def _belongs_to(tables: ClusterTables, subject: Subject, backed: BackedUp) -> bool:
    owner = tables.services.known(backed.service)
    return subject_of(owner.stack, owner.name) == subject


def _has_data_to_lose(tables: ClusterTables, backed: BackedUp) -> bool:
    """Whether a volume has data to lose. Data that this cluster has used counts even while it is missing, because it
    may return. A new volume has none, and neither has one that waits for its first restore."""
    volumes, name = tables.volumes, backed.volume
    return name in volumes.places if name in volumes.without_data else bool(volumes.copies(name))


def list_kept_snapshots(tables: ClusterTables, volume: str) -> tuple[str, ...]:
    """List the backups of a volume that belong to a listed release."""
    releases = [release for history in tables.releases.histories.values() for release in history.releases]
    ids = [backup.snapshot for release in releases for backup in release.backups if backup.volume == volume]
    return tuple([id for id in dict.fromkeys(ids) if id])


def list_failed_releases(timeline: Timeline) -> list[Release]:
    """List the newest release and its predecessors, back to the last one that worked or was a rollback."""
    newest = timeline.releases[-1]
    return [*_list_failed_up_to(timeline, newest.number - 1), newest]


def _list_failed_up_to(timeline: Timeline, number: int) -> list[Release]:
    """List the consecutive deployments that have not worked, ending with this release. Empty if it has worked."""
    earlier = [release for release in timeline.releases if release.number <= number]

    def has_failed(release: Release) -> bool:
        return release.restores is None and timeline.judge_changes(release) != "worked"

    return [*takewhile(has_failed, reversed(earlier))][::-1]


def list_undone_releases(timeline: Timeline, target: int, services: Collection[str]) -> list[Release]:
    """List the releases of these services that a rollback undoes, unless an earlier one has undone them already."""
    undone: list[Release] = []
    for release in timeline.releases:
        is_return = release.restores == target and not release.restores_one_service
        if release.number <= target or (is_return and timeline.judge_changes(release) == "worked"):
            undone = []
        elif any(name in services for name in release.changes):
            undone.append(release)
    # If the target itself has failed, the backups after it may contain its damage.
    failed = _list_failed_up_to(timeline, target) if undone else []
    return [release for release in failed if not release.changes.keys().isdisjoint(services)] + undone


def choose_undoing_backups(tables: ClusterTables, undone: Iterable[Release]) -> list[tuple[int, ReleaseBackup]]:
    """Choose for each volume the backup from before the oldest of these releases, and return it with that release's
    number. Later backups may contain the damage. If a user has restored the volume since, the first backup after that
    restore is chosen instead."""
    chosen: dict[str, tuple[int, ReleaseBackup]] = {}
    for release in undone:
        for backup in release.backups:
            record, known = tables.backups.get(backup.volume), chosen.get(backup.volume)
            restored_ms = 0 if record is None else record.restored_ms
            is_superseded = known is not None and known[1].time_ms < restored_ms < backup.time_ms
            if backup.has_ended and (known is None or is_superseded):
                chosen[backup.volume] = release.number, backup
    return [*chosen.values()]
