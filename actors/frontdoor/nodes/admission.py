"""The hosts of a cluster, in the front door of cluster 0: they join with a token, change their address, and leave.

The first host creates the table in the log, with the secret of the tokens. A process that knows the secret asks any
host for admission, and repeats this until it is in the log. Lost answers therefore do no harm.
"""

from collections import Counter
from typing import Any

from msgspec.structs import asdict, replace

from ...errors import Conflict, RaftyardError, Unavailable
from ...messages import HOST, NOBODY, Author, HostMoved, LeaderView, Message, NodeSpec, cluster_actor
from ...other_hosts.host_table import HostsAgreed
from ...other_hosts.versions import describe_too_old, is_too_old
from ...requests import DescribeHosts, DescribeJoining, RemoveHost, RemoveNodeRequest, UpdateNodeRequest
from ...responses import HostList, JoinCommand
from ...state.nodes.hosts import HostRecord
from ...state.values import commands
from ...system import Promise
from ..base.machine_names import resolve_host
from ..base.part import Part, PartContext, handles
from ..base.refusals import conflict
from .host_lists import list_hosts

ANNOUNCE_S = 0.5
COPY_S = 10.0
"""How long a report of a copied host stays valid. While the copy runs, it is reported every second."""
FIRST_CLUSTER = "0"


class AnnounceMove(Message, frozen=True, kw_only=True, gc=False):
    """Sent by the front door to itself when it is time to repeat this host's address, which other hosts may not know
    yet."""


class HostCopied(Message, frozen=True, kw_only=True, gc=False):
    """From this host's transport: another process with the identity of this host runs at this address."""

    address: str


class JoinAttempt(Message, frozen=True, kw_only=True, gc=False):
    """From another process, through this host's transport: a request to join, with the correct secret."""

    host: HostRecord
    secret: str


class ChangeAddresses(Message, frozen=True, kw_only=True, gc=False):
    """From this process: it is about to create a network that spans all hosts, or has removed one. Repeated until the
    log says so."""

    command: commands.ClaimAddresses | commands.ReleaseAddresses


