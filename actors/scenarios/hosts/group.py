"""Simulated hosts on one clock. Each server has a system of its own, as it has a process of its own in reality."""

from collections.abc import Callable, Iterable, Mapping
from functools import partial
from random import Random
from typing import Any

from msgspec.structs import replace

from ...copies.handovers import MAX_SHUTDOWN_S
from ...frontdoor.nodes.admission import JoinAttempt
from ...ingress.ports.proxy_interface import PortKey
from ...messages import cluster_actor
from ...messages.conditions import HOST_CONDITIONS
from ...orchestrator import OrchestratorSettings
from ...other_hosts.host_table import HostTable
from ...replicas.copies.shutdown import MachineStops
from ...replicas.engine_messages import engine_actor
from ...runtimes.simulated.database_network import DatabaseNetwork
from ...runtimes.simulated.images import SimulatedRegistry
from ...runtimes.simulated.repositories import SimulatedRepositories
from ...runtimes.simulated.runtime import EngineFaults, SimulatedEngine
from ...system import Actor, AskTimeout, NoSuchActor, Promise, Virtual
from ...units import NS_PER_MS, NS_PER_S, ns_from_s
from .event_log import MergedEvents
from .fence import run_fence
from .lost_data import LostData
from .machine import SimulatedHost, make_host_record
from .network import LATENCY_S, HostNetwork, Path

JOB_S = 1.0
"""How long the replicas of a job run, unless they have a start time."""
_SECRET = "simulated"
_ROUND_NS = 50 * NS_PER_MS
"""The interval at which the engines of hosts without a server advance."""
_WRITE_NS = 500 * NS_PER_MS


