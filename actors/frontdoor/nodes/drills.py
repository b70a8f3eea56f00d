"""Ends the faults of a drill whose runner has gone, and takes hosts off the network for a limited time."""

from contextlib import suppress
from functools import partial
from typing import Any

from ...errors import Conflict, RaftyardError, Unavailable, command_line
from ...messages import NOBODY, NodeAnswer
from ...messages.drills import BlockTraffic, DrillLease, HostOutage, TakeHostOut
from ...parsing.nodes import read_node
from ...replicas.engine_messages import engine_actor
from ...requests import RenewDrill, SetConnections, SetLinkPolicyRequest, StartOutage
from ...responses import Done
from ...system import Promise
from ...transport.interface import split
from ..base.machine_names import resolve_host
from ..base.part import Part, PartContext, handles
from ..base.questions import Answers

MAX_DRILLS = 100
MAX_UNDO_S = 120.0
"""How long to keep trying to undo a drain, which needs a leader."""
UNDO_AGAIN_S = 1.0
MAX_START_S = 8.0
"""How long a host may take to prepare its outage."""
SSH_PORT = 22


class DrillLeases(Part):
    """Undoes the faults of a drill when its lease expires. The drill's runner keeps renewing the lease, which says how
    to undo them. All hosts know the lease, because the host that was asked may fail together with the runner."""

    def __init__(self, shared: PartContext) -> None:
        super().__init__(shared)
        self._leases: dict[str, DrillLease] = {}

    @handles(RenewDrill)
    def renew_lease(self, request: RenewDrill) -> Done:
        self._directory.hosts.check_controls(self._door.id)
        if request.drill not in self._leases and len(self._leases) >= MAX_DRILLS:
            raise Conflict(f"{MAX_DRILLS} drills are running", hint="wait until one has ended")
        for node, body in request.nodes.items():
            read_node(node, body)
        lease = DrillLease(drill=request.drill, for_s=request.for_s, links=request.links, nodes=request.nodes)
        self._keep_lease(lease, is_asked=True)
        self._tell_other_hosts(lease)
        return {"status": "ok", "id": request.drill}

    @handles(DrillLease)
    def follow_lease(self, lease: DrillLease) -> None:
        self._keep_lease(lease, is_asked=False)

    def _keep_lease(self, lease: DrillLease, *, is_asked: bool) -> None:
        self._leases.pop(lease.drill, None)
        if lease.links or lease.nodes:
            self._leases[lease.drill] = lease
            self._questions.later(lease.for_s, partial(self._expire_lease, lease, is_asked=is_asked))

    def _expire_lease(self, lease: DrillLease, *, is_asked: bool) -> None:
        """Undo the faults of a lease that was not renewed. Unless the runner asked this host directly, it only restores
        its own links: it may merely have missed the renewals, and must not end the faults of other hosts."""
        if self._leases.get(lease.drill) is not lease:
            return
        context = self._door.context
        for link in [link for link in lease.links if is_asked or self._directory.is_here(link.source)]:
            if link.was_connected:
                context.send(context.name, SetConnections(matrix={link.source: {link.target: 1}}))
            if link.policy is not None:
                request = SetLinkPolicyRequest(source=link.source, target=link.target, policy=link.policy)
                context.send(context.name, request)
        if is_asked:
            context.emit("drill-expired", cluster=self._door.id, drill=lease.drill)
        self._undo_drains(lease, dict(lease.nodes), context.now() + MAX_UNDO_S, is_asked=is_asked)

    def _undo_drains(self, lease: DrillLease, left: dict[str, Any], until_s: float, *, is_asked: bool) -> None:
        """Restore the former settings of the nodes in `left`, retrying until the log has them or the runner renews its
        lease. The first host that succeeds tells the others."""
        if self._leases.get(lease.drill) is not lease:
            return
        if not left or self._door.context.now() >= until_s:
            del self._leases[lease.drill]
            if lease.nodes and not left:
                self._tell_other_hosts(DrillLease(drill=lease.drill, for_s=0))
            return

        def note_result(node: str, result: Promise) -> None:
            if not isinstance(result.error, Unavailable):
                left.pop(node, None)

        leader = self._claims.leader
        if leader is not None and (is_asked or self._directory.is_here(leader)):
            for node, body in tuple(left.items()):
                with suppress(RaftyardError):
                    self._sender.change(read_node(node, body), NOBODY).on_settled(partial(note_result, node))
        self._questions.later(UNDO_AGAIN_S, partial(self._undo_drains, lease, left, until_s, is_asked=is_asked))


class HostOutages(Part):
    """Takes hosts off the network for a limited time. The host's kernel ends the outage, so that depends on neither the
    runner nor any server."""

    @handles(StartOutage)
    def start_outage(self, request: StartOutage) -> Promise[Done]:
        hosts, me = self._directory.hosts, self._door.context.name
        hosts.check_controls(self._door.id)
        if not hosts.others:
            raise Conflict("the cluster has only one host, so nothing could fail over", hint="add hosts first")
        host = resolve_host(self._directory, request.host)
        if host == hosts.me:
            apis = [other.describe_api() for other in hosts.hosts.all if other.id != host and not other.is_worker]
            hint = f"ask the server of another host{': ' if apis else ''}{', '.join(apis[:3])}"
            raise Conflict(f"{request.host} is the host that answers this request", hint=hint)

        def read(answers: Answers) -> Done:
            if host not in answers:
                hint = "check that it is up, and has the same version of Raftyard"
                raise Conflict(f"{request.host} does not answer", hint=hint, command=command_line("host", "list"))
            if answers[host].value:
                raise Conflict(f"{request.host} cannot be taken out: {answers[host].value}", hint="nothing was changed")
            self._door.context.emit("host-outage", cluster=self._door.id, id=host, for_s=request.for_s)
            return {"status": "ok", "id": host}

        order = partial(TakeHostOut, host=host, for_s=request.for_s)
        return self._questions.ask_all({host: f"{me}@{host}"}, order, MAX_START_S).then(read)

    @handles(TakeHostOut)
    def take_host_out(self, request: TakeHostOut) -> None:
        """Block this host's network traffic for the requested time. SSH and REST stay open, so that nobody is locked
        out."""
        context, table = self._door.context, self._directory.hosts
        assert table.own is not None, "only other hosts send this"
        others = [host.address for host in table.hosts.all if host.id != table.me]
        peers = tuple([ip for host in others for ip in table.routes.all_ips_of(host)])
        if problem := self._find_obstacle(split(table.own.address)[0], peers):
            context.send(request.reply_to, NodeAnswer(ref=request.ref, node=request.host, value=problem))
            return
        rest_ports = [split(host.api)[1] for host in table.hosts.all if host.api]
        spared = tuple(dict.fromkeys([SSH_PORT, *rest_ports]))
        outage = HostOutage(for_s=request.for_s, peers=peers, spared_ports=spared, closed_ports=self._offer.own_ports)
        context.send(engine_actor("container"), BlockTraffic(request=request, outage=outage))

    def _find_obstacle(self, own: str, peers: tuple[str, ...]) -> str:
        if "container" not in self._offer.kinds:
            return "it has no container engine, through which Raftyard changes its firewall"
        return "it shares its address with another host" if own in peers else ""
