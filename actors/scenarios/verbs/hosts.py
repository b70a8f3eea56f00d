"""Verbs for separate hosts: lose, reboot and break. With such hosts, the verbs for nodes and links affect whole hosts
and everything between them."""

from collections.abc import Callable, Sequence
from itertools import chain
from typing import Any, cast

from ...faults.selection import Selection
from ...faults.targets import list_affected, list_affected_alike
from ...faults.warnings import FaultsByKind
from ...ingress.simulated_daemon import SimulatedDaemon
from ...messages import LinkPolicy
from ...requests import RemoveHost, UpdateNodeRequest
from ...storage.simulated_disk import DiskFault, SimulatedDisk
from ..cluster_settings import ENGINE_OF_HOSTS, make_engine_faults
from ..format import HostShape, find_breakage_mistake
from ..hosts.group import SimulatedHosts
from ..hosts.machine import SimulatedHost
from ..quantities import ns_of
from ..stage import Fault, StepFailed
from .engines import EngineVerbs
from .links import Links, LinkVerbs, Pair
from .members import MemberVerbs, Target

REBOOT = "30s"
"""How long a host is off during a reboot, by default."""
MAX_JOIN_S = 60.0
SLOW_DISK, SLOW_PATH = "1s", "500ms"
_ENGINE_FAULTS: dict[str, dict[str, Any]] = {
    "gone": {"is_away": True},
    "frozen": {"is_frozen": True},
    "slow": {"call_ms": 3_000.0},
}
_JOIN_AGAIN_NS = 50_000_000


