"""Autoscaling: determines the number of replicas of each service after a round of measurements, as a command.

Only the command is replicated. A new leader measures again, and treats the current number as the latest
recommendation, so a change of leader scales nothing down.
"""

from collections import deque
from typing import Any

from ...scheduling.autoscaling import Stabilizer, level_of, verdict
from ...scheduling.unfinished_starts import has_unfinished_start
from ...state.values.commands import Command, ScaleService
from ...units import NS_PER_MS
from ..controller import Controller
from ..term import Term
from ..ticks import TICK_MS
from .usage_rounds import UsageRounds

MAX_DECISIONS_PER_TICK = 100


class Autoscaler(Controller):
    """The decisions of a leader in one term."""

    def __init__(self, term: Term, usage: UsageRounds) -> None:
        super().__init__(term)
        self._usage = usage
        self._round = 0
        self._waiting: deque[str] = deque()
        self._stabilizers: dict[str, Stabilizer] = {}
        self._decided_ns: dict[str, int] = {}
        self._wanted: dict[str, ScaleService] = {}
        self._why: dict[str, str] = {}

    def tick(self) -> None:
        """Evaluate the last round of measurements, a part of the services per tick."""
        if not (self._why or self._waiting or self.leader.state.is_watched()):
            return
        services = self.leader.state.autoscaled()
        self._keep_services(services)
        if self._usage.has_ended and self._round != self._usage.round:
            self._round, self._waiting = self._usage.round, deque(services)
        for _ in range(min(MAX_DECISIONS_PER_TICK, len(self._waiting))):
            self._decide_replicas(self._waiting.popleft())
        self._usage.is_being_evaluated = bool(self._waiting)

    def _keep_services(self, services: dict[str, float]) -> None:
        """Remove services that are no longer autoscaled."""
        kept: dict[str, Any]
        for kept in (self._stabilizers, self._decided_ns, self._wanted, self._why):
            for name in [name for name in kept if name not in services]:
                del kept[name]

    def _decide_replicas(self, name: str) -> None:
        record = self.leader.state.service(name)
        if record is None or record.spec.autoscale is None:
            return
        policy, now_ns = record.spec.autoscale, self.leader.context.now_ns()
        if self._usage.has_new_replicas(name):
            return
        # Measured from the start of one round to the start of another, because a round that waits for an unreachable
        # node takes longer. One tick earlier is acceptable, because rounds start on ticks.
        since_ns = self._usage.began_ns - self._decided_ns.get(name, -1 << 62)
        if since_ns < policy.every_s * 1e9 - TICK_MS * NS_PER_MS:
            return
        self._decided_ns[name] = self._usage.began_ns
        now_ms = now_ns // NS_PER_MS
        if name not in self._stabilizers:
            self._stabilizers[name] = Stabilizer(now_ms, record.replicas)
        used = self._usage.of_service(name)
        level = None if used is None else level_of(record.spec, used.means)
        if used is None or level is None:
            self._why[name] = f"no usage of {policy.metric} has been reported"
            return
        decision = verdict(record.spec, self._stabilizers[name], now_ms, record.replicas, used.replicas, level)
        self._why[name] = decision.why
        self._wanted.pop(name, None)
        if decision.replicas < record.replicas and has_unfinished_start(self.leader.state, record):
            self._why[name] = "a replica with data is still starting"
        elif decision.replicas != record.replicas:
            self.term.explain(f"scale {name} from {record.replicas} to {decision.replicas}", decision.why, service=name)
            self._wanted[name] = ScaleService(
                name=name,
                version=record.version,
                term=self.term.number,
                was=record.replicas,
                replicas=decision.replicas,
                usage=round(level, 6),
                why=decision.why,
            )

    def due_commands(self) -> list[Command]:
        """Repeat each decision until it takes effect, or a user changes the service."""
        for name, command in tuple(self._wanted.items()):
            record = self.leader.state.service(name)
            if record is None or (record.version, record.replicas) != (command.version, command.was):
                del self._wanted[name]
        return list(self._wanted.values())

    def last_reason(self, service: str) -> str:
        """Describe the last decision in a sentence."""
        return self._why.get(service, "nothing has been measured yet")