class Admission(Part):
    """Requests changes to the hosts in the log, and notifies the Host of all changes."""

    def __init__(self, shared: PartContext) -> None:
        super().__init__(shared)
        self._table = self._directory.hosts
        self._leaving: dict[str, list[Promise]] = {}
        self._removers: dict[str, Author] = {}
        """Who requested the removal of each leaving host."""
        self._moving: dict[str, list[str]] = {}
        """Nested clusters that need a leaving host until their nodes have moved to others, by host."""
        self._agreed = self._table.hosts
        """The hosts according to the log."""
        self._moved: dict[HostRecord, HostMoved] = {}
        """The new addresses that other hosts have reported, by their outdated records in the log. They are used at
        once, because without them there may be no majority to record them."""
        self._asking: dict[str, None] = {}
        self._is_adding = False
        self._copies: dict[tuple[str, str], float] = {}
        """When each report of a copied host expires, by the host's ID and the address of the copy."""

    def started(self) -> None:
        self.announce(AnnounceMove())

    def viewed(self, view: LeaderView) -> None:
        """The leader has sent the current hosts."""
        table, own, hosts = self._table, self._table.own, replace(view.hosts, rules=view.rules)
        self._agreed = hosts
        self._moved = {known: moved for known, moved in self._moved.items() if known in hosts.all}
        self._connect()
        self._go_on_removing()
        if own is None:
            return
        known = hosts.find(own.id)
        if not hosts.founder and table.hosts.founder == own.id:
            self._admit(JoinAttempt(host=own, secret=table.secret), founds=True)
        elif known is not None and not table.has_begun and not self._is_adding:
            self._is_adding = True
            self._door.add_first_node().on_settled(self._added)

    def _connect(self) -> None:
        """Connect to all hosts, at the addresses that they have reported."""
        there = [
            replace(host, address=moved.address, api=moved.api) if (moved := self._moved.get(host)) else host
            for host in self._agreed.all
        ]
        hosts = replace(self._agreed, all=tuple(there))
        if hosts != self._table.hosts:
            self._table.refused.clear()  # Whoever asks again may be admitted now.
            self._door.context.send(HOST, HostsAgreed(table=self._table, hosts=hosts))

    def _added(self, done: Promise) -> None:
        self._is_adding = False  # This is repeated, because another host may have taken the same name.
        if done.error is not None and not isinstance(done.error, Conflict):
            self._door.context.log.warning("no node added here reason=%s", done.error)

    # -- for users -------------------------------------------------------------------------------------------

    @handles(DescribeHosts)
    def describe(self, _: DescribeHosts) -> HostList:
        return list_hosts(self._directory, self._problem)

    def _problem(self, host: HostRecord) -> str:
        now = self._door.context.now()
        places = [address for (id, address), until in self._copies.items() if id == host.id and until > now]
        same = [other.id for other in self._table.hosts.all if other.address == host.address and other is not host]
        if same:
            return f"has the address of host {same[0]}; start the one that is not there, with an address of its own"
        if not places:
            return self._describe_refusal(host)
        return f"runs twice, with copied data: {' and '.join(places)}; stop the copy, and let it join as a new host"

    def _describe_refusal(self, host: HostRecord) -> str:
        """Say why a host is refused for its version. The log's record counts until the host has reported another."""
        if problem := self._table.incompatible.get(host.id):
            return f"is refused for its {problem}"
        is_upgraded = host.id == self._table.me or any(known.id == host.id for known in self._moved)
        return describe_too_old(host.version) if is_too_old(host.version) and not is_upgraded else ""

    @handles(HostCopied)
    def copied(self, copy: HostCopied) -> None:
        """Report a copy of this host to all hosts, because users may ask any of them."""
        own = self._table.own
        if own is None:
            return
        message = HostMoved(id=own.id, address=own.address, api=own.api, copy_at=copy.address)
        self._tell_other_hosts(message)
        self.moved(message)

    def remove(self, request: RemoveHost) -> Promise:
        """Remove a host. Its nodes are removed first, because the other hosts ignore a host that has left."""
        host = self._table.hosts.known(resolve_host(self._directory, request.host))
        self._move_nested(host.id, self.check_removal(host.id))
        promise = self._door.context.promise()
        self._leaving.setdefault(host.id, []).append(promise)
        self._removers.setdefault(host.id, request.by)
        self._go_on_removing()
        late = {"status": "removing", "id": host.id, "stored": False}
        moving = ", ".join(self._moving[host.id])
        others = dict.fromkeys(cluster for cluster, _ in self._further_nodes_of(host.id))
        if moving:
            late["reason"] = (
                f"its nodes of cluster {moving} move to other hosts first; if that takes long, their service says why"
            )
        elif others:
            late["reason"] = (
                f"its nodes of cluster {', '.join(others)} leave first, which needs a majority of that cluster; "
                "if it is lost, remove the cluster"
            )
        return self._door.within(promise, late)

    def stopped(self) -> None:
        for host in self._leaving:
            self._door.context.log.warning("removal of a host interrupted, repeat it id=%s", host)

    @handles(DescribeJoining)
    def joining(self, request: DescribeJoining) -> JoinCommand | Promise:
        """The command with which another host joins. A new token is only returned once a majority has accepted it."""
        table = self._table
        if not request.replace:
            known = table.hosts.worker_secret if request.for_workers else table.hosts.secret
            return JoinCommand(command=table.command(known) if known and table.own is not None else "")
        if table.own is None:
            hint = "start it with raftyard init instead of raftyard serve; its data stays"
            raise Conflict("this server does not accept other hosts", hint=hint)
        if table.is_worker:
            raise _no_right("admit others")
        if not table.hosts.all:
            raise Unavailable("the cluster is being founded")
        secret = table.new_secret()
        command = commands.ReplaceJoinSecret(secret=secret, for_workers=request.for_workers)
        changed = self._sender.change(command, request.by)
        return changed.then(lambda _: JoinCommand(command=table.command(secret)))

    def is_leaving(self, host: str) -> bool:
        """Check whether the removal of a host has begun."""
        return host in self._leaving

    def nodes_of(self, host: str) -> dict[str, list[str]]:
        """Return the names of a host's nodes, by cluster."""
        by_cluster = {FIRST_CLUSTER: [spec.name for spec in self._nodes_of(host)]}
        for cluster, node in self._table.nodes_of(host):
            if cluster != FIRST_CLUSTER:
                by_cluster.setdefault(cluster, []).append(node)
        return by_cluster

    def _nodes_of(self, host: str) -> list[NodeSpec]:
        return [spec for spec in self._directory.nodes.values() if self._table.host_of(spec) == host]

    def check_removal(self, host: str) -> list[str]:
        """Return the nested clusters that have to move before a host leaves, because it has half of their nodes. Raises
        Conflict if they cannot move, if a cluster has nodes on no other host, or if this host may not remove it."""
        if self._table.is_worker and host != self._table.me:
            raise _no_right("remove others")
        if len(self._nodes_of(host)) == len(self._directory.nodes):
            raise Conflict(f"host {host} has the last node of cluster 0", hint="add another host first")
        there, total = Counter(self._clusters_on(host)), Counter(self._clusters_on(None))
        lost = [cluster for cluster, count in there.items() if "." not in cluster and count == total[cluster]]
        moving = [cluster for cluster, count in there.items() if "." in cluster and count * 2 >= total[cluster]]
        hint = "add nodes on other hosts, or remove the cluster, first"
        if moving and host not in (self._table.me, *self._table.connected):
            lost += moving
            hint = "start that host again, so that they can move; if it is permanently lost, remove them first"
        if lost:
            why = f"without host {host}, there would be no majority of cluster {', '.join(lost)}"
            raise Conflict(why, hint=hint)
        return moving

    def _move_nested(self, host: str, moving: list[str]) -> None:
        """Start moving the nodes of these nested clusters off a host, by draining the nodes that they run on."""
        self._moving[host] = list(dict.fromkeys([*self._moving.get(host, ()), *moving]))
        outermost = [cluster.partition(".")[0] for cluster in self._moving[host]]
        for cluster, node in self._table.nodes_of(host):
            if cluster in outermost:
                drain = UpdateNodeRequest(node=node, body={"availability": "drain"})
                self._door.context.send(cluster_actor(cluster), drain)

    def _clusters_on(self, host: str | None) -> list[str]:
        """The cluster of each node on a host, or on all of them, without cluster 0."""
        return [cluster for cluster, _ in self._table.nodes_of(host) if cluster != FIRST_CLUSTER]

    def _further_nodes_of(self, host: str) -> list[tuple[str, str]]:
        """The host's nodes in further clusters, as (cluster, name). Nodes of nested clusters are left out, because they
        leave with the nodes that they run on."""
        there = self._table.nodes_of(host)
        return [place for place in there if place[0] != FIRST_CLUSTER and "." not in place[0]]

    def _go_on_removing(self) -> None:
        """For each host that is leaving, take one step per message of the leader. A node remains in `_nodes_of` as
        long as the consensus needs it, so its host stays connected."""
        for host in tuple(self._leaving):
            clusters = self._clusters_on(host)
            self._moving[host] = [cluster for cluster in self._moving.get(host, ()) if cluster in clusters]
            if self._moving[host]:
                continue
            others = self._further_nodes_of(host)
            for cluster, node in others:
                self._door.context.send(cluster_actor(cluster), RemoveNodeRequest(address=node, accept_loss=True))
            if others:
                continue  # In these clusters, the host is needed until its nodes have been removed.
            nodes = self._nodes_of(host)
            for spec in nodes:
                self._ask(f"{host}/{spec.name}", commands.RemoveNode(name=spec.name), self._removers[host])
            if not nodes:
                self._ask(host, commands.RemoveHost(id=host), self._removers[host])

    def _left(self, host: str) -> None:
        """Finish the removal of a host that has been disconnected, which may be this host itself."""
        self._moving.pop(host, None)
        self._removers.pop(host, None)
        for promise in self._leaving.pop(host, ()):
            promise.keep({"status": "ok", "id": host})
        if host == self._table.me:
            self._table.leave()

    # -- moving ----------------------------------------------------------------------------------------------

    @handles(AnnounceMove)
    def announce(self, _: AnnounceMove) -> None:
        """Repeat the new address and version until the other hosts know them. Without the address, none of their
        messages arrive here."""
        own, known = self._table.own, self._table.hosts.find(self._table.me)
        if own is None or known is None or known == replace(own, is_worker=known.is_worker):
            return
        message = HostMoved(id=own.id, address=own.address, api=own.api, version=own.version, rules=own.rules)
        self._tell_other_hosts(message)
        self.moved(message)
        self._door.context.after(ANNOUNCE_S, AnnounceMove())

    @handles(HostMoved)
    def moved(self, message: HostMoved) -> None:
        """Handle a report that a host's addresses or version differ from the log. Workers only record their own changes
        in the log."""
        if message.copy_at:
            until = self._door.context.now() + COPY_S
            self._copies |= {(message.id, address): until for address in (message.address, message.copy_at)}
            return
        if message.id == self._table.me or not self._table.is_worker:
            self._ask(message.id, _move(message))
        known = self._agreed.find(message.id)
        if message.id != self._table.me and known is not None:
            self._moved[known] = message
            self._connect()

    # -- joining ---------------------------------------------------------------------------------------------

    @handles(JoinAttempt)
    def admit(self, wanted: JoinAttempt) -> None:
        if self._table.hosts.all:
            self._admit(wanted)

    # -- networks --------------------------------------------------------------------------------------------

    @handles(ChangeAddresses)
    def change_addresses(self, message: ChangeAddresses) -> None:
        command = message.command
        self._ask(f"network {command.network} {command.engine}".strip(), command)

    def _admit(self, wanted: JoinAttempt, *, founds: bool = False) -> None:
        host = wanted.host
        command = commands.AdmitHost(
            id=host.id,
            address=host.address,
            key=host.key,
            api=host.api,
            secret=wanted.secret,
            founds=founds,
            version=host.version,
            rules=host.rules,
        )
        self._ask(host.id, command)

    def _ask(self, host: str, command: commands.Command, by: Author = NOBODY) -> None:
        """Send the next command for a host, unless one is already in progress. Skipping it is safe, because the request
        that triggers it is repeated."""
        if host in self._asking:
            return
        self._asking[host] = None

        def done(result: Any, _: int) -> None:
            self._asking.pop(host, None)
            if isinstance(result, RaftyardError):
                return
            if isinstance(command, commands.RemoveHost) and (result["ok"] or result["code"] == "unknown-host"):
                self._left(host)
            elif result["ok"]:
                self._table.refused.pop(host, None)
            else:
                error = conflict(result)
                reason = f"{error}; {error.hint}" if error.hint else str(error)
                if reason != self._table.refused.get(host):  # Hosts that have moved ask twice per second.
                    self._door.context.log.warning("host refused id=%s reason=%s", host, error)
                self._table.refused[host] = reason

        self._door.change(command, done, by)


def _move(message: HostMoved) -> commands.MoveHost:
    values = asdict(message)
    del values["copy_at"]
    return commands.MoveHost(**values)


def _no_right(what: str) -> Conflict:
    return Conflict(f"this host only runs replicas and cannot {what}", hint="use the server of a host that votes")
