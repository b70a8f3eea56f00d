"""Has workers carry out the jobs of an engine that concern backups, and keeps replicas from disturbing them."""

from collections.abc import Callable, Collection
from typing import NamedTuple, cast

from msgspec.structs import replace

from ...messages import VolumeJob, VolumeJobStatus
from ...runtimes.interface import BackupControl, BackupTask, Pauses, RuntimeVolumes
from ...runtimes.resource_names import name_on_engine
from ...runtimes.restic import retention
from ...state.specs.backups import VolumeBackup
from ...state.values.volume_backups import CANCELLED, BackupJobKind, Snapshot
from ..engine_messages import CallResult
from ..runtime_calls import Lane, RuntimeCalls
from .copies import JobKey
from .required_paths import look_for_directory
from .storage import EngineStorage

_LANES: dict[str, Lane] = {"prepare": "prepare", "list": "restore", "find": "restore", "restore": "restore"}
"""Services wait for lists and restores, so these do not queue behind long copies."""


class _Attempt(NamedTuple):
    cluster: str
    job: VolumeJob
    task: BackupTask

    @property
    def key(self) -> JobKey:
        return self.cluster, self.job.id, self.job.volume

    @property
    def uses_data(self) -> bool:
        return self.task.kind in ("prepare", "backup", "restore")

    @property
    def takes_turns(self) -> bool:
        return self.task.kind in ("backup", "check")


class BackupJobs:
    """Tracks the attempts at backup jobs that workers are making. An attempt that the leader no longer lists is
    cancelled, but stays in the list until its worker has noticed that."""

    def __init__(self, calls: RuntimeCalls, storage: EngineStorage) -> None:
        self._calls = calls
        self._storage = storage
        self._attempts: list[_Attempt] = []
        self._pauses: dict[tuple[str, str], Pauses] = {}
        self._incomplete: dict[tuple[str, str], int] = {}
        """The last restore of each volume that has begun to replace files."""

    def attempt(
        self, cluster: str, job: VolumeJob, settings: VolumeBackup, done: Callable[[VolumeJobStatus], None]
    ) -> bool:
        """Begin an attempt at a job, or return False if it has to wait for another one. `done` receives the status. If
        that has not ended, the job has to be attempted again."""
        place = cluster, job.volume
        control = BackupControl(
            is_cancelled=job.is_cancelled,
            is_replacing=self._incomplete.get(place) == job.id,
            pauses=self._pauses.setdefault(place, Pauses()),
        )
        task = BackupTask(
            kind=cast("BackupJobKind", job.kind),
            volume=self._storage.find(cluster, job.volume) or name_on_engine(job.volume, cluster),
            name=job.volume,
            node=job.node,
            settings=settings,
            service=job.service,
            snapshot=job.snapshot,
            is_first=job.is_first,
            ssh_key=job.ssh_key,
            creates_key=job.creates_key,
            is_read_only=job.is_read_only,
            cluster=cluster,
            anonymous=job.anonymous,
            accepts_loss=job.accepts_loss,
            release=job.release,
            kept_snapshots=job.kept_snapshots,
            redis=job.redis,
            project_name=job.project_name,
            follows_restore=job.follows_restore,
            may_pause=job.may_pause,
            mounts=job.mounts,
            control=control,
        )
        new = _Attempt(cluster, job, task)
        if job.is_cancelled and job.kind != "restore":
            done(_status(job, CANCELLED, has_ended=True))
            return True
        if any(_conflicts(new, other) for other in self._attempts):
            return False
        self._attempts.append(new)

        def ended(status: VolumeJobStatus) -> None:
            self._attempts.remove(new)
            if control.is_replacing:
                self._incomplete[place] = job.id
            self._storage.expect_volumes()
            done(status)

        def run() -> None:
            lane = _LANES.get(job.kind, "data")
            self._calls.run(RuntimeVolumes.back_up, task, lane=lane, then=lambda result: ended(_after(new, result)))

        def found(names: tuple[str, ...] | None) -> None:
            if names:
                run()
            else:
                problem = "the engine does not answer" if names is None else "it has no data yet"
                ended(_status(job, problem, has_ended=names is not None and job.kind == "backup"))

        def run_if_present(problem: str) -> None:
            if not problem:
                run()
                return
            # If the data was there when the restore was requested, a part of it may have been replaced since.
            must_finish = job.kind == "restore" and (job.needs_volume or control.is_replacing)
            ended(_status(job, problem, has_ended=job.is_cancelled or not must_finish))

        if job.must_exist:
            look_for_directory(self._calls, job.volume, run_if_present)
        elif job.kind == "backup" or (job.kind == "restore" and job.needs_volume):
            self._storage.find_now(cluster, job.volume, found)  # Mounting it would create it.
        else:
            run()
        return True

    def cancel_others(self, wanted: Collection[JobKey]) -> None:
        """Cancel all attempts that do not belong to these jobs."""
        for attempt in self._attempts:
            if attempt.key not in wanted:
                attempt.task.control.is_cancelled = True

    def stuck(self, key: JobKey) -> str:
        """Say what is taking too long in the attempt of this job."""
        return next((attempt.task.control.stuck for attempt in self._attempts if attempt.key == key), "")

    def kind_of(self, cluster: str, volume: str) -> str:
        """Say what is being done with the data of a volume. Empty if nothing is."""
        using = [
            attempt
            for attempt in self._attempts
            if attempt.uses_data and (attempt.cluster, attempt.job.volume) == (cluster, volume)
        ]
        return using[0].task.kind if using else ""

    def pauses(self, cluster: str, volumes: Collection[str]) -> Pauses:
        """Count how often the replicas with these volumes have been paused so far."""
        found = [self._pauses[cluster, volume] for volume in volumes if (cluster, volume) in self._pauses]
        return Pauses(sum(pauses.begun for pauses in found), sum(pauses.ended for pauses in found))

    def list_paused(self, cluster: str) -> list[str]:
        """List the volumes whose replicas are paused now."""
        paused = [place for place, pauses in self._pauses.items() if pauses.begun > pauses.ended]
        return [volume for own_cluster, volume in paused if own_cluster == cluster]

    def __bool__(self) -> bool:
        """Whether this engine has had any job."""
        return bool(self._pauses)


