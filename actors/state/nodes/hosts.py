"""The hosts of a cluster that runs in several processes, and the secrets with which others join."""

import msgspec
from msgspec.structs import replace

from ..rules import Rules
from ..tables.cluster_tables import ClusterTables
from ..values import commands as c
from ..values.changes import Change
from ..values.records import Refused
from .shared_networks import SharedNetworks


class HostRecord(msgspec.Struct, frozen=True, kw_only=True):
    """A process that runs nodes. `id` belongs to its data, not to its address. Other hosts reach it at `address`
    (HOST:PORT), its public key is `key`, and it serves REST at `api`."""

    id: str
    address: str
    key: str
    api: str = ""
    version: str = ""
    """The version of Raftyard that it runs."""
    rules: int = 1
    """The newest `commands.RULES` that this version knows."""
    is_worker: bool = False
    """Whether the host only runs replicas, so that none of its nodes votes. The token with which it joined decides
    that."""

    def describe_api(self) -> str:
        """Say where users find its REST API, which may be closed to other machines."""
        machine = self.address.rpartition(":")[0]
        return self.api if self.api.rpartition(":")[0] == machine else f"{self.api} on {machine}"


class Hosts(msgspec.Struct, frozen=True, kw_only=True):
    """All hosts, in order of joining. Empty if the cluster runs in a single process."""

    all: tuple[HostRecord, ...] = ()
    founder: str = ""
    """The first host, even after it has left. It runs the nodes that were created before it had an ID."""
    secret: str = ""
    """Authorizes hosts to join."""
    rules: int = 0
    """The rules in effect in cluster 0, as reported by its leader to other actors. The state stores them separately."""
    worker_secret: str = ""
    """Authorizes hosts to join as workers. Empty until somebody requests such a token."""
    networks: SharedNetworks = SharedNetworks()

    def find(self, id: str) -> HostRecord | None:
        return next((host for host in self.all if host.id == id), None)

    def known(self, id: str) -> HostRecord:
        """The host with this ID. Raises Refused if there is none."""
        host = self.find(id)
        if host is None:
            raise Refused("unknown-host", f"there is no host {id} in this cluster")
        return host

    @property
    def workers(self) -> frozenset[str]:
        """The IDs of the hosts that only run replicas."""
        return frozenset([host.id for host in self.all if host.is_worker])

    def without_secrets(self) -> Hosts:
        """Return a copy without the secrets, for workers. With the secrets, they could rejoin as voters."""
        return replace(self, secret="", worker_secret="")


def admit(hosts: Hosts, tables: ClusterTables, change: Change, command: c.AdmitHost) -> Hosts:
    """Add a joining host. It must know the rules that are in effect."""
    is_worker = bool(hosts.worker_secret) and command.secret == hosts.worker_secret
    record = replace(msgspec.convert(command, HostRecord, from_attributes=True), is_worker=is_worker)
    known = hosts.find(command.id)
    if known is not None:
        if known.key != command.key:
            raise Refused("exists", f"host {command.id} has another key")
        return hosts
    if command.founds == bool(hosts.founder):
        raise Refused("no-founder", "only one host can found the cluster, before all others join")
    if command.secret != hosts.secret and hosts.founder and not is_worker:
        raise Refused("wrong-token", "the token for joining has been replaced")
    if (taken := _at(hosts, command.address)) is not None:
        why = f"{command.address} is the address of host {taken.id}; if that one is lost, remove it first"
        raise Refused("address-taken", why)
    if command.rules < tables.rules:
        raise Refused("too-old", f"Raftyard {command.version} is older than the cluster requires")
    change.emit("host-joined", id=record.id, address=record.address)
    if not hosts.founder:
        networks = hosts.networks.founded_by(record.id)
        return Hosts(all=(record,), founder=record.id, secret=command.secret, networks=networks)
    return replace(hosts, all=(*hosts.all, record))


def move(hosts: Hosts, tables: ClusterTables, change: Change, command: c.MoveHost) -> Hosts:
    """Record that a host has started with new addresses or another version. Ignored for hosts that were removed.

    Only one host can run at an address, and its key proves which host that is. If another host is recorded at the same
    address, it has moved as well, and will report its new address when it starts.
    """
    known = hosts.known(command.id)
    moved = replace(known, address=command.address, api=command.api, version=command.version, rules=command.rules)
    if moved == known:
        return hosts
    taken = _at(hosts, command.address)
    if taken is not None and taken.id != command.id and tables.rules < Rules.HOSTS_EXCHANGE_ADDRESSES:
        raise Refused("address-taken", f"{command.address} is the address of host {taken.id}")
    if (moved.address, moved.api) != (known.address, known.api):
        change.emit("host-moved", id=moved.id, address=moved.address)
    if moved.version != known.version:
        change.emit("host-upgraded", id=moved.id, version=moved.version, was=known.version)
    records = tuple([moved if host.id == moved.id else host for host in hosts.all])
    return replace(hosts, all=records)


def replace_secret(hosts: Hosts, _: ClusterTables, __: Change, command: c.ReplaceJoinSecret) -> Hosts:
    """Replace the secret, so that earlier tokens are no longer valid."""
    field = "worker_secret" if command.for_workers else "secret"
    if not hosts.founder or getattr(hosts, field) == command.secret:
        return hosts
    return replace(hosts, **{field: command.secret})


def remove(hosts: Hosts, tables: ClusterTables, change: Change, command: c.RemoveHost) -> Hosts:
    """Remove a host permanently. It must not have any nodes left."""
    known = hosts.known(command.id)
    there = [node.name for node in tables.nodes.present() if (node.host_id or hosts.founder) == command.id]
    if there:
        raise Refused("in-use", f"host {command.id} still has {', '.join(there)}; remove its nodes first")
    change.emit("host-left", id=known.id, address=known.address)
    records = tuple([host for host in hosts.all if host.id != command.id])
    return replace(hosts, all=records, networks=hosts.networks.without_host(command.id))


def claim_addresses(hosts: Hosts, _: ClusterTables, __: Change, command: c.ClaimAddresses) -> Hosts:
    """Give a host addresses in a network that spans all hosts."""
    if command.host or hosts.founder:
        hosts.known(command.host)
    networks = hosts.networks.claim(command)
    return hosts if networks == hosts.networks else replace(hosts, networks=networks)


def release_addresses(hosts: Hosts, _: ClusterTables, __: Change, command: c.ReleaseAddresses) -> Hosts:
    """Release a host's addresses in a network that no longer exists there."""
    networks = hosts.networks.release(command.host, command.network, command.engine)
    return hosts if networks == hosts.networks else replace(hosts, networks=networks)


def _at(hosts: Hosts, address: str) -> HostRecord | None:
    return next((host for host in hosts.all if host.address == address), None)
