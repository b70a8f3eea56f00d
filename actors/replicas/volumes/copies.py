"""The copies of volumes that an engine sends and receives."""

from collections.abc import Callable, Iterable
from contextlib import suppress
from hashlib import sha256

from ...messages import ChunksTaken, ReceiveVolume, VolumeJob
from ...runtimes.interface import Kind, Runtime
from ...runtimes.simulated.runtime import SimulatedEngine
from ...system import Context, NameTaken, Restart
from ..engine_messages import engine_actor
from .receiver import VolumeReceiver
from .sender import CopyStatus, CopyTarget, SendRound, VolumeSender

JobKey = tuple[str, int, str]
"""The cluster, the ID of the job, and the volume."""


class VolumeCopies:
    """The part of `EngineVolumes` that sends and receives copies."""

    def __init__(self, kind: Kind, runtime: Runtime | SimulatedEngine, context: Context) -> None:
        self._kind = kind
        self._runtime = runtime
        self._context = context
        self._done: dict[str, tuple[JobKey, Callable[[CopyStatus], None]]] = {}
        """The job of each VolumeSender, and the function that receives its status."""

    def send(self, cluster: str, job: VolumeJob, name: str, done: Callable[[CopyStatus], None]) -> None:
        """Begin the current round of a copy job, unless it has begun already. `name` is the engine's name of the volume
        to copy, as a job can have several volumes."""
        context = self._context
        mark = sha256(f"{cluster}/{job.id}/{job.volume}/{name}".encode()).hexdigest()[:16]
        sender = f"volume-sender/{mark}"
        place = f"@{job.to_host}" if job.to_host else ""
        self._done[sender] = (cluster, job.id, job.volume), done
        if not context.is_alive(sender):
            target = CopyTarget(
                cluster=cluster,
                node=job.to_node,
                engine=f"{engine_actor(self._kind)}{place}",
                receiver=f"volume-receiver/{mark}{place}",
                job=job.id,
                volume=job.volume,
            )
            with suppress(NameTaken):  # The previous one is still ending, so the next call starts it.
                arguments = context.name, self._runtime, name, target
                context.spawn(VolumeSender, sender, *arguments, restart=Restart.never())
        context.send(sender, SendRound(round=job.round, first_round=job.first_round))

    def noted(self, status: CopyStatus) -> None:
        """Pass on how far a copy is."""
        if status.sender in self._done:
            self._done[status.sender][1](status)

    def keep(self, jobs: Iterable[JobKey]) -> None:
        """End the copies of all other jobs."""
        kept = dict.fromkeys(jobs)
        for sender in [sender for sender, (job, _) in self._done.items() if job not in kept]:
            del self._done[sender]
            if self._context.is_alive(sender):
                self._context.stop(sender)

    def receive(self, request: ReceiveVolume, problem: str) -> None:
        """Accept a volume that another engine sends, from this host or another one, or refuse it with a `problem`."""
        context = self._context
        if problem:
            if context.is_alive(request.receiver):
                context.stop(request.receiver)
            refusal = ChunksTaken(session=request.session, taken=0, rounds=0, problem=problem)
            context.send(request.reply_to, refusal)
            return
        if not context.is_alive(request.receiver):
            with suppress(NameTaken):
                context.spawn(VolumeReceiver, request.receiver, self._runtime, restart=Restart.never())
        context.send(request.receiver, request)
