"""Gives the cluster's backup its turn at a repository that may not exist yet.

Creating a repository twice at once destroys it. The cluster's first backup is no job in the log, so its host asks the
leader for a place in the queue, and keeps asking while it works. Only the first backups of volumes matter here, because
no others create a repository.
"""

from dataclasses import dataclass

from ...state.machine import ClusterState
from ...state.tables.volume_backups import BackupRecord
from ...state.values.cluster_backups import ClusterBackups
from ...units import NS_PER_S

TURN_S = 10
"""A host that has not asked for this long loses its place."""


@dataclass
class _Place:
    """A place in the queue of a repository, behind the jobs up to the log entry `index`. `before` is the status of the
    cluster's backups at that time."""

    index: int
    before: ClusterBackups | None
    asked_ns: int = 0


class CreationTurns:
    """The hosts that want to create repositories, for a leader in one term."""

    def __init__(self) -> None:
        self._places: dict[tuple[str, str], _Place] = {}
        """By repository and host, in the order of their arrival."""

    def ask(self, state: ClusterState, to: str, host: str, now_ns: int) -> bool:
        """Take or keep a host's place, and return whether it may create the repository now."""
        self._drop_expired(now_ns)
        repository = to.rstrip("/")
        place = self._places.setdefault((repository, host), _Place(state.applied_index, state.cluster_backups()))
        place.asked_ns = now_ns
        if self._find_first(repository) is not place:
            return False
        records = state.volumes.backups().values()
        return all(_is_behind(record, place) for record in records if _may_create(record, repository))

    def holds_back(self, state: ClusterState, record: BackupRecord, now_ns: int) -> bool:
        """Check whether a volume's job has to wait for the cluster's backup."""
        self._drop_expired(now_ns)
        repository = record.to.rstrip("/")
        place = self._find_first(repository)
        if place is None or not _may_create(record, repository):
            return False
        cluster = state.cluster_backups()
        is_done = cluster is not None and cluster != place.before and cluster.settings.is_in(repository)
        return not is_done and _is_behind(record, place)

    def _find_first(self, repository: str) -> _Place | None:
        return next((place for (to, _), place in self._places.items() if to == repository), None)

    def _drop_expired(self, now_ns: int) -> None:
        oldest_ns = now_ns - TURN_S * NS_PER_S
        self._places = {key: place for key, place in self._places.items() if place.asked_ns > oldest_ns}


def _may_create(record: BackupRecord, repository: str) -> bool:
    """Check whether a volume's job would create this repository if it were missing."""
    is_uploading = record.job is not None and record.job.kind == "backup" and record.job.step != "before"
    return is_uploading and not record.snapshots and record.to.rstrip("/") == repository


def _is_behind(record: BackupRecord, place: _Place) -> bool:
    return record.job is not None and record.job.id > place.index
