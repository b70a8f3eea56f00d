"""The volumes of an Engine: their list, their copies, and the jobs of the leader."""

from collections.abc import Callable
from typing import Any

from ...messages import NodeAnswer, ReceiveVolume, RemoveEngineVolume, VolumeJobStatus
from ...runtimes.interface import (
    DesiredReplica,
    Kind,
    NamedVolume,
    Pauses,
    ReplicaKey,
    Runtime,
    RuntimeVolumes,
)
from ...runtimes.resource_names import names_in_cluster
from ...runtimes.simulated.runtime import SimulatedEngine
from ...state.specs.volumes import name_of, of_slot, written_mounts
from ...system import Context
from ...units import NS_PER_S
from ..engine_messages import CallResult, RunReplicas
from ..listing import Listing
from ..replica_table import ReplicaTable
from ..runtime_calls import RuntimeCalls
from .backup_jobs import BackupJobs
from .copies import VolumeCopies
from .expected import ExpectedVolumes
from .jobs import VolumeJobs, volumes_of_replica
from .sender import CopyStatus
from .storage import EngineStorage


class EngineVolumes:
    """The part of an Engine that manages volumes. A new message about volumes needs only a case in `receive`.
    `after_removal` is called with the cluster and the name of each volume that a user has removed."""

    def __init__(
        self,
        context: Context,
        kind: Kind,
        runtime: Runtime | SimulatedEngine,
        table: ReplicaTable,
        calls: RuntimeCalls,
        refresh: Callable[[], None],
        report: Callable[[], None],
        after_removal: Callable[[str, str], None],
    ) -> None:
        def now_ns() -> int:
            return context.now_ns()  # The bound method would not follow a scenario that makes the clock wrong.

        self._context = context
        self._table = table
        self._calls = calls
        self._refresh = refresh
        self._after_removal = after_removal
        self.storage = EngineStorage(calls, now_ns, report)
        self._copies = VolumeCopies(kind, runtime, context)
        self._backups = BackupJobs(calls, self.storage)
        self._expected = ExpectedVolumes(context, table, calls, refresh, report, self.storage)
        self.jobs = VolumeJobs(calls, self.storage, self._copies, self._backups, now_ns, table, report)

    def receive(self, message: object) -> bool:
        """Handle a message about volumes. Returns False for all others."""
        match message:
            case ReceiveVolume():
                self.jobs.receive(message)
            case CopyStatus():
                self._copies.noted(message)
            case RemoveEngineVolume():
                self._remove(message)
            case _:
                return False
        return True

    def assigned(self) -> None:
        """Follow the jobs of the nodes, which have changed."""
        self.jobs.want(self._table.assignments.values())
        self._expected.assigned()

    def allow_start(self, wanted: DesiredReplica) -> bool:
        """Check whether the data of a replica is ready for it."""
        return not self.jobs.are_replacing(wanted) and not self._expected.may_be_missing(wanted)

    def pauses(self, key: ReplicaKey) -> Pauses:
        """Count how often backups have paused a replica so far."""
        wanted = self._table.wanted.get(key) if self._backups else None
        return Pauses() if wanted is None else self._backups.pauses(key.cluster, volumes_of_replica(wanted))

    def find_pause(self, wanted: DesiredReplica) -> str:
        """Name the volume for whose backup a replica is paused now. Empty if it is not."""
        paused = self._backups.list_paused(wanted.key.cluster) if self._backups else []
        if not paused:
            return ""
        written = tuple([name_of(mount, wanted.stack) for mount in written_mounts(wanted.spec)])
        return next((volume for volume in of_slot(written, wanted.slot) if volume in paused), "")

    def list_pauses(self, cluster: str) -> dict[str, str]:
        """List the services that are paused now, each with the volume that is being backed up."""
        if not (self._backups and self._backups.list_paused(cluster)):
            return {}
        replicas = [wanted for key, wanted in self._table.wanted.items() if key.cluster == cluster]
        return {wanted.service: volume for wanted in replicas if (volume := self.find_pause(wanted))}

    def listed(self, listing: Listing) -> None:
        """Begin what is due. The engine has just listed its replicas, so it responds."""
        self.storage.list_volumes(listing.replicas)
        self._expected.check_directories()
        self.jobs.go_on()

    def statuses(self, assigned: RunReplicas) -> tuple[VolumeJobStatus, ...]:
        """Report how far a node's jobs are."""
        return *self.jobs.statuses(assigned), *self._expected.statuses(assigned)

    def describe(self, cluster: str, then: Callable[[dict[str, Any]], None]) -> None:
        """Call `then` with a description of all named volumes of a cluster, ready for JSON. Measuring them takes the
        engine some time."""

        def done(result: CallResult[tuple[NamedVolume, ...]]) -> None:
            volumes = () if result.problem else result.value
            now_s = self._context.wall_ns() / NS_PER_S
            views = [
                _view(volume, name, now_s) for volume in volumes for name in names_in_cluster((volume.name,), cluster)
            ]
            then({"nodes": list(self._table.here.get(cluster, ())), "volumes": views})

        self._calls.run(RuntimeVolumes.measured, lane="read", then=done)

    def _remove(self, request: RemoveEngineVolume) -> None:
        def answer(problem: str) -> None:
            message = NodeAnswer(ref=request.ref, node=request.name, value={"problem": problem})
            self._context.send(request.reply_to, message)

        def done(problem: str) -> None:
            self._after_removal(request.cluster, request.volume)
            self._refresh()
            answer(problem)

        if request.node in self._table.here.get(request.cluster, ()):
            self.storage.remove_volume(request.cluster, request.volume, done)
        else:
            answer("")


def _view(volume: NamedVolume, name: str, now_s: float) -> dict[str, Any]:
    """Describe a volume with the name that it has in the log."""
    age_s = None if volume.created_s is None else max(0.0, round(now_s - volume.created_s, 1))
    return {"name": name, "age_s": age_s, "size_mib": volume.size_mib, "users": list(volume.users)}
