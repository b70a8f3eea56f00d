"""The pools of an Engine: passes orders to their keepers, renews leases, and stops replicas whose lease has expired.

Orders are stored, so all of this continues after a restart, whether or not there is a leader.
"""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass

import msgspec
from msgspec.structs import replace

from ...causes.kinds import Cause, WaitsForLease, WaitsForPool
from ...copies import leases
from ...copies.orders import PoolOrder, PoolStatus
from ...messages import Message
from ...messages.pools import LeaseRenewed, PoolsReport, RenewLease
from ...other_hosts.host_table import HostTable
from ...programs.fence.guard import Lease
from ...runtimes.interface import DesiredReplica, EngineRefused, ObservedReplica, ReplicaKey, Runtime
from ...runtimes.simulated.runtime import SimulatedEngine
from ...system import Context, NameTaken, Restart
from ...units import NS_PER_MS
from ..engine_messages import RunReplicas, engine_actor
from ..listing import Listing
from ..replica_table import ReplicaTable
from ..runtime_calls import RuntimeCalls
from ..volumes.jobs import volumes_of_replica
from ..volumes.storage import EngineStorage
from .keeper import PoolKeeper, PoolNote
from .knocker import Knocked, Knocker
from .shutdown import MachineStops, needs_host

CLUSTER = "0"
"""The only cluster that has pools."""
ALERT_S = 0.5
"""The interval of ticks while a lease may be about to expire."""


class _Tick(Message, frozen=True, kw_only=True, gc=False):
    """The Engine's periodic timer for its pools."""


class _LocalPool:
    """What this host knows about a pool in one epoch."""

    def __init__(self, status: PoolStatus, now_ms: int) -> None:
        self.note = PoolNote()
        self.status = status
        self.leases = leases.SourceLeases()
        self.promise = leases.TargetPromise(now_ms)
        self.skew_ms = 0
        """By how much the source's time of day is ahead."""


