"""The channels to the replicas of one engine."""

from dataclasses import dataclass
from functools import partial

from ...causes.kinds import Cause
from ...messages import NodeAnswer, StartChannel, channel_actor
from ...runtimes.interface import EngineRefused, ObservedReplica, Runtime
from ...runtimes.simulated.runtime import SimulatedEngine
from ...state.specs.service import is_temporary
from ...system import Context
from ...units import ns_from_s
from ..replica_table import ReplicaTable
from ..volumes.writer_checks import WriterChecks
from .session import StopCommand
from .sessions import Sessions


@dataclass
class _OneOffCommand:
    session: str
    stop_signal: str
    kill_ns: int | None = None


class EngineChannels:
    """The part of an Engine that opens channels."""

    def __init__(
        self, context: Context, runtime: Runtime | SimulatedEngine, table: ReplicaTable, writers: WriterChecks
    ) -> None:
        self._writers = writers
        self._context = context
        self._runtime = runtime
        self._table = table
        self._sessions = Sessions(lambda: context)
        self._commands: dict[str, _OneOffCommand] = {}
        """The commands for which temporary replicas exist, by the ID of the replica."""

    def start(self, request: StartChannel) -> None:
        """Open a channel and answer the request, if its replica is here."""
        asked = request.cluster, request.task
        current = self._table.current()
        seen = next((replica for key, replica in current.items() if (key.cluster, key.task) == asked), None)
        if seen is None:
            return
        self._writers.check_command(self._table.wanted[seen.key], request.target, partial(self._answer, seen, request))

    def _answer(self, seen: ObservedReplica, request: StartChannel, obstacle: Cause | None) -> None:
        channel = ""
        problem = ""
        if obstacle is not None:
            problem = f"{obstacle}; specify a client or a shell as the command, such as sh"
        else:
            try:
                channel = self._started(seen, request)
            except EngineRefused as error:
                problem = str(error)
        answer = NodeAnswer(ref=request.ref, node=request.name, value={"channel": channel, "problem": problem})
        self._context.send(request.reply_to, answer)

    def _started(self, seen: ObservedReplica, request: StartChannel) -> str:
        if seen.state != "running":
            raise EngineRefused(f"{seen.service}.{seen.slot} is not running")
        wanted = self._table.wanted.get(seen.key)
        is_one_off = wanted is not None and is_temporary(wanted.spec)
        channel = self._sessions.start(self._runtime, seen, request, is_temporary=is_one_off)
        if wanted is not None and is_one_off and wanted.is_job:
            self._commands = {id: command for id, command in self._commands.items() if self._is_open(command)}
            self._commands.setdefault(seen.id, _OneOffCommand(channel_actor(channel), wanted.spec.stop_signal))
        return channel

    def may_stop(self, replica: ObservedReplica) -> bool:
        """Check whether the one-off command in a replica has ended, or has had its grace period. The first call sends
        it the stop signal, because it is not the replica's main process."""
        command, now_ns = self._commands.get(replica.id), self._context.now_ns()
        if command is None or not self._is_open(command):
            return True
        if command.kill_ns is None:
            command.kill_ns = now_ns + ns_from_s(replica.grace_s)
            self._context.send(command.session, StopCommand(signal=command.stop_signal))
        return now_ns >= command.kill_ns

    def _is_open(self, command: _OneOffCommand) -> bool:
        return self._context.is_alive(command.session)