def _conflicts(attempt: _Attempt, other: _Attempt) -> bool:
    """Check whether two attempts cannot run at once. The leader cannot prevent that alone: it knows neither the
    attempts that it has given up, nor the attempts of other clusters."""
    is_same_volume = (attempt.cluster, attempt.job.volume) == (other.cluster, other.job.volume)
    is_same_repository = attempt.task.settings.to == other.task.settings.to
    return (is_same_volume and attempt.uses_data and other.uses_data) or (
        is_same_repository and attempt.takes_turns and other.takes_turns
    )


def _after(attempt: _Attempt, result: CallResult[tuple[Snapshot, ...] | None]) -> VolumeJobStatus:
    control = attempt.task.control
    # Replicas must not start with a part of the data.
    is_due_again = result.problem in ("away", "conflict") or bool(result.problem and control.is_replacing)
    status = replace(_status(attempt.job, result.reason, has_ended=not is_due_again), ssh_key=control.new_key)
    snapshots = control.corrected_list if result.problem else result.value
    if snapshots is None:
        return status
    status = replace(status, empty=control.empty, cleanup_problem=control.cleanup_problem)
    listed = retention.kept_with_releases(snapshots, retention.LISTED, attempt.task.kept_snapshots)
    return replace(status, snapshots=listed, unlisted=len(snapshots) - len(listed))


def _status(job: VolumeJob, problem: str, *, has_ended: bool) -> VolumeJobStatus:
    return VolumeJobStatus(id=job.id, volume=job.volume, round=job.round, has_ended=has_ended, problem=problem)