@dataclass(eq=False)
class EnginePools:
    """The part of an Engine that manages pools. Only the host's own container engine is given `hosts`, and other
    engines have no pools."""

    _context: Context
    _runtime: Runtime | SimulatedEngine
    _table: ReplicaTable
    _calls: RuntimeCalls
    _refresh: Callable[[], None]
    _hosts: HostTable | None
    _storage: EngineStorage

    def __post_init__(self) -> None:
        self._pools: dict[str, _LocalPool] = {}
        self._replicas: tuple[ObservedReplica, ...] | None = None
        self._signalled: dict[str, None] = {}
        """The replicas for which a call of the fence is in progress."""
        self._ticked_ms: int | None = None
        self._awake_ms = self._session = 0
        self._shutdown: MachineStops | None = None
        self._shutdown_ms = 0
        """When the shutdown began, or the last order of a handover arrived."""

    def _now_ms(self) -> int:
        return self._context.now_ns() // NS_PER_MS

    # -- orders

    def start(self) -> None:
        """Continue with the stored orders."""
        self._session = self._context.wall_ns()
        pools = None if self._hosts is None else self._runtime.pools
        try:
            notes = {} if pools is None else pools.read_notes()
        except EngineRefused as error:
            self._context.log.warning("pools wait for their orders reason=%s", error)
            return
        for stack, data in notes.items():
            note = PoolNote()
            with suppress(msgspec.DecodeError):  # The leader sends the order again.
                note = msgspec.json.decode(data, type=PoolNote)
            self._set_note(stack, note)

    def assigned(self) -> None:
        """Follow the newest assignments of the nodes here."""
        if self._hosts is None or (assigned := self._find_assignments()) is None:
            return
        orders = {job.pool.stack: job.pool for job in assigned.jobs if job.pool is not None}
        for stack in dict.fromkeys([*self._pools, *orders]):
            note = self._pools[stack].note if stack in self._pools else PoolNote()
            if note.order != (order := orders.get(stack)):
                is_same = order is not None and note.order is not None and order.epoch == note.order.epoch
                awaits_source = self._shutdown is not None or (is_same and note.awaits_source)
                if note.order is not None and note.order.handover is not None:
                    self._shutdown_ms = self._now_ms()
                self._set_note(stack, replace(note, order=order, awaits_source=awaits_source))
                self._tell_fence()

    def _find_assignments(self) -> RunReplicas | None:
        own = [assigned for assigned in self._table.assignments.values() if assigned.cluster == CLUSTER]
        return max(own, key=lambda assigned: assigned.version, default=None)

    def _set_note(self, stack: str, note: PoolNote) -> None:
        local = self._pools.get(stack)
        order = note.order
        now_ms = self._now_ms()
        if local is None or order is None or local.note.order is None or local.note.order.epoch != order.epoch:
            local = self._pools[stack] = _LocalPool(local.status if local else PoolStatus(stack=stack), now_ms)
        local.note = note
        if order is not None and order.role == "source":
            local.leases.follow_order(order.targets, order.heirs, now_ms)
        self._instruct_keeper(stack)
        if self._ticked_ms is None:
            self._ticked_ms = self._awake_ms = now_ms
            self._context.after(0.0, _Tick())

    def _instruct_keeper(self, stack: str) -> None:
        context = self._context
        pools = self._runtime.pools
        if pools is not None:
            with suppress(NameTaken):
                context.spawn(PoolKeeper, _keeper_of(stack), context.name, pools, stack, restart=Restart.never())
            context.send(_keeper_of(stack), self._pools[stack].note)

    def _list_ordered(self) -> list[tuple[_LocalPool, PoolOrder]]:
        return [(local, local.note.order) for local in self._pools.values() if local.note.order is not None]

    # -- what the Engine asks

    def check_start(self, wanted: DesiredReplica, then: Callable[[Cause | None], None]) -> None:
        """Call `then` with the reason why a replica must not start with the volumes of a pool now, or with None if it
        may start."""
        then(self._find_obstacle(wanted) if wanted.key.cluster == CLUSTER else None)

    def _find_obstacle(self, wanted: DesiredReplica) -> Cause | None:
        for local, order in self._list_ordered():
            if any(volume in order.volumes for volume in volumes_of_replica(wanted)):
                if order.role != "source" or local.status.epoch != order.epoch:
                    return WaitsForPool(stack=order.stack, problem=local.status.problem or "it is being opened")
                if order.handover is not None:
                    return WaitsForPool(stack=order.stack, problem="it is being handed over")
                if not local.leases.allows_starts(self._now_ms()):
                    return WaitsForLease(order.stack)
        return None

    def has_stopped(self, key: ReplicaKey) -> bool:
        """Check whether the fence has stopped a replica, which then starts again whatever its restart policy says."""
        return key.cluster == CLUSTER and any(key.task in local.note.fenced for local in self._pools.values())

    def listed(self, listing: Listing) -> None:
        """Report the pools as soon as the engine has listed its replicas, if a handover is waiting for them to end."""
        if any(order.handover is not None for _, order in self._list_ordered()):
            self._report_pools()

    def _list_replicas(self, order: PoolOrder) -> list[ObservedReplica]:
        listed = self._replicas or ()
        return [replica for replica in listed if replica.key.cluster == CLUSTER and replica.service in order.services]

    def receive(self, message: object) -> bool:
        """Handle a message about pools. Returns False for all others."""
        match message:
            case _Tick():
                self._tick()
            case RenewLease():
                self._grant_lease(message)
            case LeaseRenewed():
                self._take_renewal(message)
            case Knocked():
                self._take_knock(message)
            case MachineStops():
                if self._hosts is not None:
                    self._begin_shutdown(message)
            case PoolStatus() if message.stack in self._pools:
                self._take_status(self._pools[message.stack], message)
            case _:
                return False
        return True

    # -- shutdowns

    def _begin_shutdown(self, request: MachineStops) -> None:
        """Begin to hand the pools over. Targets are notified directly, too, because there may be no leader."""
        is_new = self._shutdown is None
        self._shutdown = request
        if is_new:
            self._shutdown_ms = self._now_ms()
            for local, order in self._list_ordered():
                if order.role == "source":
                    self._renew_leases(local, order, self._now_ms())
                else:
                    self._set_note(order.stack, replace(local.note, awaits_source=True))
        self._report_pools()

    def _finish_shutdown(self) -> None:
        waited_ms = self._now_ms() - self._shutdown_ms
        ordered = self._list_ordered()
        if self._shutdown and not any(needs_host(order, local.status, waited_ms) for local, order in ordered):
            self._shutdown.then()

    # -- leases

    def _tick(self) -> None:
        context = self._context
        now_ms = self._now_ms()
        ordered = self._list_ordered()
        self._notice_stall(now_ms)
        silence_ms = 0
        for local, order in ordered:
            if not context.is_alive(_keeper_of(order.stack)):
                self._instruct_keeper(order.stack)
            if order.role == "source":
                self._renew_leases(local, order, now_ms)
                self._close_fence(local, order, now_ms)
                silence_ms = max(silence_ms, local.leases.silence_ms(now_ms))
            elif order.role != "retired" and local.promise.silence_ms(now_ms) >= leases.PROBE_AFTER_MS:
                self._knock_at(order.source)
                silence_ms = max(silence_ms, local.promise.silence_ms(now_ms))
        self._ticked_ms = now_ms if ordered else None
        if ordered:
            self._tell_fence()
            self._report_pools()
            context.after_aligned(ALERT_S if silence_ms >= leases.PROBE_AFTER_MS else leases.RENEW_MS / 1_000, _Tick())

    def _notice_stall(self, now_ms: int) -> None:
        """Detect whether this server was frozen. A freeze is treated like a stop, so the server continues as if it had
        just started."""
        stalled_ms = now_ms - self._awake_ms
        self._awake_ms = now_ms
        if stalled_ms < leases.LOST_MS:
            return
        for local in self._pools.values():
            local.promise.renew_promise(now_ms)
            if stalled_ms >= leases.STOP_MS - leases.LOST_MS:
                local.leases.restart_leases(now_ms)

    def _take_renewal(self, answer: LeaseRenewed) -> None:
        request = answer.request
        for local, order in self._list_ordered():
            if (order.stack, order.epoch, self._session) == (request.stack, request.epoch, request.session):
                local.leases.record_answer(request.host, request.asked_ms)
                self._tell_fence()

    def _renew_leases(self, local: _LocalPool, order: PoolOrder, now_ms: int) -> None:
        context = self._context
        for host in order.targets:
            request = RenewLease(
                reply_to=engine_actor("container"),
                stack=order.stack,
                epoch=order.epoch,
                host=host,
                session=self._session,
                asked_ms=now_ms,
                wall_ms=context.wall_ns() // NS_PER_MS,
                is_shutting_down=self._shutdown is not None,
            )
            context.send(f"{engine_actor('container')}@{host}", request)
        for host in local.leases.list_silent(now_ms, leases.PROBE_AFTER_MS):
            if host in order.heirs:
                self._knock_at(host)

    def _grant_lease(self, request: RenewLease) -> None:
        context = self._context
        for local, order in self._list_ordered():
            if (order.stack, order.epoch) == (request.stack, request.epoch) and order.role == "target":
                local.promise.renew_promise(self._now_ms())
                local.skew_ms = request.wall_ms - context.wall_ns() // NS_PER_MS
                context.send(request.reply_to, LeaseRenewed(request=request, counts_stalls=True))
                if local.note.awaits_source != (request.is_shutting_down or self._shutdown is not None):
                    self._set_note(order.stack, replace(local.note, awaits_source=not local.note.awaits_source))

    def _knock_at(self, host: str) -> None:
        context = self._context
        with suppress(NameTaken):
            context.spawn(Knocker, f"knocker/{host}", context.name, self._hosts, host, restart=Restart.never())

    def _take_knock(self, knock: Knocked) -> None:
        for local, order in self._list_ordered():
            if knock.result in ("refused", "frozen"):
                local.leases.record_refusal(knock.host, knock.asked_ms)
            if knock.result != "silent" and knock.host == order.source:
                local.promise.record_life(self._now_ms())

    # -- the fence

    def _tell_fence(self) -> None:
        """Publish the leases, so that the fence program can enforce them if this server ends. Also publish which stacks
        are fenced, so that the status can show them even without a leader."""
        hosts = self._hosts
        pools = self._runtime.pools
        now_ms = self._now_ms()
        if hosts is None or pools is None:
            return
        self._notice_stall(now_ms)
        own = [(local, order) for local, order in self._list_ordered() if order.role == "source"]
        pools.tell_leases(
            [
                Lease(order.stack, order.epoch, heir, *address, order.services, silence_ms, is_confirmed)
                for local, order in own
                for heir, silence_ms, is_confirmed in local.leases.describe_heirs(now_ms)
                if (address := hosts.find_address(heir)) is not None
            ]
        )
        closed = [(local, order) for local, order in own if not local.leases.allows_starts(now_ms)]
        hosts.fenced = tuple([order.stack for local, order in closed if self._is_stopped(local, order)])

    def _is_stopped(self, local: _LocalPool, order: PoolOrder) -> bool:
        return any(replica.key.task in local.note.fenced for replica in self._list_replicas(order))

    def note_fenced(self, listed: tuple[ObservedReplica, ...]) -> None:
        """Take the engine's new list, and learn which of its replicas the fence program has stopped."""
        self._replicas = listed
        pools = self._runtime.pools
        own = [(local, order, self._list_replicas(order)) for local, order in self._list_ordered()]
        has_ended = any(replica.state == "ended" for _, _, replicas in own for replica in replicas)
        ids = pools.take_fenced() if pools is not None and has_ended else []
        if not ids:
            return
        for local, order, replicas in own:
            known = local.note.fenced
            fenced = [replica.key.task for replica in replicas if replica.id in ids or replica.key.task in known]
            self._set_note(order.stack, replace(local.note, fenced=tuple(fenced)))

    def _close_fence(self, local: _LocalPool, order: PoolOrder, now_ms: int) -> None:
        """Stop the replicas of a pool whose lease has expired, and kill them a little later."""
        silence_ms = local.leases.silence_ms(now_ms)
        if silence_ms < leases.STOP_MS:
            return
        own = self._list_replicas(order)
        running = [replica for replica in own if replica.state == "running"]
        for replica in running:
            if silence_ms >= leases.KILL_MS or replica.key.task not in local.note.fenced:
                self._signal_replica(replica.id, is_kill=silence_ms >= leases.KILL_MS)
        known = local.note.fenced
        fenced = tuple([replica.key.task for replica in own if replica in running or replica.key.task in known])
        if not set(fenced) <= set(local.note.fenced):
            self._context.log.warning("stopping replicas: the stack may fail over stack=%s", order.stack)
            self._set_note(order.stack, replace(local.note, fenced=fenced))

    def _signal_replica(self, id: str, *, is_kill: bool) -> None:
        def done(_: object) -> None:
            self._signalled.pop(id, None)
            self._refresh()

        if not is_kill:
            self._calls.run(Runtime.stop, id, "", None, lane="fence", then=done)
        elif id not in self._signalled:
            self._signalled[id] = None
            self._calls.run(Runtime.kill, id, lane="kill", then=done)

    # -- reports

    def _take_status(self, local: _LocalPool, status: PoolStatus) -> None:
        before = local.status
        local.status = status
        if status.newest != before.newest:
            local.promise.renew_promise(self._now_ms())
        if (status.epoch, status.volumes) != (before.epoch, before.volumes):
            self._storage.expect_volumes()
            self._refresh()
        self._report_pools()

    def _report_pools(self) -> None:
        context = self._context
        now_ms = self._now_ms()
        assigned = self._find_assignments()
        wall_ms = context.wall_ns() // NS_PER_MS
        self._notice_stall(now_ms)
        statuses = [
            replace(
                local.status,
                age_ms=max(0, wall_ms + local.skew_ms - local.status.newest.time_ms) if local.status.newest else 0,
                lost=local.leases.list_silent(now_ms, leases.LOST_MS),
                silent_ms=local.promise.silence_ms(now_ms),
                is_free=local.promise.has_expired(now_ms),
                is_shutting_down=self._shutdown is not None,
                is_idle=self._is_idle(order),
            )
            for local, order in self._list_ordered()
        ]
        if assigned is not None and statuses:
            context.send(assigned.agent, PoolsReport(node=assigned.node, pools=tuple(statuses)))
        self._finish_shutdown()

    def _is_idle(self, order: PoolOrder) -> bool:
        is_known = order.handover is not None and self._replicas is not None
        return is_known and not any(replica.state == "running" for replica in self._list_replicas(order))


def _keeper_of(stack: str) -> str:
    return f"pool-keeper/{stack}"
