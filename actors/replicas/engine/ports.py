"""Tells the PortPublisher which replicas of an Engine serve which published port."""

from collections.abc import Callable, Iterable

from msgspec.structs import replace

from ...ingress.ports.proxy_interface import PortKey, PortStatus, PublishedPort, ServiceRanks, port_key
from ...ingress.ports.publisher import PortsServed, ServePorts
from ...ingress.ports.replica_paths import ReplicaPaths
from ...ingress.ports.request_samples import BrokenPort, FailingPort
from ...ingress.ports.serving_replicas import ServingReplicas, published_ports
from ...messages import PORT_PUBLISHER
from ...runtimes.interface import DesiredReplica, ObservedReplica
from ...system import Context
from ...units import ns_from_s
from ..listing import Listing
from ..replica_table import ReplicaTable
from .compose_habits import ComposeHabits
from .listening import ListeningReplicas
from .site_pages import describe_sites

KNOWN_S = 5.0
"""After a start, how long published ports wait for the assignments of the other nodes, once the first node has reported
its own."""
FIRST_KNOWN_S = 60.0
"""How long ports wait for the first node's assignments, which need a leader. Until then, other engines cannot close
their ports."""
ALIAS_S = 5.0
"""After a rollback, how long the port of the failed version stays open, so that the web servers have time to stop using
it."""