class SimulatedHosts(Virtual):
    """The system of a scenario with separate hosts. It keeps the time, the merged events and the scenario's own actors.
    Calls to any other actor go to the host that runs it. Every host has a front door, so calls to a front door go to
    the host that an operator would use."""

    def __init__(self, seed: int, **options: Any) -> None:
        super().__init__(seed, **options)
        self._options: dict[str, Any] = options | {"events": 1}
        self._random = Random(f"hosts/{seed}")
        self._merged = MergedEvents(self.events)
        self._port_numbers: dict[PortKey, int] = {}
        self._registry = SimulatedRegistry()
        self._repositories = SimulatedRepositories()
        self._systems: list[Virtual] = [self]
        self.hosts: list[SimulatedHost] = []
        """All hosts in the order in which they joined, even if they have left."""
        self.databases = DatabaseNetwork(lambda one, other: one == other or self.network.reaches(one, other))
        self.lost_data = LostData(self.hosts, self.databases, self._repositories)
        self.elsewhere = (self._forward_message,)

    # -- forming the cluster

    def found_cluster(
        self, name: str, settings: OrchestratorSettings, engine: EngineFaults, start_times_s: Mapping[str, float]
    ) -> None:
        """Start the first host. The other arguments also apply to the hosts that join."""
        self._settings, self._engine_faults, self._start_times_s = settings, engine, start_times_s
        self._repositories.epoch_ns = self.wall_ns - self.now_ns
        self.network = HostNetwork(self, self._random, settings.link)
        table = HostTable(make_host_record(0))
        table.secret = _SECRET
        self._add_host(name, table)
        self._do_round()

    def try_joining(self, name: str) -> SimulatedHost | None:
        """Ask for the admission of another host, and start it once it is admitted. Until then, returns None."""
        own, door = make_host_record(len(self.hosts)), self.find_door()
        if door is None:
            return None
        if door.table.hosts.find(own.id) is None:
            self.send(cluster_actor("0"), JoinAttempt(host=own, secret=_SECRET))
            return None
        return self._add_host(name, HostTable(own, door.table.hosts))

    def _add_host(self, name: str, table: HostTable) -> SimulatedHost:
        engine = SimulatedEngine(Random(f"engine/{self.seed}/{table.me}"), self._engine_faults)
        engine.start_times_s, engine.job_s = self._start_times_s, JOB_S
        engine.pools.now_ns = lambda: self.now_ns
        engine.images.registry = self._registry
        engine.volumes.share_remote_repositories(self._repositories)
        engine.databases.join(self.databases, table.me)
        # Hosts have delays and losses between them, not the links inside of their servers.
        settings = replace(self._settings, link=OrchestratorSettings().link)
        host = SimulatedHost(name, table, settings, engine, self._port_numbers)
        self.hosts.append(host)
        self.network.attach_host(host)
        self.start_server(host)
        return host

    # -- the life of a host

    def start_server(self, host: SimulatedHost) -> None:
        """Start the server of a host, and first the host if it is off. Has no effect if it runs."""
        if host.is_shutting_down:
            self.power_off(host, is_orderly=True)
        if host.frozen_system is not None:
            self._thaw_server(host, host.frozen_system)
        if host.system is not None:
            return
        system = Virtual(Random(f"{self.seed}/{host.id}/{host.starts}").getrandbits(32), **self._options)
        system.clock_ns = self.clock_ns
        system.elsewhere = (partial(self.network.send_message, host),)
        self._merged.follow_host(host, system.events)
        self._systems = [*self._systems, system]
        host.engine.advance(self.now_ns)
        host.start_server(system)
        self.network.open_connections(host)

    def end_server(self, host: SimulatedHost) -> None:
        """Kill the server of a host. Its containers, its proxy and its web server continue."""
        self._drop_server(host)
        self.network.notice_changes(host, is_announced=True)

    def freeze_server(self, host: SimulatedHost) -> None:
        """Stop the process of a server until `start_server`. Its connections end, but its machine accepts new ones."""
        if host.system is not None:
            self._systems = [system for system in self._systems if system is not host.system]
            host.system, host.frozen_system = None, host.system
            self.network.notice_changes(host)

    def _thaw_server(self, host: SimulatedHost, system: Virtual) -> None:
        host.system, host.frozen_system = system, None
        system.clock_ns = self.clock_ns
        system.heap[:] = sorted([(max(at_ns, self.clock_ns), number, due) for at_ns, number, due in system.heap])
        self._systems = [*self._systems, system]
        self.network.notice_changes(host)

    def shut_down(self, host: SimulatedHost) -> None:
        """Stop a whole host in order, after its server has handed over its stacks with copies."""
        system = host.system

        def finish() -> None:
            if host.system is system or (host.system is None and host.is_shutting_down):
                self.power_off(host, is_orderly=True)

        if system is None or not host.engine.pools.notes:
            finish()
        elif not host.is_shutting_down:
            host.is_shutting_down = True
            request = MachineStops(then=lambda: self.schedule(self.now_ns + ns_from_s(LATENCY_S), finish))
            system.send(engine_actor("container"), request)
            self.schedule(self.now_ns + ns_from_s(MAX_SHUTDOWN_S), finish)

    def power_off(self, host: SimulatedHost, *, is_orderly: bool = False) -> None:
        """Stop a whole host. Unless this `is_orderly`, the others only notice its silence."""
        host.is_shutting_down = False
        if host.has_power:
            self._drop_server(host)
            host.end_programs(self.now_ns, is_orderly=is_orderly)
            self.network.notice_changes(host, is_announced=is_orderly)

    def _drop_server(self, host: SimulatedHost) -> None:
        if host.system is not None or host.frozen_system is not None:
            self._systems = [system for system in self._systems if system is not host.system]
            host.end_server(self._random)

    def _do_round(self) -> None:
        """Do what happens on real hosts without any server."""
        now_ns = self.now_ns
        for host in self.hosts:
            if host.has_power and host.system is None:
                host.engine.advance(now_ns)
        if now_ns % _WRITE_NS < _ROUND_NS:
            self.lost_data.write_to_databases(now_ns)
            for host in self.hosts:
                run_fence(host, now_ns)
        if now_ns % NS_PER_S < _ROUND_NS:
            self._report_replicas()
        self.schedule(now_ns + _ROUND_NS, self._do_round)

    def connects_replicas(self, one: str, other: str) -> bool:
        """Check whether replicas on one host find those on another by name, and reach them. Both may be the same."""
        has_connectors = not any(self.network.hosts[end].connector.is_frozen for end in (one, other))
        return has_connectors and self.network.reaches(one, other)

    def _report_replicas(self) -> None:
        """Tell each server what its connector does: which other hosts have healthy replicas, and what is broken."""
        serving = [host.id for host in self.hosts if host.has_power and host.engine.has_ready_replicas(self.now_ns)]
        for host in self.hosts:
            if host.system is not None:
                heard = [other for other in serving if other != host.id and self.connects_replicas(host.id, other)]
                host.table.hear_replicas(heard, self.now_ns)
                has_fault = host.connector.probe_parts(partial(host.system.send, HOST_CONDITIONS))
                stacks = (
                    {replica.stack for replica in host.engine.seen()} if has_fault else self._find_cut_off_stacks(host)
                )
                host.engine.set_cut_off(stacks)

    def _find_cut_off_stacks(self, host: SimulatedHost) -> set[str]:
        """Return the stacks with a service that only runs on hosts that this host cannot reach, but that a third host
        can."""

        def list_services(ids: Iterable[str]) -> set[tuple[str, str]]:
            replicas = [replica for id in ids for replica in self.network.hosts[id].engine.seen()]
            return {(replica.stack, replica.service) for replica in replicas if replica.state == "running"}

        if not self.network.cuts:
            return set()
        reached = [id for id in self.network.hosts if id not in host.table.problems()]
        lost = [id for id in host.table.problems() if any(self.network.reaches(third, id) for third in reached)]
        return {stack for stack, _ in list_services(lost) - list_services(reached)}

    # -- finding hosts

    def find_host(self, node: str) -> SimulatedHost | None:
        """Return the host of a node. If several hosts have had a node with this name, return the newest."""
        return next((host for host in reversed(self.hosts) if node in host.home.nodes), None)

    def find_path(self, source: str, target: str) -> Path | None:
        """Return the path between the hosts of two nodes."""
        start, end = self.find_host(source), self.find_host(target)
        return None if start is None or end is None else (start.id, end.id)

    def list_reachable(self) -> list[SimulatedHost]:
        """List the hosts that visitors use: the largest group around one host that has power and is not isolated."""
        usable = [host for host in self.hosts if host.has_power and not host.is_isolated and not host.has_left]
        if not self.network.cuts:
            return usable
        groups = [[other for other in usable if self.network.reaches(host.id, other.id)] for host in usable]
        return max(groups, key=len, default=[])

    def find_door(self) -> SimulatedHost | None:
        """Return the host that an operator would ask: one whose server runs, and that the others reach."""
        running = (host for host in (*self.list_reachable(), *self.hosts) if host.system is not None)
        return next(running, None) if self.hosts else None

    def _find_system(self, actor: str) -> Virtual | None:
        """Return the system of the host that has an actor, if that runs."""
        parts = actor.split("/")
        is_of_node = len(parts) == 4 and parts[:2] == ["cluster", "0"]
        host = self.find_host(parts[3]) if is_of_node else self.find_door()
        return None if host is None else host.system

    def _need_system(self, actor: str) -> Virtual:
        system = self._find_system(actor)
        if system is None:
            raise NoSuchActor(actor)
        return system

    # -- the calls of a System

    def _forward_message(self, to: str, message: Any) -> bool:
        if (system := self._find_system(to)) is not None:
            system.send(to, message)
        return True

    def ask_later(self, name: str, message: Any, *, is_waiting: bool = False) -> Promise:
        if name in self._cells:
            return super().ask_later(name, message)
        return self._need_system(name).ask_later(name, message)

    def ask(self, name: str, message: Any, timeout_s: float = 5.0) -> Any:
        promise = self.ask_later(name, message)
        if not self.run_until(lambda: promise.kept, timeout_s):
            raise AskTimeout(f"{name!r} did not answer {type(message).__name__} within {timeout_s:g} s of virtual time")
        return promise.result()

    def peek(self, name: str) -> Actor | None:
        system = self._find_system(name)
        return None if system is None else system.peek(name)

    def is_alive(self, name: str) -> bool:
        return super().is_alive(name) or self.peek(name) is not None

    def pause(self, name: str) -> None:
        self._need_system(name).pause(name)

    def resume(self, name: str) -> None:
        self._need_system(name).resume(name)

    def set_clock(self, name: str, *, leap_ns: int = 0, rate: float = 1.0) -> None:
        if (system := self._find_system(name)) is not None:
            system.set_clock(name, leap_ns=leap_ns, rate=rate)

    def close(self, timeout_s: float = 5.0) -> None:
        for system in self._systems[1:]:
            system.close()
        super().close()

    # -- time

    def run(self, for_s: float | None = None, *, until_ns: int | None = None) -> None:
        self._run_all(self.clock_ns + ns_from_s(for_s or 0) if until_ns is None else until_ns, lambda: False)

    def run_until(self, predicate: Callable[[], bool], within_s: float) -> bool:
        """Like `Virtual.run_until`, but `predicate` is evaluated once all hosts have done what is due at a time."""
        return self._run_all(self.clock_ns + ns_from_s(within_s), predicate)

    def _step(self, end: int | None) -> bool:
        """Let all hosts do what is due next. A Pykka program advances the clock this way while it waits."""
        times_ns = [system.heap[0][0] for system in self._systems if system.heap]
        if any(system.ready for system in self._systems):
            times_ns.append(self.clock_ns)
        has_work = bool(times_ns) and (end is None or min(times_ns) <= end)
        if has_work:
            self.run(until_ns=min(times_ns))
        elif end is not None:
            self.run(until_ns=end)
        return has_work

    def _run_all(self, end_ns: int, stop: Callable[[], bool]) -> bool:
        if self.takes_turns:
            return self._wait_in_turn(stop, end_ns, tuple(self._systems))
        while not stop():
            now_ns = end_ns + 1
            for system in self._systems:
                if system.ready:
                    now_ns = self.clock_ns
                elif system.heap and system.heap[0][0] < now_ns:
                    now_ns = system.heap[0][0]
            for system in self._systems:
                system.clock_ns = max(system.clock_ns, min(now_ns, end_ns))
            if now_ns > end_ns:
                return stop()
            for system in self._systems:
                if system.ready or (system.heap and system.heap[0][0] <= now_ns):
                    Virtual.run(system, until_ns=now_ns)
        return True
