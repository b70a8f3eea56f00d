"""The channels to the replicas of one engine."""

from __future__ import annotations

from functools import partial

from ...causes.kinds import Cause
from ...messages import NodeAnswer, StartChannel
from ...runtimes.interface import EngineRefused, ObservedReplica, Runtime
from ...runtimes.simulated.runtime import SimulatedEngine
from ...state.specs.service import is_temporary
from ...system import Context
from ..replica_table import ReplicaTable
from ..volumes.writer_checks import WriterChecks
from .sessions import Sessions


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
        is_last = wanted is not None and is_temporary(wanted.spec)
        return self._sessions.start(self._runtime, seen, request, is_temporary=is_last)
