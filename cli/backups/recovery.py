"""`raftyard recover`: continue with this host alone, after the majority of hosts was permanently lost.

All nodes on this host get the newest log found here, which then lists them as the only members. Nothing is deleted:
the previous files are kept next to the new ones. Other hosts that come back are rejected, because their logs may
differ.
"""

from pathlib import Path

import msgspec

from raftyard.actors.leader import VOTERS
from raftyard.actors.other_hosts import hosts_file
from raftyard.actors.other_hosts.hosts_file import HostsFile
from raftyard.actors.raft import sessions
from raftyard.actors.raft.core import Restored
from raftyard.actors.raft.events import HardState
from raftyard.actors.raft.membership import Membership, encode_membership
from raftyard.actors.state.values import commands
from raftyard.actors.storage.base import StorageBroken, membership_before
from raftyard.actors.storage.folder import ClusterFolder, DataFolder, HomeFile
lazy from raftyard.actors.storage.encryption import Cipher

from ..errors import Failed
from .files import up_to_date


class CannotRecover(Failed):
    """Why nothing was changed. The message is a single line that says what to do."""


class _Cluster:
    """The data of a cluster on this host: the logs of its members, by node."""

    def __init__(self, folder: ClusterFolder) -> None:
        self.folder = folder
        self.home: HomeFile = folder.read()
        self.id = self.home.spec.cluster
        self.logs: dict[str, Restored] = {}
        least = dict(self.home.counts)
        for node in self.home.made:
            storage = folder.storage(self.id, node, None, self.home.left, least=least.get(node, 0))
            try:
                log = storage.load()
            finally:
                storage.close()
            if up_to_date(log)[1]:
                self.logs[node] = log

    @property
    def last(self) -> int:
        """The index of the last entry on this host."""
        return max([up_to_date(log)[1] for log in self.logs.values()], default=0)

    def go_on_alone(self, host: HostsFile) -> None:
        """Append log entries that make the nodes on this host the only members, and give that log to each of these
        nodes."""
        best = max(self.logs.values(), key=up_to_date)
        members = {node: log.member or node for node, log in self.logs.items()}
        known = membership_before(best.membership, best.first_index, best.payloads).members
        voting = [member for member in members.values() if member in known] or list(members.values())
        changes: list[commands.Command] = [
            commands.RemoveNode(name=spec.name) for spec in host.elsewhere.get(self.id, ())
        ]
        if self.id == "0":
            changes += [commands.RemoveHost(id=other.id) for other in host.hosts.all if other.id != host.id]
        added = [encode_membership(Membership(voters=tuple(voting[:VOTERS])))]
        added += [sessions.encode("", 0, commands.encode(change)) for change in changes]
        term = max(log.hard_state.term for log in self.logs.values()) + 1
        log = msgspec.structs.replace(
            best,
            hard_state=HardState(term=term),
            terms=(*best.terms, *[term] * len(added)),
            payloads=(*best.payloads, *added),
        )
        for node, member in members.items():
            self.folder.set_aside(node)
            storage = self.folder.storage(self.id, node, msgspec.structs.replace(log, member=member), self.home.left)
            storage.load()
            storage.close()
        self.folder.write(msgspec.structs.replace(self.home, counts=()))


def recover(folder: Path, cipher: Cipher | None = None, *, accepts_loss: bool) -> str:
    """Describe what may be lost, and continue only if that is accepted. Raises CannotRecover."""
    if not folder.is_dir():
        raise CannotRecover(f"there is no directory {folder}; specify the data directory with --data or DATA_DIR")
    data = DataFolder(folder, cipher)
    try:
        data.lock()
    except StorageBroken as error:
        raise CannotRecover(str(error)) from None
    try:
        host = hosts_file.read(folder, cipher)
        if host is None or not host.hosts.all:
            raise CannotRecover(f"{folder} does not belong to a multi-host cluster")
        clusters = [_Cluster(folder) for folder in data.clusters()]
        if not any(cluster.id == "0" and cluster.logs for cluster in clusters):
            raise CannotRecover(f"{folder} has no copy of the state of cluster 0; recover on another host")
        if accepts_loss:
            # Cluster 0 is last, so that the command can be repeated until everything is done.
            for cluster in sorted(clusters, key=lambda cluster: cluster.id == "0"):
                if cluster.logs:
                    cluster.go_on_alone(host)
            own = tuple([record for record in host.hosts.all if record.id == host.id])
            alone = msgspec.structs.replace(host.hosts, all=own)
            hosts_file.write(folder, msgspec.structs.replace(host, hosts=alone, elsewhere={}), cipher)
        return "\n".join(_summary(host, clusters, accepts_loss=accepts_loss))
    except StorageBroken as error:
        raise CannotRecover(f"{error}; nothing was deleted") from None
    finally:
        data.unlock()


def _summary(host: HostsFile, clusters: list[_Cluster], *, accepts_loss: bool) -> list[str]:
    others = ", ".join(f"{other.id} ({other.address})" for other in host.hosts.all if other.id != host.id)
    lines = []
    for cluster in clusters:
        if cluster.logs:
            lines.append(f"cluster {cluster.id}: continues after entry {cluster.last}; later changes are lost")
        elif cluster.home.spec.parent is None:
            lines.append(f"cluster {cluster.id}: has no copy of its state here, and is lost; remove it afterwards")
    if accepts_loss:
        rejoin = "on the others, run raftyard replicas remove DATA_DIRECTORY, delete that directory, and join again"
        return [*lines, f"removed: {others}", f"start this host with raftyard serve; {rejoin}"]
    return [
        *lines,
        f"permanently removed: {others}; stop them first, or they will continue as a separate cluster",
        "nothing was changed; to do this, add --accept-loss",
    ]
