"""Lets a new version finish its start after it has failed its release, because it may be migrating a database.

The failure is reported as usual, and the leader forgets the task, so the replica gets no clients. This part only delays
its stop: until it is ready, for at most `MAX_FINISH_S`, and only while an older version serves beside it, or its own
automatic restart waits for it. That wait keeps two attempts from overlapping on one host. A newer version ends it,
so that a fix never waits. See `docs/decisions/interruptions.md`.
"""

from collections.abc import Callable
from dataclasses import dataclass

import msgspec

from ...runtimes.interface import DesiredReplica, ObservedReplica, PortCheck, Runtime
from ...state.specs.containers import Healthcheck
from ...system import Context
from ...units import ns_from_s
from ..engine_messages import CallResult
from ..listing import Listing
from ..replica_table import ReplicaTable
from ..runtime_calls import RuntimeCalls
from .health import HealthChecks

MAX_FINISH_S = 600.0
PORT_CHECK_S = 2.0
KEEPS_RUNNING = (
    f"in case it is migrating, it gets up to {MAX_FINISH_S / 60:.0f} minutes to finish without clients, "
    "unless a newer version is deployed"
)


class _FailedStart(msgspec.Struct, kw_only=True):
    """A replica that is still starting after its release has failed. It is ready once its health check passes or,
    without one, once it listens."""

    replica: ObservedReplica
    check: Healthcheck | None
    port: int
    until_ns: int
    newest_task: int
    """The newest task that was assigned when the replica failed. Any later task may be its successor."""
    port_due_ns: int | None = 0
    """None while the port is being checked."""
    is_over: bool = False


@dataclass(eq=False)
class FailedStarts:
    """The part of a ReplicaMonitor that tracks the replicas which may finish their start after a failed release."""

    _context: Context
    _table: ReplicaTable
    _calls: RuntimeCalls
    _checks: HealthChecks
    _refresh: Callable[[], None]

    def __post_init__(self) -> None:
        self.starts: dict[str, _FailedStart] = {}
        """The failed starts by the engine's ID of their replicas, for as long as these run."""

    def let_finish(self, replica: ObservedReplica, *, check: Healthcheck | None = None, port: int = 0) -> bool:
        """Grant more time to a replica that has failed before it was ever ready. Returns whether it gets any."""
        if not self._table.wanted[replica.key].may_finish_start or not self._has_older_version(replica):
            return False
        self.starts[replica.id] = _FailedStart(
            replica=msgspec.structs.replace(replica, check_hosts=self._table.wanted[replica.key].check_hosts),
            check=check,
            port=port,
            until_ns=self._context.now_ns() + ns_from_s(MAX_FINISH_S),
            newest_task=max(key.task for key in self._table.wanted if key.cluster == replica.key.cluster),
        )
        return True

    def listed(self, listing: Listing) -> None:
        """Forget the replicas that have ended, and find out whose time is over."""
        running = {replica.id for replica in listing.known if replica.state == "running"}
        self.starts = {id: start for id, start in self.starts.items() if id in running}
        for start in self.starts.values():
            start.is_over = start.is_over or not self._needs_time(start)
            if start.port and not start.is_over:
                self._check_port(start)

    def list_checks(self) -> list[tuple[str, Healthcheck | None]]:
        """List the health checks that continue, each with the ID of its replica."""
        return [(id, start.check) for id, start in self.starts.items() if not start.is_over]

    def may_stop(self, replica: ObservedReplica) -> bool:
        return replica.id not in self.starts or self.starts[replica.id].is_over

    def is_in_way(self, wanted: DesiredReplica) -> bool:
        """Check whether a replica has to wait until an earlier attempt has stopped."""
        return any(_succeeds(wanted, start) for start in self.starts.values())

    def _needs_time(self, start: _FailedStart) -> bool:
        if self._context.now_ns() >= start.until_ns:
            return False
        if start.check is not None and self._checks.is_healthy(start.replica.id):
            return False
        successors = [wanted for wanted in self._table.wanted.values() if _succeeds(wanted, start)]
        if successors:
            return all(_is_automatic_restart(wanted, start) for wanted in successors)
        return self._has_older_version(start.replica)

    def _has_older_version(self, replica: ObservedReplica) -> bool:
        return any(
            (other.key.cluster, other.service) == (replica.key.cluster, replica.service)
            for other in self._table.running.values()
            if other.version < replica.version
        )

    def _check_port(self, start: _FailedStart) -> None:
        def done(result: CallResult[PortCheck]) -> None:
            start.port_due_ns = self._context.now_ns() + ns_from_s(PORT_CHECK_S)
            if not result.problem and (result.value.sockets or not result.value.closed):
                start.is_over = True
                self._refresh()

        if start.port_due_ns is not None and start.port_due_ns <= self._context.now_ns():
            start.port_due_ns = None
            self._calls.run(Runtime.check_ports, start.replica, (start.port,), 0, lane="ports", then=done)


def _succeeds(wanted: DesiredReplica, start: _FailedStart) -> bool:
    """Check whether a replica is a later attempt, or needs the slot of the failed one."""
    failed = start.replica
    if (wanted.key.cluster, wanted.service) != (failed.key.cluster, failed.service):
        return False
    return wanted.key.task > start.newest_task and (wanted.version >= failed.version or wanted.slot == failed.slot)


def _is_automatic_restart(successor: DesiredReplica, start: _FailedStart) -> bool:
    """Check whether a replica repeats the failed version while its update is paused. `may_finish_start` returns when a
    user resumes the update."""
    return successor.version == start.replica.version and not successor.may_finish_start
