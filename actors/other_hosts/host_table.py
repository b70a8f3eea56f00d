"""The hosts of a cluster, and which of them runs each node."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace

from ..errors import Conflict
from ..messages import DOMAIN_PUBLISHER, PORT_PUBLISHER, Message, NodeSpec, node_actor
from ..messages.conditions import HOST_CONDITIONS, Condition
from ..programs.fence.knocking import Knock
from ..state.nodes.hosts import HostRecord, Hosts
from ..transport.interface import split
from .routes import Routes


class HostLost(Message, frozen=True, kw_only=True, gc=False):
    """To the Host, which forwards it to all front doors: the connection to another host was closed."""

    host: str


@dataclass(frozen=True, kw_only=True)
class HostsAgreed:
    """From the front door of cluster 0 to the Host: the hosts in its log. Contains an object, like HostCluster."""

    table: HostTable
    hosts: Hosts


@dataclass(frozen=True, kw_only=True)
class ReplicaSign:
    """When this host's connector last reported that another host has healthy replicas, and whether it still does."""

    heard_ns: int
    is_current: bool


class HostTable:
    """The hosts as this host knows them from cluster 0's log. Written by the Host actor, and read by any thread.

    `own` describes this host. It is None if the cluster runs in a single process.
    """

    def __init__(self, own: HostRecord | None = None, hosts: Hosts | None = None) -> None:
        self.own = own
        self.me = "" if own is None else own.id
        self.secret = ""
        """The secret with which others join, if this host founds the cluster."""
        self.begun: tuple[str, ...] = ()
        """Clusters whose nodes have run on this host. If their files are missing, these nodes have lost their votes
        and terms. They then wait to be added, even if they were among the first."""
        self.hosts = hosts or Hosts(founder=self.me)
        self.routes = Routes()
        """Written by the transport."""
        self.changed: Callable[[], None] = lambda: None
        """Called after changes, to save them for the next start and to connect to new hosts."""
        self.first_port: int | None = None
        """The port of the first node, on hosts that have joined."""
        self.command: Callable[[str], str] = str
        """Returns the command with which another host joins, for this secret."""
        self.new_secret: Callable[[], str] = str
        self.problems: Callable[[], Mapping[str, str]] = dict
        """Hosts that are not connected, with the reason."""
        self.incompatible: Mapping[str, str] = {}
        """The hosts whose connections were refused for their version, with the reason. Written by the transport."""
        self.knock: Callable[[str], Knock] = lambda _: "silent"
        """Tries a connection to a host, and blocks meanwhile."""
        self.elsewhere: dict[str, tuple[NodeSpec, ...]] = {}
        """The nodes on other hosts, by cluster."""
        self.refused: dict[str, str] = {}
        """Why a host that wants to join was refused."""
        self.has_left = False
        self.replica_signs: Mapping[str, ReplicaSign] = {}
        """The signs of healthy replicas, by host. Connectors outlive their servers, so this distinguishes a stopped
        server from a lost host."""
        self.conditions: Mapping[str, tuple[Condition, ...]] = {}
        """The conditions of each host that has any. Written by HostConditions."""
        self.fenced: tuple[str, ...] = ()
        """The stacks with copies that the fence of this host keeps stopped. Written by the Engine."""
        self._places: dict[str, str] = {}

    def find_address(self, host: str) -> tuple[str, int] | None:
        """Return the IP address and the port at which this host reaches the server of another."""
        record = self.hosts.find(host)
        return None if record is None else (self.routes.ip_of(record.address), split(record.address)[1])

    @property
    def others(self) -> tuple[str, ...]:
        """The IDs of the other hosts."""
        return tuple([host.id for host in self.hosts.all if host.id != self.me])

    @property
    def connected(self) -> tuple[str, ...]:
        """The other hosts that currently respond."""
        away = self.problems()
        return tuple([host for host in self.others if host not in away])

    @property
    def host_id(self) -> str:
        """The `host_id` of nodes that are created here. On the first host it is empty, as for nodes created before
        there were several hosts."""
        return "" if self.me == self.hosts.founder else self.me

    @property
    def is_worker(self) -> bool:
        """Whether this host only runs replicas."""
        return self.me in self.hosts.workers

    def check_controls(self, cluster: str) -> None:
        """Raise Conflict if this host cannot change a cluster. Nested clusters, whose nodes are replicas, can be
        changed from every host."""
        if self.is_worker and "." not in cluster:
            apis = [host.describe_api() for host in self.hosts.all if host.api and not host.is_worker]
            hint = f"use the server of a host that votes{': ' if apis else ''}{', '.join(apis[:3])}"
            raise Conflict("this host only runs replicas and cannot change the cluster", hint=hint)

    @property
    def has_begun(self) -> bool:
        """Whether a node of cluster 0 has run here. A host that joins starts with one."""
        return "0" in self.begun

    def hear_replicas(self, hosts: Iterable[str], now_ns: int) -> None:
        """Record the connector's report that these hosts have healthy replicas. Called by the threads of its engine."""
        earlier = {host: replace(sign, is_current=False) for host, sign in self.replica_signs.items()}
        self.replica_signs = earlier | dict.fromkeys(hosts, ReplicaSign(heard_ns=now_ns, is_current=True))

    def salt(self, starts: int) -> int:
        """Return a number below 2**48 that is unique to this start of this host, for IDs that must differ even if the
        seeds are equal."""
        return (int(self.me, 16) << 16) + starts % 2**16 if self.me else 0

    def host_of(self, spec: NodeSpec) -> str:
        return spec.host_id or self.hosts.founder

    def address_of(self, host: str) -> str:
        """Return the IP address of a host. Empty if there is only one."""
        record = self.hosts.find(host)
        return "" if record is None else record.address.rpartition(":")[0]

    def is_here(self, spec: NodeSpec) -> bool:
        return self.host_of(spec) == self.me

    def get(self, actor: str) -> str | None:
        """Return the host of an actor that other hosts may send messages to. None for names that exist on every host,
        or on none."""
        if actor in self._places:
            return self._places[actor]
        if "@" in actor:
            return None  # The name contains its host.
        cluster, is_link, ends = actor.partition("/link/")
        if is_link:
            return self._places.get(f"{cluster}/node/{ends.partition('->')[0]}")
        # A front door, an engine, or what publishes their replicas.
        is_everywhere = actor.count("/") == 1 or actor in (PORT_PUBLISHER, DOMAIN_PUBLISHER, HOST_CONDITIONS)
        return self.me if is_everywhere else None

    def nodes_of(self, host: str | None) -> list[tuple[str, str]]:
        """List all nodes on a host, or on all of them, as (cluster, name)."""
        names = [actor.split("/node/") for actor, place in self._places.items() if host in (None, place)]
        return [(cluster.partition("/")[2], node) for cluster, node in names]

    # -- changes, by the Host actor --------------------------------------------------------------------------

    def know(self, hosts: Hosts) -> None:
        if hosts != self.hosts and (hosts.all or self.own is None):
            self.hosts = hosts
            self.changed()

    def place(self, cluster: str, here: tuple[NodeSpec, ...], elsewhere: tuple[NodeSpec, ...]) -> None:
        """Replace the list of a cluster's nodes."""
        prefix = node_actor(cluster, "")
        places = {actor: host for actor, host in self._places.items() if not actor.startswith(prefix)}
        places |= {node_actor(cluster, spec.name): self.host_of(spec) for spec in (*here, *elsewhere)}
        is_news = elsewhere != self.elsewhere.get(cluster, ())
        has_nodes = bool(here or (elsewhere and cluster in self.begun))
        if has_nodes != (cluster in self.begun):
            others = tuple([begun for begun in self.begun if begun != cluster])
            self.begun = (*others, cluster) if has_nodes else others
            is_news = True
        self._places = places
        if is_news:
            self.elsewhere = {**self.elsewhere, cluster: elsewhere}
            self.changed()

    def forget(self, cluster: str) -> None:
        """Forget a cluster that was removed. The next cluster with its ID begins with other nodes."""
        self.place(cluster, (), ())
        self.elsewhere = {other: nodes for other, nodes in self.elsewhere.items() if other != cluster}
        self.changed()

    def leave(self) -> None:
        """Record that this host has left its cluster."""
        self.has_left = True
        self.changed()
