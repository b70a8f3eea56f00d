"""What an engine should do with the data of its volumes, as the leader has decided, and how far it is."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import partial

import msgspec

from ...messages import ReceiveVolume, VolumeJob, VolumeJobStatus
from ...runtimes.interface import DesiredReplica, VolumeWriter
from ...runtimes.volume_writers import still_writes
from ...state.specs.backups import VolumeBackup
from ...state.specs.directories import is_directory
from ...state.specs.volumes import Owner, is_anonymous, of_slot, volumes_of
from ...units import ns_from_s
from ..engine_messages import CallResult, RunReplicas
from ..replica_table import ReplicaTable
from ..runtime_calls import RuntimeCalls
from .backup_jobs import BackupJobs
from .copies import JobKey, VolumeCopies
from .receiver import copy_mark
from .required_paths import look_for_directory
from .sender import CopyStatus
from .storage import EngineStorage

AGAIN_S = 5.0
"""The delay after which a volume that could not be removed is tried again."""
EXAMINE_S = 5.0
"""The interval at which a directory is examined while the leader looks for its data."""
REPOSITORY_AGAIN_S = 30.0
"""The delay after which a backup is tried again if another program is using its repository."""
STUCK_S = 60.0
"""After this time, a job that has to be repeated is reported as stuck."""


class _Work(msgspec.Struct, kw_only=True, eq=False):
    """A job that has begun."""

    job: VolumeJob
    status: VolumeJobStatus
    began_ns: int
    is_busy: bool = False
    obstacle: str = ""
    """Why attempts have had to be repeated for a long time."""
    again_ns: int = 0
    names: tuple[str, ...] = ()
    """The engine's names of the volumes to copy."""
    copies: dict[str, CopyStatus] = {}
    """The status of each copy, by its sender."""


