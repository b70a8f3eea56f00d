"""Backups of clusters on several hosts. No host has all data, so the leaders copy the state of their clusters.

A restore recreates the clusters in a single process. It keeps the state, but none of the hosts. The restored clusters
have new keys and tokens, so former hosts that are still running cannot take part.
"""

from base64 import b64decode
from collections.abc import Callable, Sequence

import msgspec
from msgspec.structs import asdict

from raftyard.actors.host.ports import PORTS_A_CLUSTER
from raftyard.actors.leader import VOTERS, child_clusters
from raftyard.actors.messages import ClusterSpec, NodeSpec, Parent
from raftyard.actors.raft.core import Restored
from raftyard.actors.raft.events import HardState, Snapshot, is_application
from raftyard.actors.raft.membership import Membership
from raftyard.actors.raft.sessions import Sessions
from raftyard.actors.scheduling.reconcile import plan_repair
from raftyard.actors.state import ClusterState
from raftyard.actors.state.recovery import keep_one_host, share_labels
from raftyard.actors.state.specs.service import nested_cluster
from raftyard.actors.state.values import commands
from raftyard.actors.storage.folder import HomeFile
from raftyard.api.calling.http_client import PAGE, Answer, HttpClient
from raftyard.server.archive import CopiedState, copy_states

Copy = tuple[HomeFile, Restored]
"""A cluster and its log. A cluster on several hosts has no nodes in its HomeFile."""


def copy_clusters(client: HttpClient) -> list[Copy]:
    """Copy all clusters of a server. Each copy includes every change that was acknowledged before this call. Raises
    RaftyardError."""
    listed = [cluster["id"] for cluster in client.ask_server("GET", "clusters", limit=PAGE)["results"]]

    def read_part(cluster: str, version: int, offset: int) -> Answer:
        part = client.ask_server("GET", f"clusters/{cluster}/copy", version=version, offset=offset)
        return part | {"data": b64decode(part["data"])}

    return [as_copy(state) for state in copy_states(listed, read_part)]


def as_copy(state: CopiedState, port: int | None = None) -> Copy:
    """Turn a copied state into the files of a backup. `port` is the server's port, which the state only knows if it has
    hosts."""
    home = HomeFile(spec=ClusterSpec(cluster=state.cluster, nodes=()), nodes=(), first=(), base=port)
    return home, _log(state.index, state.term, Membership(), state.data)


def _log(index: int, term: int, membership: Membership, data: bytes) -> Restored:
    return Restored(
        hard_state=HardState(term=term),
        membership=membership,
        first_index=index + 1,
        base_term=term,
        snapshot=Snapshot(index=index, term=term, membership=membership, data=data),
    )


class Replay:
    """The state of a cluster according to its log."""

    def __init__(self, log: Restored) -> None:
        self.state = ClusterState()
        self._sessions = Sessions(self)
        self.term, self.last = log.base_term, log.first_index - 1
        applied = 0
        if log.snapshot is not None:
            self._sessions.restore(log.snapshot.data)
            applied = log.snapshot.index
        for self.last, (self.term, payload) in enumerate(zip(log.terms, log.payloads, strict=True), log.first_index):
            if self.last > applied and is_application(payload):
                self._sessions.apply(self.last, payload)

    def apply(self, index: int, command: bytes) -> None:
        self.state.apply(index, self.term, commands.decode(command))

    def snapshot(self) -> bytes:
        return self.state.snapshot()

    def restore(self, data: bytes) -> None:
        self.state.restore(data)

    def log(self, voters: tuple[str, ...]) -> Restored:
        """A log that begins with this state."""
        last = max(self.last, self.state.applied_index)
        return _log(last, self.term, Membership(voters=voters), self._sessions.snapshot())


def in_one_process(copies: Sequence[Copy], prepare: Callable[[str, ClusterState], None] | None = None) -> list[Copy]:
    """Convert multi-host clusters to the data for a single process. Each cluster keeps the nodes of one host.

    If `prepare` is given, the clusters are restored on a single new machine, where services have to wait for all their
    data. It is called with the ID and the state of each cluster, to adapt the state to that machine.
    """
    replays = {home.spec.cluster: Replay(log) for home, log in copies}
    first = replays["0"].state
    ports = {host.id: int(host.api.rpartition(":")[2]) for host in first.hosts.all}
    founder = first.hosts.founder
    versions = {record.id: record.index for record in first.clusters()} | {"0": 0}
    nested: dict[str, ClusterSpec] = {}
    alone: list[Copy] = []
    taken: dict[int, None] = {}
    # A nested cluster follows the one that has its service.
    for home, _ in sorted(copies, key=lambda copy: (copy[0].spec.cluster != "0", copy[0].spec.cluster.count("."))):
        id, replay = home.spec.cluster, replays[home.spec.cluster]
        if id not in versions and id not in nested:
            continue  # It was removed while the backup was made.
        spec = nested.get(id) or ClusterSpec(cluster=id, nodes=(), version=versions[id])
        base = ports.get(replay.state.nodes()[0].host_id or founder, home.base)
        replicas = [commands.AddNode(**asdict(node)) for node in spec.nodes]
        if prepare is not None:
            share_labels(replay.state)
        nodes = tuple(
            [
                NodeSpec(
                    name=node.name,
                    host=node.host,
                    port=None if node.port is None else _free_port(node.port, base or 0, taken),
                    capacity=node.capacity,
                )
                for node in keep_one_host(replay.state, replays, replicas, awaits_data=prepare is not None)
            ]
        )
        if prepare is not None:
            prepare(id, replay.state)
        nested |= _nested_in(id, replay)
        names = tuple([node.name for node in nodes])
        log = replay.log(names[:VOTERS])
        spec = msgspec.structs.replace(spec, nodes=nodes)
        home = msgspec.structs.replace(
            home, spec=spec, nodes=nodes, first=(), made=names, base=base, told=log.first_index - 1
        )
        alone.insert(0, (home, log))
    return alone


def _nested_in(parent: str, replay: Replay) -> dict[str, ClusterSpec]:
    """Return the specs of the nested clusters that run as services of `parent`, with a node for each replica. Replicas
    on lost nodes are replaced first."""
    state = replay.state
    while state.nested() and (plan := plan_repair(state)) is not None:
        made_at = state.applied_index
        state.apply(made_at + 1, replay.term, commands.PlaceTasks(term=replay.term, made_at=made_at, plan=plan))
    return {
        nested_cluster(parent, child.service): ClusterSpec(
            cluster=nested_cluster(parent, child.service),
            nodes=child.nodes,
            version=child.generation,
            parent=Parent(cluster=parent, service=child.service),
        )
        for child in child_clusters(state)
        if child.nodes
    }


def _free_port(port: int, base: int, taken: dict[int, None]) -> int:
    """Choose the port of a restored node. Nodes of different hosts can have the same port; on a single host, a port
    that is taken moves up by a hundred.

    `taken` contains the offsets from the server's port, `base`, that restored nodes already use. The offset of the
    result is added to it.
    """
    while port - base in taken:
        port += PORTS_A_CLUSTER
    taken[port - base] = None
    return port
