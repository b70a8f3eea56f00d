"""Talks to the drivers in the members of databases with standbys: passes orders on, and reports their status.

A member is asked as soon as it runs, even before its node has assignments. After a restart of this program, the name of
a database therefore resolves to its primary again, whether or not the cluster has a leader.
"""

from collections.abc import Callable

from ...messages import ChannelTarget, MembersReport, Message
from ...runtimes.channel_buffers import ChannelBuffers
from ...runtimes.interface import DesiredReplica, EngineAway, EngineRefused, ObservedReplica, OpenEnd, Runtime
from ...runtimes.simulated.runtime import SimulatedEngine
from ...standbys.driver import (
    TALK,
    DriverReport,
    MemberOrder,
    order_line,
    read_mount,
    read_report,
    volume_target,
)
from ...standbys.watch import MemberStatus
from ...system import Context
from ...units import NS_PER_MS
from ..engine_messages import OrderReplicas
from ..listing import Listing
from ..replica_table import Place, ReplicaTable

AGAIN_MS = 500
"""The shortest time between two attempts to reach a driver."""
MAX_LINE_BYTES = 1 << 20


class _News(Message, frozen=True, kw_only=True, gc=False):
    """Tells the Engine that the driver in this container has written something, or that the connection has ended."""

    id: str


class _Driver:
    """The connection to the driver of one member."""

    def __init__(self, context: Context, runtime: Runtime | SimulatedEngine, replica: ObservedReplica) -> None:
        self._context = context
        self._runtime = runtime
        self.replica = replica
        self.report: DriverReport | None = None
        self.has_served = False
        """Whether it has been the primary, or a standby that streams."""
        self.mount = ""
        """The innermost mount that contains the member's data."""
        self.heard_ns = context.now_ns()
        self._order: MemberOrder | None = None
        self._end: OpenEnd | None = None
        self._connect()

    def _connect(self) -> None:
        context, news = self._context, _News(id=self.replica.id)
        name, system = context.name, context.system
        # The other end has a thread of its own, which only systems accept messages from.
        self._buffers = ChannelBuffers(lambda: system.send(name, news))
        self._connected_ns, self._read, self._rest = context.now_ns(), 0, b""
        try:
            self._end = self._runtime.open_channel(self.replica, ChannelTarget(command=TALK, stdin=True), self._buffers)
        except (EngineAway, EngineRefused) as error:
            self._buffers.end(1, str(error))
        self._send()

    def stay_connected(self) -> None:
        is_due = self._context.now_ns() - self._connected_ns >= AGAIN_MS * NS_PER_MS
        if self._buffers.exit_code is not None and is_due:
            self.close()
            self._connect()

    def close(self) -> None:
        if self._end is not None:
            self._end.close()
            self._end = None

    def order(self, order: MemberOrder) -> None:
        if order != self._order:
            self._order = order
            self._send()

    def _send(self) -> None:
        if self._order is not None:
            self._buffers.put(self._buffers.taken, order_line(self._order))

    def read(self) -> None:
        """Read what the driver has written. Only the last report counts."""
        while parts := self._buffers.read(self._read):
            self._read += sum(len(data) for data, _ in parts)
            *lines, rest = b"".join([self._rest, *[data for data, is_error in parts if not is_error]]).split(b"\n")
            self._rest = rest[:MAX_LINE_BYTES]
            self.mount = max([self.mount, *map(read_mount, lines)], key=len)
            if report := next(filter(None, map(read_report, reversed(lines))), None):
                self.report, self.heard_ns = report, self._context.now_ns()
                self.has_served |= bool(report.rank) or report.streams


