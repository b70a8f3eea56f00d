"""Reports the repositories that have lost data.

Each backup says whether its repository had damaged snapshots when it began (`runtimes/restic/losses.py`). The newest
one therefore speaks for everything that is stored there.
"""

from collections.abc import Iterator
from typing import NamedTuple

from ...problems.kinds import problem
from ...problems.words import some
from ...responses import ProblemView
from ...state.machine import ClusterState
from ...state.specs.credentials import hidden_text
from ...state.values.volume_backups import Snapshot
from ...state.volumes.backed_up import BackedUp


class _LastBackup(NamedTuple):
    """The last backup of a volume. The cluster's has neither a `volume` nor a `service`."""

    snapshot: Snapshot
    volume: str = ""
    service: str = ""


def find_losses(state: ClusterState, backed_up: tuple[BackedUp, ...]) -> Iterator[ProblemView]:
    """Report each repository whose newest backup has found a loss."""
    records = state.volumes.backups()
    by_repository: dict[str, list[_LastBackup]] = {}
    for backup in backed_up:
        record = records.get(backup.volume)
        if record is not None and record.snapshots and backup.settings.is_in(record.to):
            last = _LastBackup(record.snapshots[-1], backup.volume, backup.service)
            by_repository.setdefault(record.to.rstrip("/"), []).append(last)
    if (cluster := state.cluster_backups()) is not None:
        by_repository.setdefault(cluster.settings.to.rstrip("/"), []).append(_LastBackup(cluster.newest))
    for repository, backups in by_repository.items():
        newest = max(backups, key=lambda last: last.snapshot.time_ms)
        if newest.snapshot.follows_repair:
            yield _describe_loss(repository, backups)


def _describe_loss(repository: str, backups: list[_LastBackup]) -> ProblemView:
    volumes = [last.volume for last in backups if last.volume]
    owners = [some(volumes, "volume")] if volumes else []
    if len(volumes) < len(backups):
        owners.insert(0, "the cluster")
    services = [*dict.fromkeys([last.service for last in backups if last.service])]
    service = services[0] if len(services) == 1 else ""
    return problem("repository-lost-data", service=service, owners=" and of ".join(owners), to=hidden_text(repository))