class HostVerbs(LinkVerbs, MemberVerbs, EngineVerbs):
    """The verbs for separate hosts. Wherever a verb accepts the name of a node, it also accepts the name of its
    host."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._disk_faults: dict[int, tuple[list[SimulatedDisk], DiskFault]] = {}
        """The active disk faults, by fault number. If a disk has several, the latest applies."""
        self._breakages: list[Fault] = []
        """The faults of `break` that no other verb keeps track of."""
        self._broken_parts: list[tuple[str, list[str], Fault]] = []
        """The part and the nodes of each `break`, except for servers and paths, which count as crashes and faults of
        links."""

    # -- faults

    def lose(self, target: Target, *, for_: str | float | None = None) -> Fault:
        """Cut the power of hosts. Without `for_`, data that only they have counts as lost until they return."""
        self._need_hosts("lose")
        nodes = self._select_unaffected("lose", target, self._list_down())
        for node in nodes:
            self._host_of(node).is_gone |= for_ is None
        return self._take_down("lose", nodes, self._kill, for_)

    def reboot(self, target: Target, *, for_: str | float = REBOOT) -> Fault:
        """Shut hosts down in an orderly way, all at once, and start them again after some time."""
        hosts = self._need_hosts("reboot")
        nodes = self._select_unaffected("reboot", target, self._list_down())
        return self._take_down("reboot", nodes, lambda node: hosts.shut_down(self._host_of(node)), for_)

    def break_part(
        self, of: Target, part: str, fault: str = "gone", *, to: Target | None = None, for_: str | float | None = None
    ) -> Fault:
        """Break one part of some hosts, which stay up. For the part `path`, `to` names the hosts at the other end.
        Raises ValueError."""
        hosts = self._need_hosts("break")
        if mistake := find_breakage_mistake(part, fault, has_other_end=to is not None):
            raise ValueError(f"break: {mistake}")
        if part == "path":
            return self._break_paths(of, to or [], fault, for_)
        if part == "server":
            nodes = self._select_unaffected("break", of, self._list_down())
            stop = hosts.freeze_server if fault == "frozen" else hosts.end_server
            return self._take_down("break", nodes, lambda node: stop(self._host_of(node)), for_)
        nodes = self.nodes_of(of, self._list_broken_parts().get(part, ()))
        self.remember_words(self.new_number(), nodes)
        breakage = self._break_on_hosts(nodes, part, fault, for_)
        self._broken_parts.append((part, nodes, breakage))
        return breakage

    def _list_broken_parts(self) -> dict[str, list[str]]:
        """List the nodes on whose hosts each part is broken."""
        by_part: dict[str, list[str]] = {}
        for part, nodes, fault in self._broken_parts:
            if not fault.is_mended:
                by_part.setdefault(part, []).extend(nodes)
        return by_part

    def _list_faults(self) -> FaultsByKind:
        broken = {f"{part} fault": nodes for part, nodes in self._list_broken_parts().items()}
        return {**super()._list_faults(), **broken}

    def _break_on_hosts(self, nodes: list[str], part: str, fault: str, for_: str | float | None) -> Fault:
        broken = [self._host_of(node) for node in nodes]
        self.prepare_fault()
        match part, fault:
            case "disk", "slow":
                return self.disk(nodes, slow=SLOW_DISK, for_=for_)
            case "engine", _:
                undo = self._worsen_engines([host.engine for host in broken], _ENGINE_FAULTS[fault])
                return self.fault("break", nodes, undo, for_)
            case "disk", _:
                return self._break_disks(nodes, cast("DiskFault", fault), for_)
            case "resolver" | "firewall", _:
                return self._break_networks(nodes, part, for_)
            case "connector", _:
                return self._break_programs(nodes, [host.connector for host in broken], fault, for_)
        programs = [host.proxy if part == "proxy" else host.web_server for host in broken]
        return self._break_programs(nodes, programs, fault, for_)

    def _break_disks(self, nodes: list[str], fault: DiskFault, for_: str | float | None) -> Fault:
        disks, number = [self._host_of(node).disk for node in nodes], self.new_number()

        def apply_faults() -> None:
            for disk in disks:
                disk.fault = ["", *[kind for broken, kind in self._disk_faults.values() if disk in broken]][-1]

        def undo() -> None:
            self._disk_faults.pop(number, None)
            apply_faults()

        self._disk_faults[number] = disks, fault
        return self._note_breakage(self.fault("break", nodes, undo, for_, apply_faults))

    def _break_networks(self, nodes: list[str], part: str, for_: str | float | None) -> Fault:
        """Break the resolver or the firewall of hosts. Raftyard can report such faults, but cannot repair them."""
        connectors = [self._host_of(node).connector for node in nodes]

        def count_fault(change: int) -> None:
            for connector in connectors:
                connector.broken[part] += change

        count_fault(1)
        return self._note_breakage(self.fault("break", nodes, lambda: count_fault(-1), for_))

    def _break_programs(
        self, nodes: list[str], programs: Sequence[SimulatedDaemon], fault: str, for_: str | float | None
    ) -> Fault:
        """Freeze or kill programs of hosts. The server replaces them automatically, usually before the fault ends."""
        for program in programs:
            if fault == "frozen":
                program.freeze(lambda: self.now)
            else:
                program.kill()

        def undo() -> None:
            for program in programs:
                program.thaw()

        return self._note_breakage(self.fault("break", nodes, undo, for_))

    def _note_breakage(self, fault: Fault) -> Fault:
        self._breakages.append(fault)
        return fault

    def mend(self) -> None:
        """See MemberVerbs.mend. Also repairs the parts of hosts."""
        while self._breakages:
            self._breakages.pop().undo()
        self._broken_parts.clear()
        super().mend()

    def _break_paths(self, of: Target, to: Target, fault: str, for_: str | float | None) -> Fault:
        affected = list_affected(self._cut_by) if fault == "gone" else list_affected_alike(self._layers, ["delay_s"])
        nodes = self.nodes_of(of, chain(*affected))
        if to == "one" or to == "follower":
            others = self.other_than(nodes, to, affected)
        else:
            others = self.nodes_of(to, chain(*affected))
        pairs = [(node, other) for node in nodes for other in others if node != other]
        texts = [link for node, other in pairs for link in (f"{node}->{other}", f"{other}->{node}")]
        links = Selection(texts, [nodes, others])
        if not links:
            raise StepFailed(f"break: a path joins two hosts, and {', '.join(nodes)} stands on both sides")
        return self.cut(links, for_=for_) if fault == "gone" else self.delay(SLOW_PATH, links=links, for_=for_)

    def _need_hosts(self, verb: str) -> SimulatedHosts:
        self.start()
        if self.hosts is None:
            raise StepFailed(f"{verb}: the nodes share one machine; start the cluster with `hosts`")
        return self.hosts

    def _host_of(self, node: str) -> SimulatedHost:
        host = None if self.hosts is None else self.hosts.find_host(node)
        if host is None:
            raise StepFailed(f"{node} has no host any more")
        return host

    # -- joining and leaving

    def _start_cluster(self) -> None:
        if self.hosts is None:
            super()._start_cluster()
            return
        first, *others = listed = self.shape.list_hosts()
        start_times_s = {service: ns_of(time) / 1e9 for service, time in self.shape.start_times.items()}
        engine = make_engine_faults(self.shape.engine or ENGINE_OF_HOSTS)
        self.hosts.found_cluster(first.name, self.orchestrator_settings, engine, start_times_s)
        for host in others:
            self._join_host(self.hosts, host.name, MAX_JOIN_S)
        self._wait_for_hosts(lambda: self._is_formed(len(listed)), "the hosts did not form a cluster", MAX_JOIN_S)
        for node, host in zip(self.names(), listed, strict=True):
            if host != HostShape(name=host.name):
                body = {"labels": host.labels, "resources": host.resources}
                self.ask(UpdateNodeRequest(node=node, body=body), f"host {host.name}")

    def _is_formed(self, count: int) -> bool:
        """Check whether all nodes can run containers, and the cluster has its final number of voters."""
        leader = self.inside.member(self.inside.leader or "")
        if leader is None or leader.state.node_table().is_real.sum() < count:
            return False
        voters = leader.raft.membership.names.voters
        return len(voters) == self.inside.count_wanted_voters() and len(self.inside.members()) == count

    def _join_host(self, hosts: SimulatedHosts, name: str, within_s: float) -> str:
        """Let a new host join, and return the name of its node."""
        end_ns, late = self.now_ns + ns_of(within_s), f"{name} did not join"
        while (host := hosts.try_joining(name)) is None:
            if self.now_ns >= end_ns:
                raise StepFailed(f"{late} within {within_s:g} s")
            self.pass_until(self.now_ns + _JOIN_AGAIN_NS)
        nodes = host.home.nodes
        self._wait_for_hosts(lambda: bool(nodes) and nodes.keys() <= set(self.names()), late, within_s)
        return next(iter(nodes))

    def _wait_for_hosts(self, is_done: Callable[[], bool], late: str, within_s: float) -> None:
        if not self.pass_until(self.now_ns + ns_of(within_s), is_done):
            raise StepFailed(f"{late} within {within_s:g} s")

    def add(self, name: str | None = None, *, capacity: int | None = None, within: str | float = "10s") -> str:
        """See MemberVerbs.add. With separate hosts, a host with this name joins, and brings a node."""
        self.start()
        if self.hosts is None:
            return super().add(name, capacity=capacity, within=within)
        node = self._join_host(self.hosts, name or f"host_{len(self.hosts.hosts)}", ns_of(within) / 1e9)
        if capacity is not None:
            self.ask(UpdateNodeRequest(node=node, body={"capacity": capacity}), f"add {node}")
        return node

    def remove(self, target: Target, *, within: str | float = "10s") -> None:
        """See MemberVerbs.remove. Separate hosts leave with their nodes, and their data is gone."""
        if self.hosts is None:
            super().remove(target, within=within)
            return
        for node in self._select_stopped(target):
            self._remove_host(self.hosts, node, ns_of(within) / 1e9)

    def _remove_host(self, hosts: SimulatedHosts, node: str, within_s: float) -> None:
        host = self._host_of(node)
        host.has_left = True  # Another host is asked from now on.
        try:
            self.ask(RemoveHost(host=host.id, accept_loss=True), f"remove {node}", within_s)
            self._wait_for_hosts(lambda: node not in self.names(), f"{node} did not leave", within_s)
        except StepFailed:
            host.has_left = False
            raise
        hosts.power_off(host, is_orderly=True)
        host.is_gone = True
        self.forget(node)

    def _resolve_name(self, name: str) -> str:
        hosts = () if self.hosts is None else self.hosts.hosts
        nodes = [node for host in hosts if host.name == name for node in host.home.nodes]
        return nodes[-1] if nodes else name

    # -- what the other verbs do to hosts

    def _kill(self, node: str) -> None:
        if self.hosts is None:
            super()._kill(node)
        else:
            self.emit("node-crashed", name=node)
            self._affected.paused.pop(node, None)
            self.hosts.power_off(self._host_of(node))

    def _start(self, node: str) -> None:
        if self.hosts is None:
            super()._start(node)
        else:
            self.emit("node-started", name=node)
            self.hosts.start_server(self._host_of(node))

    def isolate(self, target: Links, *, for_: str | float | None = None) -> Fault:
        """See LinkVerbs.isolate. Separate hosts are cut off from visitors, too."""
        if self.hosts is None:
            return super().isolate(target, for_=for_)
        nodes = self._select_connected(target)
        fault = super().isolate(nodes, for_=for_)
        for node in nodes:
            self._host_of(node).isolations.append(lambda: not fault.is_mended)
        return fault

    def _heal_nodes(self, nodes: list[str]) -> bool:
        had_faults = super()._heal_nodes(nodes)
        if self.hosts is not None:
            for node in nodes:
                self._host_of(node).isolations.clear()
        return had_faults

    def _set_links(self, pairs: list[Pair], up: int) -> None:
        if self.hosts is None:
            super()._set_links(pairs, up)
            return
        for source, target in pairs:
            path = self.hosts.find_path(source, target)
            if path is not None and self.hosts.network.set_cut(path, is_cut=not up):
                kind = "link-restored" if up else "link-cut"
                self.system.events.emit(kind, cluster=self.cluster, node=source, source=source, target=target)

    def _set_policy(self, pair: Pair, policy: LinkPolicy) -> None:
        if self.hosts is None:
            super()._set_policy(pair, policy)
        elif (path := self.hosts.find_path(*pair)) is not None:
            self.hosts.network.policies[path] = policy
