"""Notices that an engine does not respond, and finds out meanwhile which of its replicas still do."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass

from ...messages import EngineOutage, Message
from ...runtimes.interface import Kind, ObservedReplica, Runtime
from ...runtimes.simulated.runtime import SimulatedEngine
from ...system import Context, Timer
from ..engine_messages import CallResult, RunReplicas
from ..replica_table import ReplicaTable
from ..runtime_calls import RuntimeCalls
from .health import HealthChecks
from .worker import EngineWorker

BROKEN_AFTER_S = 8.0
"""The leader is notified once the engine has been silent for this long. A busy engine may need seconds for an
answer."""
CHECK_S = 1.0


class _CheckSilence(Message, frozen=True, kw_only=True, gc=False):
    """The Engine's timer while a request for the list has no answer."""


@dataclass(eq=False)
class Outage:
    """The part of an Engine that detects outages. An engine that belongs to particular nodes counts as lost after
    `lost_after_s`, and so do these nodes. `on_check` is called every second while the engine does not respond."""

    _context: Context
    _kind: Kind
    _runtime: Runtime | SimulatedEngine
    _table: ReplicaTable
    _checks: HealthChecks
    _lost_after_s: float | None
    _on_check: Callable[[], None]

    def __post_init__(self) -> None:
        self._silent_since_s: float | None = None
        self._answered_s = 0.0
        """`Runtime.answered_s` at the last check."""
        self._timer: Timer | None = None
        self._is_broken = False
        self._calls = RuntimeCalls()
        """The calls of probes. They have a worker of their own, because a frozen engine blocks the others."""
        self._worker = ""

    def expect_list(self) -> None:
        """Start measuring how long the engine is silent, because its list was requested."""
        if self._silent_since_s is None:
            self._silent_since_s, self._answered_s = self._context.now(), self._runtime.answered_s
            self._timer = self._context.after(CHECK_S, _CheckSilence())

    def note_list(self) -> None:
        """End the outage, if there is one, because the engine has returned its list."""
        if self._timer is not None:
            self._timer.cancel()
        if self._table.away:
            self._context.log.info("engine answers again kind=%s", self._kind)
            self._context.emit("engine-back", runtime=self._kind)
        self._silent_since_s, self._timer, self._is_broken = None, None, False
        self._table.away, self._table.is_lost, self._table.answers = "", False, {}

    def note_failure(self, reason: str) -> None:
        """Record why the engine does not respond."""
        is_new, self._table.away = not self._table.away, reason
        if is_new:
            self._context.log.warning("engine does not answer kind=%s reason=%s", self._kind, reason)
            self._context.emit("engine-away", runtime=self._kind, reason=reason)

    def receive(self, message: object) -> bool:
        """Handle its own timer, and the answers of its own worker. Returns False for all other messages."""
        if isinstance(message, CallResult) and message.worker == self._worker:
            self._calls.finish(message)
        elif isinstance(message, _CheckSilence):
            self._check_silence()
        else:
            return False
        return True

    def report_for(self, assigned: RunReplicas) -> EngineOutage | None:
        """Describe the outage for the leader of a node. Returns None until it has lasted for BROKEN_AFTER_S."""
        if not self._is_broken:
            return None
        running = [
            (replica.key.task, self._table.answers.get(id))
            for id, replica in self._table.running.items()
            if (replica.key.cluster, replica.node) == (assigned.cluster, assigned.node)
        ]
        return EngineOutage(
            reason=self._table.away,
            answering=tuple([task for task, answers in running if answers]),
            unknown=tuple([task for task, answers in running if answers is None]),
        )

    def _check_silence(self) -> None:
        """Declare an outage once the engine has been silent for too long. A call to a frozen engine takes much longer
        to fail, so this does not wait for it."""
        if self._silent_since_s is None:
            return
        context, table = self._context, self._table
        if self._timer is not None:
            self._timer.cancel()
        self._timer = context.after(CHECK_S, _CheckSilence())
        if self._runtime.answered_s != self._answered_s and not table.away:
            # The list is only late, because the engine is busy, or the runtime has other work first.
            self._silent_since_s, self._answered_s = context.now(), self._runtime.answered_s
        limit_s = self._lost_after_s or BROKEN_AFTER_S
        if context.now() - self._silent_since_s >= limit_s:
            self.note_failure(table.away or f"the {self._kind} engine has not answered for {limit_s:g} s")
            self._is_broken, table.is_lost = self._lost_after_s is None, self._lost_after_s is not None
        if table.away:
            if self._lost_after_s is None and table.running and not self._calls.count("check"):
                self._probe_replicas(tuple(table.running.values()))
            self._on_check()

    def _probe_replicas(self, replicas: tuple[ObservedReplica, ...]) -> None:
        context = self._context

        def done(result: CallResult[Mapping[str, bool]]) -> None:
            if self._table.away and not result.problem:
                unhealthy = {replica.id: False for replica in replicas if self._checks.is_healthy(replica.id) is False}
                self._table.answers = {**result.value, **unhealthy}
                self._on_check()

        if not self._worker:
            self._worker = f"{context.name}/worker/outage"
            context.spawn(EngineWorker, self._worker, context.name, self._runtime)
            self._calls.add_worker(self._worker)
        self._calls.run(Runtime.probe_replicas, replicas, lane="check", then=done)
        for worker, call in self._calls.start():
            context.send(worker, call)