class EnginePorts:
    """The part of an Engine that publishes the ports of its replicas."""

    def __init__(
        self,
        context: Context,
        table: ReplicaTable,
        refresh: Callable[[], None],
        habits: ComposeHabits,
        listening: ListeningReplicas,
    ) -> None:
        self._habits = habits
        self._context = context
        self._table = table
        self._refresh = refresh
        self._serving = ServingReplicas(context.now_ns())
        self._waits_until_ns = context.now_ns() + ns_from_s(FIRST_KNOWN_S)
        self._opened: tuple[PortKey, ...] = ()
        """The ports of the last report."""
        self.statuses: tuple[PortStatus, ...] = ()
        self.failing: tuple[FailingPort, ...] = ()
        self.paths: tuple[ReplicaPaths, ...] = ()
        self.broken: tuple[BrokenPort, ...] = ()
        self.listening = listening

    def assigned(self) -> None:
        """Shorten the wait for assignments, because a node has reported what it should run."""
        self._waits_until_ns = min(self._waits_until_ns, self._context.now_ns() + ns_from_s(KNOWN_S))

    def listed(self, listing: Listing) -> None:
        self.publish()

    def publish(self) -> None:
        """Report which replicas serve which port. After a start, the ports of a cluster stay unchanged until the
        assignments of all its nodes are known. The wait for unreachable nodes is limited."""
        context = self._context
        if not context.is_alive(PORT_PUBLISHER):
            return
        unknown = self._table.incomplete_clusters() if context.now_ns() < self._waits_until_ns else []
        wanted = [
            replica
            for replica in self._table.wanted.values()
            if replica.spec.ports and replica.key.cluster not in unknown
        ]
        ranks = {cluster: known for cluster, known in self._table.service_ranks().items() if known}
        of_rivals = self._habits.list_rival_ports(wanted, ranks)
        wanted = [replica for replica in wanted if not self._habits.yields_ports(replica)]
        servers = [(self._keep_aliases(replica), self._find_server(replica)) for replica in wanted]
        ports = published_ports(servers, self._table.member_ranks, ranks) + self._list_kept_ports(ranks)
        self._opened = tuple(map(port_key, ports))
        ports += of_rivals
        # Nothing is known until the first cluster has reported which of its nodes run here.
        is_complete = bool(self._table.here) and not unknown
        assigned = self._table.newest_assignments().values()
        withheld = tuple([(node.cluster, *port) for node in assigned for port in node.withheld_ports])
        sites = describe_sites(self._table, servers)
        ref = self._serving.next_message_number(ports, ranks, is_complete, withheld, sites)
        if ref is not None:
            message = ServePorts(
                reply_to=context.name,
                ref=ref,
                ports=ports,
                is_complete=is_complete,
                ranks=ranks,
                withheld=withheld,
                sites=sites,
            )
            context.send(PORT_PUBLISHER, message)

    def may_stop(self, replica: ObservedReplica) -> bool:
        """Check whether the proxy no longer needs this replica."""
        context = self._context
        return not context.is_alive(PORT_PUBLISHER) or self._serving.may_stop(replica, context.now_ns())

    def awaits_port(self, wanted: DesiredReplica, running: Iterable[ObservedReplica]) -> bool:
        """Check whether a port that the engine would bind is about to become free. A lasting conflict does not count,
        so that the start fails, and says why."""
        needed = {(port.published, port.protocol) for port in wanted.spec.ports if port.mode == "host"}
        if not needed:
            return False
        cluster = wanted.key.cluster
        for replica in running:
            is_leaving = replica.key.cluster == cluster and replica.key not in self._table.wanted
            if is_leaving and any((number, protocol) in needed for _, number, _, protocol in replica.bindings):
                return True
        assigned = self._table.newest_assignments().get(cluster)
        for status in self.statuses:
            is_other = status.cluster == cluster and status.service != wanted.service
            is_held = is_other and not status.problem and (status.number, status.port.protocol) in needed
            if is_held and assigned is not None and (status.service, status.port) not in assigned.open_ports:
                return True
        return False

    def served(self, message: PortsServed) -> None:
        """Take note of what the proxy has applied. Replicas that it no longer uses can be stopped."""
        self._serving.confirmed(message.ref, message.leaving)
        for port in message.ports:
            if port not in self.statuses:
                self._emit(port)
        self.statuses, self.failing = message.ports, message.clients.failing
        self.paths = message.clients.replicas
        self.broken = message.clients.broken
        self._table.visits = message.clients.visits
        for id, gate in message.gates.items():
            if (replica := self._table.running.get(id)) and replica.key in self._table.wanted:
                self._table.tracked[replica.key].gate = gate
        self.listening.doubt(message.clients.refusing)
        self._refresh()

    def _keep_aliases(self, wanted: DesiredReplica) -> DesiredReplica:
        """Return the replica with the aliases of its ports, even if it has lost them a moment ago."""
        tracked = self._table.tracked[wanted.key]
        if wanted.port_aliases:
            tracked.port_aliases, tracked.aliases_end_ns = wanted.port_aliases, 0
        if wanted.port_aliases == tracked.port_aliases:
            return wanted
        now_ns = self._context.now_ns()
        tracked.aliases_end_ns = tracked.aliases_end_ns or now_ns + ns_from_s(ALIAS_S)
        if now_ns >= tracked.aliases_end_ns:
            tracked.port_aliases = ()
        return replace(wanted, port_aliases=tracked.port_aliases)

    def _list_kept_ports(self, ranks: ServiceRanks) -> tuple[PublishedPort, ...]:
        """List the ports whose last replica here has left, but whose service is meant to run. Their clients wait for
        its successor instead of being refused."""
        present = {(replica.key.cluster, replica.service) for replica in self._table.wanted.values()}
        left = [key for key in self._opened if key[:2] not in present]
        assigned = self._table.newest_assignments()
        return tuple(
            PublishedPort(cluster=cluster, service=service, port=port, rank=ranks.get(cluster, {}).get(service, ""))
            for cluster, service, port in left
            if cluster in assigned and (service, port) in assigned[cluster].open_ports
        )

    def _find_server(self, wanted: DesiredReplica) -> ObservedReplica | None:
        """Return the replica of this task, if it is ready for clients."""
        tracked, is_ready = self._table.tracked[wanted.key], self._table.is_ready(wanted.key)
        if tracked.current is not None and tracked.current.is_member:
            is_ready = bool(self._table.member_ranks.get(tracked.current.id))
        current = tracked.current
        is_running = current is not None and current.state == "running" and self._table.answers.get(current.id, True)
        return current if is_ready and is_running and not self._table.is_lost else None

    def _emit(self, port: PortStatus) -> None:
        context = self._context
        kind = "port-failed" if port.problem else "port-open"
        cluster = port.cluster.partition(":")[0]
        context.emit(kind, cluster=cluster, service=port.service, port=port.number, reason=port.problem)
        if port.problem:
            context.log.warning("port cannot be opened service=%s reason=%s", port.service, port.problem)
