"""Knows how long replicas have been running. The cluster clock does not, because it loses the time since the last log
entry with each restart or election."""

from functools import partial

from ...runtimes.interface import Runtime
from ...system import Context
from ...units import ns_from_s
from ..engine_messages import CallResult
from ..listing import Listing
from ..replica_table import ReplicaTable, TrackedReplica
from ..runtime_calls import RuntimeCalls


class Uptimes:
    """The part of an Engine that sets `TrackedReplica.running_since_ns`."""

    def __init__(self, context: Context, table: ReplicaTable, calls: RuntimeCalls) -> None:
        self._context = context
        self._table = table
        self._calls = calls
        self._older: set[str] | None = None
        """The replicas of the first list. Only the engine knows when they have started."""

    def listed(self, listing: Listing) -> None:
        if self._older is None:
            self._older = {replica.id for replica in listing.replicas if replica.state == "running"}
        for id, replica in self._table.running.items():
            tracked = self._table.tracked[replica.key]
            if tracked.running_since_ns is None:
                tracked.running_since_ns = self._context.now_ns()
                if id in self._older:
                    self._calls.run(Runtime.uptime_s, id, lane="read", then=partial(self._correct, tracked))

    def _correct(self, tracked: TrackedReplica, uptime: CallResult[float | None]) -> None:
        if not uptime.problem and uptime.value is not None:
            tracked.running_since_ns = self._context.now_ns() - ns_from_s(uptime.value)
