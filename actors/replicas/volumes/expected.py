"""Keeps replicas from re-creating a backed-up volume that has disappeared.

The leader learns of the loss from the next list of volumes, which may be later than the start of a replica. Directories
are in no list, so they are checked and reported here.
"""

from collections.abc import Callable
from dataclasses import dataclass

from ...messages import VolumeJob, VolumeJobStatus
from ...runtimes.interface import DesiredReplica, DirectoryState, ReplicaKey, RuntimeVolumes
from ...state.specs.directories import is_directory
from ...system import Context
from ...units import ns_from_s
from ..engine_messages import CallResult, RunReplicas
from ..replica_table import ReplicaTable
from ..runtime_calls import RuntimeCalls
from .jobs import volumes_of_replica
from .storage import VOLUMES_S, EngineStorage


@dataclass(eq=False)
class ExpectedVolumes:
    """Carries out the jobs of the kind `expect`."""

    _context: Context
    _table: ReplicaTable
    _calls: RuntimeCalls
    _refresh: Callable[[], None]
    _send_reports: Callable[[], None]
    _storage: EngineStorage

    def __post_init__(self) -> None:
        self._jobs: dict[tuple[str, str], VolumeJob] = {}
        """The jobs by cluster and volume."""
        self._directories: dict[VolumeJob, DirectoryState | None] = {}
        self._directories_ns = 0
        self._is_checked: dict[tuple[ReplicaKey, str], bool] = {}
        """Whether a volume has been looked for since its replica was ready to start. False while that is being done."""

    def assigned(self) -> None:
        table = self._table
        jobs = [(message.cluster, job) for message in table.assignments.values() for job in message.jobs]
        self._jobs = {(cluster, job.volume): job for cluster, job in jobs if job.kind == "expect"}
        self._directories = {job: state for job, state in self._directories.items() if job in self._jobs.values()}
        self._is_checked = {use: is_checked for use, is_checked in self._is_checked.items() if use[0] in table.wanted}

    def check_directories(self) -> None:
        """Examine new directories, and all of them if it is time."""
        now_ns = self._context.now_ns()
        is_due = now_ns >= self._directories_ns
        if is_due:
            self._directories_ns = now_ns + ns_from_s(VOLUMES_S)
        for job in self._jobs.values():
            if is_directory(job.volume) and (is_due or job not in self._directories):
                self._check_directory(job, lambda _: None)

    def statuses(self, assigned: RunReplicas) -> tuple[VolumeJobStatus, ...]:
        """Report on the directories of a node. The `fingerprint` of a directory is its identity, or empty if its data
        is missing."""
        known = [job for job in assigned.jobs if job.kind == "expect" and job in self._directories]
        return tuple(
            [
                VolumeJobStatus(id=0, volume=job.volume, round=1, has_ended=False, fingerprint=self._identity(job))
                for job in known
            ]
        )

    def may_be_missing(self, wanted: DesiredReplica) -> bool:
        """Check whether a replica has to wait, because one of its volumes has not been found."""
        if not self._jobs:
            return False
        jobs = [self._jobs.get((wanted.key.cluster, name)) for name in volumes_of_replica(wanted)]
        # A directory that the leader has not seen yet is only reported.
        guarded = [job for job in jobs if job is not None and (job.identity or not is_directory(job.volume))]
        return not all(self._is_there(wanted.key, job) for job in guarded)

    def _is_there(self, key: ReplicaKey, job: VolumeJob) -> bool:
        def checked(has_answered: bool) -> None:
            if not has_answered:
                self._is_checked.pop((key, job.volume), None)
            elif (key, job.volume) in self._is_checked:
                self._is_checked[key, job.volume] = True
                self._refresh()

        if (key, job.volume) not in self._is_checked:
            self._is_checked[key, job.volume] = False
            if is_directory(job.volume):
                self._check_directory(job, checked)
            else:
                self._storage.find_now(key.cluster, job.volume, lambda names: checked(names is not None))
        identity = self._identity(job) if is_directory(job.volume) else self._storage.find(key.cluster, job.volume)
        return bool(identity) and self._is_checked.get((key, job.volume), False)

    def _identity(self, job: VolumeJob) -> str:
        """Return the identity of a directory, or "" if its data is missing. An empty directory only counts if it is the
        one that had the data, which a program may have emptied."""
        state = self._directories.get(job)
        is_other = state is not None and state.is_empty and job.identity not in ("", state.identity)
        return "" if state is None or is_other else state.identity

    def _check_directory(self, job: VolumeJob, then: Callable[[bool], None]) -> None:
        def done(result: CallResult[DirectoryState | None]) -> None:
            if not result.problem and self._directories.get(job, False) != result.value:
                self._directories[job] = result.value
                self._send_reports()
            then(not result.problem)

        self._calls.run(RuntimeVolumes.directory, job.volume, lane="read", then=done)
