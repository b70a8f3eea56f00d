"""Protects starts that cannot be repeated.

A replica with data may be importing, migrating or recovering until its first health check passes. Database images never
resume an import, so its successor would serve half of the data. See `docs/decisions/interruptions.md`.
"""

from collections.abc import Callable

from ...runtimes.interface import ObservedReplica, Runtime
from ...system import Context
from ...units import ns_from_s
from ..engine_messages import CallResult
from ..replica_table import ReplicaTable
from ..runtime_calls import RuntimeCalls


class StartGuard:
    """The part of a ReplicaMonitor that decides which unhealthy replicas must be left running."""

    def __init__(self, context: Context, table: ReplicaTable, calls: RuntimeCalls, refresh: Callable[[], None]) -> None:
        self._context = context
        self._table = table
        self._calls = calls
        self._refresh = refresh
        self._asking: set[str] = set()

    def protects(self, replica: ObservedReplica) -> bool | None:
        """Check whether a replica that is not healthy has to be left running. None while the engine is being asked."""
        wanted, tracked = self._table.wanted[replica.key], self._table.tracked[replica.key]
        # A job, such as a migration, changes the data of other services.
        if not (wanted.has_data or wanted.is_job):
            return False
        if tracked.passed_ns is None:
            return not tracked.was_healthy
        if tracked.has_restarted is None and replica.id not in self._asking:
            self._ask_about_restart(replica, tracked.passed_ns)
        return tracked.has_restarted

    def _ask_about_restart(self, replica: ObservedReplica, passed_ns: int) -> None:
        """Find out whether the replica has started again since its last good check. `docker restart` can be over
        between two lists."""
        tracked = self._table.tracked[replica.key]
        failing_ns = self._context.now_ns() - passed_ns

        def answered(uptime: CallResult[float | None]) -> None:
            self._asking.discard(replica.id)
            if uptime.problem == "away" or tracked.passed_ns != passed_ns:
                return
            tracked.has_restarted = uptime.value is not None and ns_from_s(uptime.value) < failing_ns
            self._refresh()

        self._asking.add(replica.id)
        self._calls.run(Runtime.uptime_s, replica.id, lane="call", then=answered)