@dataclass(eq=False)
class VolumeJobs:
    """The jobs of all nodes that use an engine. `changed` is called after a status has changed."""

    _calls: RuntimeCalls
    _storage: EngineStorage
    _copies: VolumeCopies
    _backups: BackupJobs
    _now_ns: Callable[[], int]
    _table: ReplicaTable
    _changed: Callable[[], None]

    def __post_init__(self) -> None:
        self._work: dict[JobKey, _Work] = {}

    def want(self, assignments: Iterable[RunReplicas]) -> None:
        """Set the jobs. Nodes of the same engine can have the same one."""
        newest: dict[JobKey, VolumeJob] = {}
        for message in assignments:
            for job in message.jobs:
                key = message.cluster, job.id, job.volume
                if job.is_work and (key not in newest or job.round > newest[key].round or job.is_cancelled):
                    newest[key] = job
        self._work = {key: _continue(self._work.get(key), job, self._now_ns()) for key, job in newest.items()}
        self._backups.cancel_others([key for key, job in newest.items() if not job.is_cancelled])
        self._copies.keep([key for key, job in newest.items() if job.kind == "copy"])

    def go_on(self) -> None:
        """Begin or repeat what is due. This is called while the engine responds."""
        for key, work in tuple(self._work.items()):
            cluster = key[0]
            if work.is_busy and work.job.backup is not None:
                self._note(work, problem=self._backups.stuck(key) or work.obstacle, has_ended=False)
            is_due = not work.is_busy and self._now_ns() >= work.again_ns
            if work.status.has_ended or not is_due or self._storage.volumes_of(cluster) is None:
                continue
            if work.job.kind in ("remove", "discard"):
                self._remove(cluster, work)
            elif work.job.kind == "examine":
                self._examine(work)
            elif work.job.backup is not None:
                self._back_up(cluster, work, work.job.backup)
            elif work.job.kind == "copy":
                self._copy(cluster, work)
            elif work.job.kind != "receive":
                why = f"this version of Raftyard cannot {work.job.kind} volumes; update the host"
                self._note(work, problem=why, has_ended=True)

    def _remove(self, cluster: str, work: _Work) -> None:
        def done(problem: str) -> None:
            work.is_busy = False
            work.again_ns = self._now_ns() + ns_from_s(AGAIN_S)
            self._note(work, problem=problem, has_ended=not problem)

        if self._is_wanted(cluster, work.job.volume):
            done("a replica uses it")
        elif self._backups.kind_of(cluster, work.job.volume):
            done("it is still being backed up or restored")
        elif work.job.kind == "discard":
            work.is_busy = True
            self._storage.discard(cluster, work.job.volume, copy_mark(cluster, work.job.move), done)
        else:
            work.is_busy = True
            self._storage.remove_volume(cluster, work.job.volume, done)

    def _examine(self, work: _Work) -> None:
        def done(result: CallResult[str]) -> None:
            work.is_busy = False
            work.again_ns = self._now_ns() + ns_from_s(EXAMINE_S)
            if not result.problem and result.value != work.status.fingerprint:
                work.status = msgspec.structs.replace(work.status, fingerprint=result.value)
                self._changed()

        work.is_busy = True
        self._storage.examine(work.job.volume, done)

    def _back_up(self, cluster: str, work: _Work, settings: VolumeBackup) -> None:
        def done(status: VolumeJobStatus) -> None:
            again_s = AGAIN_S if work.job.kind == "restore" or work.job.release else REPOSITORY_AGAIN_S
            work.is_busy = False
            work.again_ns = self._now_ns() + ns_from_s(again_s)
            if not status.has_ended:
                is_stuck = self._now_ns() - work.began_ns >= ns_from_s(STUCK_S)
                work.obstacle = status.problem if is_stuck else ""
                status = msgspec.structs.replace(status, problem=work.obstacle)
            work.status = status
            self._changed()

        if work.job.kind != "restore" or not self._is_wanted(cluster, work.job.volume):
            work.is_busy = True
            if not self._backups.attempt(cluster, work.job, settings, done):
                work.is_busy = False

    def _copy(self, cluster: str, work: _Work) -> None:
        """Begin or continue a copy. This is called repeatedly, because the copy may have crashed."""
        volume = work.job.volume

        def done(status: CopyStatus) -> None:
            if status.round == work.job.round:
                work.copies[status.sender] = status
                self._note_copies(work)

        def found(names: tuple[str, ...] | None) -> None:
            work.is_busy = bool(names)
            if names == ():
                # The replica in this slot has not created any.
                problem = "" if is_anonymous(volume) else f"there is no volume {volume}"
                self._note(work, problem=problem, has_ended=True)
            elif names is not None:
                self._storage.find_writers(names, lambda result: checked(names, result))

        def checked(names: tuple[str, ...], result: CallResult[tuple[VolumeWriter, ...]]) -> None:
            """Continue once the writers are known, or fail if any of them is not a replica of this cluster. The leader
            only stops its own cluster's replicas, so the writes of others would be missing from the copy."""
            work.is_busy = False
            others = [writer for writer in result.value or () if not self._is_replica(cluster, writer)]
            if others:
                self._note(work, problem=still_writes(others[0]), has_ended=True)
            elif not result.problem and work in self._work.values():
                work.names = names
                self._copy(cluster, work)

        if not work.names:
            work.is_busy = True
            self._storage.find_now(cluster, volume, found)
        for name in work.names:
            self._copies.send(cluster, work.job, name, done)

    def _is_replica(self, cluster: str, writer: VolumeWriter) -> bool:
        """Check whether a writer is a replica that the leader of this cluster can stop."""
        return writer.key is not None and writer.key.cluster == cluster and writer.key not in self._table.revived

    def _note_copies(self, work: _Work) -> None:
        """Sum up the statuses of a job's copies. The job has ended once all copies have, or one has failed."""
        copies = [*work.copies.values()]
        totals = [copy.total_mib for copy in copies if copy.total_mib is not None]
        work.status = msgspec.structs.replace(
            work.status,
            done_mib=sum([copy.done_mib for copy in copies]),
            total_mib=sum(totals) if len(totals) == len(work.names) else None,
            is_interrupted=any(copy.is_interrupted for copy in copies),
        )
        problem = next((copy.problem for copy in copies if copy.problem), "")
        are_complete = len(copies) == len(work.names) and all(copy.has_ended for copy in copies)
        self._note(work, problem=problem, has_ended=bool(problem) or work.status.is_interrupted or are_complete)
        self._changed()

    def receive(self, request: ReceiveVolume) -> None:
        """Handle a volume that another engine sends. That engine may only write into a directory once the leader has
        said so, and repeats its request until then."""
        if is_directory(request.name):
            work = self._work.get((request.cluster, request.job, request.name))
            if work is None or work.job.kind != "receive" or request.volume != request.name:
                return
            if work.job.must_exist:
                look_for_directory(self._calls, request.name, partial(self._accept, request))
                return
        self._accept(request)

    def _accept(self, request: ReceiveVolume, problem: str = "") -> None:
        """Accept a volume, unless there is a problem or a replica uses it. That can happen because a host that was cut
        off may still be sending when replicas already run with the copy."""
        if self._is_wanted(request.cluster, request.volume):
            problem = "a replica uses its copy already"
        self._copies.receive(request, problem)

    def _is_wanted(self, cluster: str, volume: str) -> bool:
        """Whether a replica uses the volume, or will create it."""
        wanted = self._table.wanted.values()
        return any(volume in volumes_of_replica(replica) for replica in wanted if replica.key.cluster == cluster)

    def are_replacing(self, replica: DesiredReplica) -> bool:
        """Whether the data of this replica is being replaced, so that it must not start."""
        if not self._backups:
            return False
        return any(
            self._backups.kind_of(replica.key.cluster, volume) == "restore" for volume in volumes_of_replica(replica)
        )

    def _note(self, work: _Work, *, problem: str, has_ended: bool) -> None:
        status = msgspec.structs.replace(work.status, problem=problem, has_ended=has_ended)
        if status != work.status:
            work.status = status
            self._changed()

    def statuses(self, assigned: RunReplicas) -> tuple[VolumeJobStatus, ...]:
        """Return the statuses of a node's jobs."""
        found = [self._work.get((assigned.cluster, job.id, job.volume)) for job in assigned.jobs]
        return tuple([work.status for work in found if work is not None and work.job.kind != "receive"])


def volumes_of_replica(replica: DesiredReplica) -> tuple[str, ...]:
    """List the volumes of a replica. This assumes that its image declares volumes, because that may not be known
    yet."""
    owner = Owner(service=replica.service, stack=replica.stack, has_volumes=True)
    return of_slot(volumes_of(replica.spec, owner), replica.slot)


def _continue(work: _Work | None, job: VolumeJob, now_ns: int) -> _Work:
    """Carry the work on a job over to its new version. Another round of a copy begins anew, but the result of a backup
    or restore counts even if its job has changed."""
    if work is None or (work.job != job and job.backup is None):
        status = VolumeJobStatus(id=job.id, volume=job.volume, round=job.round, has_ended=False)
        return _Work(job=job, status=status, began_ns=now_ns)
    if work.job != job:
        work.job = job
        work.again_ns = 0
    return work
