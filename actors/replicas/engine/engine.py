"""Engine: runs the replicas of all nodes in this process, on a container engine or as processes.

It never blocks, because workers make the calls in their own threads. It does not remember its own requests either: it
reads the engine's list regularly, and whenever something may have changed, and carries out the differences that
`reconcile.py` finds. While the engine does not respond, nothing is done and the last states remain. `outage.py`
then finds out which replicas still answer.

    Agent ── RunReplicas ──> Engine ── CallRuntime ──> EngineWorker ──> Runtime
          <── ReplicaStates ─       <── CallResult ─
                                    <── MayHaveChanged ── EngineWatcher

A replica that has ended is kept until its agent no longer lists it, which means that the leader knows about the end.
Until then, the replica is the only record of it.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from ...causes.kinds import Cause
from ...ingress.ports.publisher import PortsServed
from ...messages import HOST, Message, StartChannel
from ...messages.host import EngineStarted
from ...runtimes.interface import (
    DesiredReplica,
    EngineCall,
    Kind,
    ObservedReplica,
    OutputLine,
    ReplicaKey,
    Runtime,
)
from ...runtimes.last_output import LastOutput
from ...runtimes.simulated.runtime import SimulatedEngine
from ...state.values.task_states import TaskState
from ...system import Actor, Timer
from ...transport.host_table import HostTable
from ...units import NS_PER_MS, ns_from_s
from ..channels.engine_channels import EngineChannels
from ..copies.engine_pools import EnginePools
from ..engine_messages import CallResult, NodesHere, PullReport, ReplicaStates, RunReplicas
from ..images.engine_images import EngineImages
from ..replica_table import ReplicaTable
from ..runtime_calls import RuntimeCalls
from ..volumes.engine_volumes import EngineVolumes
from ..volumes.second_writers import SecondWriters
from ..volumes.vanished import check_volumes_exist
from ..volumes.writer_checks import WriterChecks
from .cleanup import Cleanup
from .compose_habits import ComposeHabits
from .kept_containers import KeptContainers
from .members import EngineMembers
from .monitor import ReplicaMonitor
from .names import ContainerNames
from .outage import Outage
from .ports import EnginePorts
from .predecessors import Predecessors, newest
from .questions import EngineQuestions
from .reconcile import reconcile
from .reports import AgentReports
from .traefik_health import TraefikHealth
from .worker import EngineWatcher, EngineWorker, MayHaveChanged

__all__ = ["Engine", "NodesHere", "ReplicaStates", "RunReplicas"]

WORKERS = 10
POLL_S = 1.0
RESTING_POLL_S = 8.0
"""The same once all replicas run, and nothing has happened for CALM_S. Runtimes that cannot rule out changes still
cause a list every second, see `Runtime.events`."""
CALM_S = 10.0
LIST_INTERVAL_MS = 50
"""The minimum interval between two lists. Reading a list costs the engine as much as a tenth of a start."""
LIST_INTERVAL_PER_REPLICA_MS = 0.5
"""The minimum interval between two lists, for each replica in them. Longer lists take more time, so this applies to
more than a hundred replicas."""


class _Look(Message, frozen=True, kw_only=True, gc=False):
    """To itself: read the list again."""


class Engine(Actor):
    """Runs all replicas of one kind in this process. An engine that belongs to single nodes is lost after it has been
    silent for `lost_after_s`, and so are these nodes."""

    mailbox_capacity = 50_000

    def __init__(
        self,
        kind: Kind,
        runtime: Runtime | SimulatedEngine,
        lost_after_s: float | None = None,
        hosts: HostTable | None = None,
    ) -> None:
        super().__init__()
        self.kind = kind
        self.runtime = runtime
        self.calls = RuntimeCalls()
        self.table = ReplicaTable()
        self._lost_after_s = lost_after_s
        self._is_known = False
        """Whether the engine has ever returned a list."""
        self._active_ns = 0
        """When something last happened, or was waited for."""
        self._is_listing = False
        self._lists_again = False
        self._requested_ns = -LIST_INTERVAL_MS * NS_PER_MS
        self._interval_ns = LIST_INTERVAL_MS * NS_PER_MS
        self._timer: Timer | None = None
        self._busy: dict[ReplicaKey, None] = {}
        self._touched: dict[ReplicaKey, None] = {}
        """Tasks that had a call in progress at any time since the list was last requested."""
        self._deadlines: dict[str, int] = {}
        """When replicas that received the stop signal will be killed."""
        self._predecessors = Predecessors()
        self._last_output = LastOutput()
        self._images = EngineImages(self)
        self._volumes = EngineVolumes(self)
        self._writers = WriterChecks(self)
        self._members = EngineMembers(self)
        self._pools = EnginePools(self, hosts, self._volumes.storage)
        self._kept = KeptContainers(self, self._pools.has_stopped, self._store_output)
        self._habits = ComposeHabits(self)
        self._traefik = TraefikHealth(self)
        self._second_writers = SecondWriters(self)
        self._ports = EnginePorts(self, self._habits)
        self._names = ContainerNames(self)
        self._monitor = ReplicaMonitor(
            self, self._volumes.pauses, self._members.has_served, self._pools.has_stopped, self._ports.listening
        )
        self._channels = EngineChannels(self)
        self._cleanup = Cleanup(self, self._images, self._volumes.storage)
        checks = self._monitor.checks
        self._outage = Outage(self, checks, lost_after_s, self._follow_outage)
        self._reports = AgentReports(
            self, self._images, self._volumes, checks, self._predecessors, self._outage, self._habits
        )
        questions = EngineQuestions(self, self._images, self._volumes, self._ports, checks, self._last_output)
        self._parts = (
            *(self._monitor, questions, self._volumes, self._images, self._cleanup, self._members, self._pools),
            self._second_writers,
            self._ports.listening,
        )

    def on_start(self) -> None:
        """Start the workers, and read the list."""
        name = self.context.name
        self._ports.start()
        self._pools.start()
        self.context.send(HOST, EngineStarted())
        for number in range(WORKERS):
            self.context.spawn(EngineWorker, f"{name}/worker/{number}", name, self.runtime)
            self.calls.add_worker(f"{name}/worker/{number}")
        self.context.spawn(EngineWatcher, f"{name}/watcher", name, self.runtime)
        self.refresh()

    def on_receive(self, message: Any) -> None:
        """Handle a message, or find the part that does. Then give new calls to idle workers."""
        match message:
            case _ if self._outage.receive(message):
                pass
            case CallResult():
                self.calls.finish(message)
            case PullReport():
                self.calls.report(message)
            case RunReplicas():
                self._assign(message)
            case NodesHere():
                self._set_nodes(message)
            case PortsServed():
                self._ports.served(message)
            case StartChannel():
                self._channels.start(message)
            case MayHaveChanged() | _Look():
                self._request_list()
            case _:
                for part in self._parts:
                    if part.receive(message):
                        break
        for worker, call in self.calls.start():
            self.context.send(worker, call)

    def on_stop(self) -> None:
        self._members.stop()

    def report(self) -> None:
        """Send the agents what has changed."""
        for place in self.table.assignments:
            self._reports.send(place)

    def statistics(self) -> dict[str, int | float | str]:
        return super().statistics() | {
            "wanted": len(self.table.wanted),
            "running": len(self.table.running),
            "calls": self.calls.count("call"),
            "pulls": self.calls.count("image"),
            "state": "away" if self.table.away else "ready" if self._is_known else "starting",
        }

    # -- what should run -------------------------------------------------------------------------------------

    def _assign(self, message: RunReplicas) -> None:
        place = (message.cluster, message.node)
        before = self.table.assignments.get(place)
        self.table.assignments[place] = message
        self._ports.assigned()
        self._pools.assigned()
        if before is None or before.jobs != message.jobs:
            self._volumes.assigned()
            self.refresh()
        if before is None or _needs_of(before) != _needs_of(message):
            self._update_wanted()
        if before is not message:
            has_run = frozenset(message.has_run)
            for one in message.wanted:
                if one.key.task in has_run:
                    tracked = self.table.tracked[one.key]
                    tracked.has_run = tracked.was_healthy = True
        self._reports.send(place, even_unchanged=True)

    def _set_nodes(self, message: NodesHere) -> None:
        self.table.here[message.cluster] = message.nodes
        if gone := [place for place in self.table.assignments if not self.table.is_here(place)]:
            for place in gone:
                del self.table.assignments[place]
            self._volumes.assigned()
            self._update_wanted()

    def _update_wanted(self) -> None:
        self.table.want(newest({one.key: one for node in self.table.assignments.values() for one in node.wanted}))
        self._images.assigned()
        self._habits.assigned()
        self.refresh()

    # -- the list of the engine ------------------------------------------------------------------------------

    def refresh(self) -> None:
        """Request the list because something has happened."""
        self._active_ns = self.context.now_ns()
        self._request_list()

    def _request_list(self) -> None:
        """Request the list, once at a time and not too often."""
        if self._is_listing:
            self._lists_again = True
            return
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        wait_ns = self._requested_ns + self._interval_ns - self.context.now_ns()
        if wait_ns > 0:
            self._timer = self.context.after_ns(wait_ns, _Look())
            return
        self._is_listing, self._lists_again = True, False
        self._requested_ns = self.context.now_ns()
        self._touched = dict(self._busy)
        self._outage.expect_list()
        self.calls.run(Runtime.list_replicas, lane="list", then=self._listed)

    def _listed(self, result: CallResult[tuple[ObservedReplica, ...]]) -> None:
        self._is_listing = False
        if not isinstance(self.runtime, SimulatedEngine):
            self._volumes.storage.check_disks()
        if result.problem:
            self._outage.note_failure(result.reason)
            self.report()
        else:
            self._outage.note_list()
            self._is_known = True
            interval_ms = max(LIST_INTERVAL_MS, LIST_INTERVAL_PER_REPLICA_MS * len(result.value))
            self._interval_ns = round(interval_ms * NS_PER_MS)
            self._reconcile(result.value)
        if self._lists_again:
            self._request_list()
        elif self._timer is None:
            poll_s = RESTING_POLL_S if self._is_at_rest() else POLL_S
            self._timer = self.context.after_ns(max(ns_from_s(poll_s), 2 * self._interval_ns), _Look())

    def _is_at_rest(self) -> bool:
        is_calm = self.context.now_ns() - self._active_ns >= ns_from_s(CALM_S)
        if not is_calm or self.table.away or self._lost_after_s is not None:
            return False
        return not self._images.is_preparing and not any(
            node.lookups or any(job.is_work for job in node.jobs)
            for node in self.table.assignments.values()
        )

    def _follow_outage(self) -> None:
        """Take replicas out of service that do not answer, or should no longer run. Without any list, the proxy knows
        more about them than this actor."""
        if self._is_known or self.table.is_lost:
            self._ports.publish()
        self.report()

    def _reconcile(self, replicas: tuple[ObservedReplica, ...]) -> None:
        """Compare the list with the assignments, correct the differences, and report the states."""
        wanted = self.table.wanted
        self._pools.watch(replicas)
        reassigned = self._kept.reassign(replicas, self._touched)
        known = self._ports.listening.redirected(filter(self.table.knows_node_of, reassigned))
        self._predecessors.see(reassigned)
        self.table.observe(known)
        self._members.watch(replicas)
        self._monitor.watch(known)
        unpinned = {key: None for key, one in wanted.items() if not self._images.keeper.is_pinned(one)}
        has_run = {key: None for key, tracked in self.table.tracked.items() if tracked.has_run}
        calls, listed = reconcile(wanted, known, self._touched | unpinned, has_run)
        states: dict[ReplicaKey, TaskState] = {}
        for key, state in (listed | dict.fromkeys(unpinned, TaskState.PREPARING)).items():
            if (actual := self._monitor.state_of(key, state) if key in wanted else state) is not None:
                states[key] = actual
        by_id = {one.id: one for one in known}
        self._deadlines = {id: at_ns for id, at_ns in self._deadlines.items() if id in by_id}
        self._names.listed(replicas, known)
        for call in calls:
            if call.key not in self._busy and self._is_time_for(call, states, by_id.get(call.id)):
                self._call(call, by_id.get(call.id))
        self._store(states, known)
        self._ports.listening.run_checks()
        is_waiting = calls or self._ports.listening.has_closed_ports or self._members.has_drivers
        if is_waiting or any(state != TaskState.RUNNING for state in states.values()):
            self._active_ns = self.context.now_ns()
        self.report()
        self._images.prefetch()
        self._ports.publish()
        self._monitor.run_checks()
        self._cleanup.run_if_due(is_busy=bool(self._busy))
        self._volumes.listed(replicas)
        self._traefik.listed(replicas)
        self._second_writers.listed()

    def _store(self, states: dict[ReplicaKey, TaskState], replicas: list[ObservedReplica]) -> None:
        """Store the current states. Those of tasks with a call in progress stay unchanged."""
        table = self.table
        places = {one.key: (one.key.cluster, one.node) for one in replicas}
        places |= {key: (key.cluster, one.node) for key, one in table.wanted.items()}
        before, table.states = table.states, {place: {} for place in table.assignments}
        # A replica that is being created will run, even if it is no longer wanted. Its successor has to wait for it.
        for key in [key for key in self._touched if key not in places]:
            for place, tasks in before.items():
                if place[0] == key.cluster and tasks.get(key.task, TaskState.RUNNING) < TaskState.RUNNING:
                    places[key] = place
        for key, place in places.items():
            state = states.get(key, before.get(place, {}).get(key.task))
            if state is None and key in self._touched:
                state = TaskState.READY
            if state is not None and place in table.states:
                table.states[place][key.task] = state

    # -- calls to the engine ---------------------------------------------------------------------------------

    def _is_time_for(
        self, call: EngineCall, states: dict[ReplicaKey, TaskState], one: ObservedReplica | None
    ) -> bool:
        if call.kind in ("create", "start"):
            wanted = self.table.wanted[call.key]
            if self.table.tracked[call.key].refusal is not None or self._kept.is_storing(call.id):
                return False
            if call.kind == "create" and not self._images.keeper.has(wanted):
                states[call.key] = TaskState.PREPARING
                return False
            return not self._predecessors.are_writing(wanted) and self._volumes.allow_start(wanted)
        if call.kind != "stop" or one is None:
            return True
        if call.id in self._deadlines:
            return self.context.now_ns() >= self._deadlines[call.id]
        return self._traefik.may_stop(one) and self._ports.may_stop(one) and self._names.may_stop(one)

    def _call(self, call: EngineCall, one: ObservedReplica | None) -> None:
        self._busy[call.key] = self._touched[call.key] = None
        if one is None or call.kind == "start":
            self._start_replica(self.table.wanted[call.key], one)
            return
        self._kept.dismiss(one.id)
        if call.kind == "remove":
            self._remove(one)
        elif one.id in self._deadlines:
            self.calls.run(Runtime.kill, one.id, lane="call", then=self._when_done(one, "kill"))
        else:
            self._deadlines[one.id] = self.context.now_ns() + ns_from_s(one.grace_s)
            self.context.after(one.grace_s, _Look())
            self._cleanup.replica_stopped(one)
            self.calls.run(Runtime.stop, one.id, "", lane="call", then=self._when_done(one, "stop"))

    def _start_replica(self, wanted: DesiredReplica, existing: ObservedReplica | None) -> None:
        """Start a replica, unless it is meant to stay stopped, or its data has vanished or is in use. In that case,
        the next list tries again."""
        kept = None if existing is None else self._kept.find(existing.id)
        if kept is not None:
            self._kept.note_resume(kept.id, wanted)

        def check_data(may_start: bool) -> None:
            if not may_start:
                wait(None)
            elif obstacle := self._pools.find_obstacle(wanted):
                decide(obstacle)
            else:
                check_volumes_exist(self.calls, wanted, check_writers)

        def check_writers(obstacle: Cause | None) -> None:
            if obstacle:
                decide(obstacle)
            else:
                self._writers.check_writers(wanted, decide)

        def wait(obstacle: Cause | None) -> None:
            if wanted.key not in self.table.wanted:
                self._release(wanted.key, has_run=False)
                return
            self.table.tracked[wanted.key].data_obstacle = obstacle
            del self._busy[wanted.key]
            self._touched.pop(wanted.key, None)
            self.report()

        def decide(obstacle: Cause | None) -> None:
            if obstacle or wanted.key not in self.table.wanted:
                wait(obstacle)
                return
            self.table.tracked[wanted.key].data_obstacle = None
            if existing is None:
                self._create(wanted)
            elif kept is None:
                self.calls.run(Runtime.start, existing.id, lane="call", then=self._when_done(existing, "start"))
            else:
                self.calls.run(Runtime.resume, kept.id, wanted, lane="call", then=self._when_done(existing, "start"))

        self._habits.check_start(wanted, kept, check_data)

    def _create(self, wanted: DesiredReplica) -> None:
        def done(result: CallResult[str]) -> None:
            if result.problem == "gone" and self._images.keeper.is_gone(wanted.image):
                pass  # The image was removed in the meantime, and is pulled again.
            elif result.problem in ("refused", "gone"):
                self.table.tracked[wanted.key].refusal = result.reason
            if wanted.spec.volumes:
                self._volumes.storage.expect_volumes()
            self._release(wanted.key, has_run=not result.problem)

        self.calls.run(Runtime.create, self._images.keeper.on_this_machine(wanted), lane="call", then=done)

    def _remove(self, one: ObservedReplica) -> None:
        """Remove a replica, after storing its last output."""

        def remove() -> None:
            self.calls.run(Runtime.remove, one.id, lane="call", then=self._when_done(one, "remove"))

        if one.has_run:
            self._store_output(one, remove)
        else:
            remove()

    def _store_output(self, one: ObservedReplica, then: Callable[[], None]) -> None:
        def stored(result: CallResult[tuple[OutputLine, ...]]) -> None:
            if not result.problem:
                self._last_output.keep(one, result.value, self.context.now_ns())
            then()

        self.calls.run(Runtime.keep_output, one, lane="save", then=stored)

    def _when_done(self, one: ObservedReplica, method: str) -> Callable[[CallResult[None]], None]:
        """The function that receives the result of a call about an existing replica."""

        def done(result: CallResult[None]) -> None:
            if result.problem == "refused" and method == "start":
                self.table.tracked[one.key].refusal = result.reason
            elif result.problem == "refused":
                self.context.log.warning("engine refuses method=%s id=%s reason=%s", method, one.id, result.reason)
            elif method == "remove":
                self._cleanup.replica_removed(one)
            self._release(one.key, has_run=method == "start" and not result.problem)

        return done

    def _release(self, key: ReplicaKey, *, has_run: bool) -> None:
        """A call has ended. A replica that was started has run, even if it has ended before the next list."""
        self._busy.pop(key, None)
        self._writers.finish_start(key)
        if has_run and key in self.table.wanted:
            self.table.tracked[key].has_run = True
        self.refresh()


def _needs_of(message: RunReplicas) -> tuple[object, ...]:
    """The parts that change what the engine has to do."""
    return message.wanted, message.next, message.lookups, message.kept_slots, message.ranks