class EngineMembers:
    """The part of an Engine that keeps the connections to the drivers of database members."""

    def __init__(
        self, context: Context, runtime: Runtime | SimulatedEngine, table: ReplicaTable, refresh: Callable[[], None]
    ) -> None:
        self._context = context
        self._runtime = runtime
        self._table = table
        self._refresh = refresh
        self._drivers: dict[str, _Driver] = {}
        """By the engine's ID of the replica."""

    def receive(self, message: object) -> bool:
        """Handle orders, and news from drivers. Returns False for all other messages."""
        match message:
            case OrderReplicas():
                self._order(message)
            case _News(id=id) if id in self._drivers:
                self._hear(self._drivers[id])
        return isinstance(message, OrderReplicas | _News)

    def listed(self, listing: Listing) -> None:
        """Keep a connection to the driver of each running member, and close the others."""
        running = {member.id: member for member in listing.replicas if member.is_member and member.state == "running"}
        gone = [self._drivers.pop(id) for id in list(self._drivers) if id not in running]
        for driver in gone:
            driver.close()
            self._report(_place_of(driver.replica))
        for id, member in running.items():
            if id not in self._drivers:
                self._drivers[id] = _Driver(self._context, self._runtime, member)
            self._drivers[id].replica = member
            self._drivers[id].stay_connected()
        if gone:
            self._store_ranks()

    def stop(self) -> None:
        """Close the connections to the drivers. The databases continue."""
        for driver in self._drivers.values():
            driver.close()

    @property
    def has_drivers(self) -> bool:
        """Whether any members run here. Their broken connections are repaired with each list."""
        return bool(self._drivers)

    def has_served(self, id: str) -> bool:
        """Check whether a member counts as running."""
        return id in self._drivers and self._drivers[id].has_served

    def _order(self, message: OrderReplicas) -> None:
        orders = dict(message.orders)
        for driver in self._drivers.values():
            key = driver.replica.key
            if key.cluster == message.cluster and (order := orders.get(key.task)) is not None:
                driver.order(order)
        self._report((message.cluster, message.node))

    def _hear(self, driver: _Driver) -> None:
        before, had_served = driver.report, driver.has_served
        driver.read()
        if driver.report is None or driver.report == before:
            return
        if before is None or before.said != driver.report.said or before.streams != driver.report.streams:
            self._report(_place_of(driver.replica))
        if self._store_ranks() or driver.has_served != had_served:
            self._refresh()

    def _store_ranks(self) -> bool:
        """Store the ranks that the drivers have reported. Returns whether they have changed."""
        ranks = {id: driver.report.rank for id, driver in self._drivers.items() if driver.report is not None}
        before, self._table.member_ranks = self._table.member_ranks, ranks
        return ranks != before

    def _report(self, place: Place) -> None:
        """Report the members of a node, unless the engine does not respond. Until the first list arrives, members are
        presumed to run. That list takes seconds if it replaces the connector, and reporting nothing for so long would
        cause an election."""
        assigned = self._table.assignments.get(place)
        if assigned is None or self._table.away:
            return
        now_ns = self._context.now_ns()
        drivers = {driver.replica.key: driver for driver in self._drivers.values()}
        wanted = [member for member in assigned.wanted if member.spec.standbys]
        is_listed = place in self._table.states
        members = [_status(member, drivers.get(member.key), now_ns, is_listed=is_listed) for member in wanted]
        self._context.send(assigned.agent, MembersReport(node=assigned.node, members=tuple(members)))


def _place_of(replica: ObservedReplica) -> Place:
    return replica.key.cluster, replica.node


def _status(wanted: DesiredReplica, driver: _Driver | None, now_ns: int, *, is_listed: bool) -> MemberStatus:
    service, task = wanted.service, wanted.key.task
    if driver is None:
        return MemberStatus(service=service, task=task, is_running=not is_listed)
    return MemberStatus(
        service=service,
        task=task,
        is_running=True,
        report=driver.report,
        silent_ms=(now_ns - driver.heard_ns) // NS_PER_MS,
        address=driver.replica.member_address,
        data_mount="" if driver.mount == volume_target(wanted.spec) else driver.mount,
    )
