"""The connections of one process to the other hosts of its cluster, and what it stores about them. Needs pyzmq."""

from secrets import token_hex
from shlex import quote
from time import monotonic, sleep

from msgspec.structs import replace

from raftyard.actors import Live
from raftyard.actors.errors import Conflict
from raftyard.actors.frontdoor.nodes.admission import HostCopied, JoinAttempt
from raftyard.actors.host.pending_writes import WriteFile
from raftyard.actors.messages import HOST, cluster_actor
from raftyard.actors.other_hosts import hosts_file
from raftyard.actors.other_hosts.host_table import HostLost, HostTable
from raftyard.actors.other_hosts.host_transport import HostTransport
from raftyard.actors.other_hosts.hosts_file import HostsFile
from raftyard.actors.other_hosts.joining import JoinAnswer, Token, ask_to_join, public_key
from raftyard.actors.other_hosts.knocking import knock_at_host
from raftyard.actors.other_hosts.routes import Routes, remote_ip
from raftyard.actors.state.nodes.hosts import HostRecord
from raftyard.actors.storage.base import StorageBroken
from raftyard.actors.storage.folder import DataFolder
from raftyard.actors.transport.interface import split

from .host_addresses import resolve_host

JOIN_S = 60.0
KEYS_KEPT = 1_000
FORMER_KEPT = 3
COPY_S = 1.0
"""How long a host whose address has changed looks for another host with its identity before it starts."""


def new_secret() -> str:
    """Generate the secret of a token for joining."""
    return token_hex(16)


class HostProcess:
    """The connections of this process, and what it knows of the others. `table` is for the actors."""

    def __init__(self, system: Live, data: DataFolder, file: HostsFile, own: HostRecord, public: str) -> None:
        known = file.hosts.find(own.id)
        addresses = (*(() if known is None else (known.address,)), *file.former)
        former = tuple(dict.fromkeys([address for address in addresses if address != own.address]))
        file = replace(file, former=former[:FORMER_KEPT])
        self._data = data
        self._file = file
        self._system = system
        self._own = own
        self.table = HostTable(own, file.hosts)
        self.table.elsewhere = file.elsewhere
        self.table.begun = file.begun
        self.table.routes = Routes(file.detours, public)
        self.table.secret = file.hosts.secret or new_secret()
        self._transport = HostTransport(
            own,
            file.key,
            self.table,
            system.send,
            lambda host: system.send(HOST, HostLost(host=host)),
            lambda address: system.send(cluster_actor("0"), HostCopied(address=address)),
            file.former,
            self.table.routes,
            lambda: system.send(HOST, WriteFile(write=self.keep)),
        )
        self.table.command = self.command
        self.table.new_secret = new_secret
        self.table.problems = self._transport.problems
        self.table.incompatible = self._transport.incompatible
        self.table.knock = lambda host: knock_at_host(self.table, host)
        system.elsewhere = (*system.elsewhere, self._transport.send)

    def begin(self) -> None:
        """Connect to the hosts that are known, and to others as they join."""
        self.keep()
        self._transport.follow(self.table.hosts, self._answer)
        self.table.changed = self._changed

    def refuse_copy(self) -> None:
        """Raise Conflict if this host is a copy whose original runs, as far as that can be found out quickly. Two hosts
        with one identity could vote twice."""
        until = monotonic() + COPY_S
        while self._file.former and not self._transport.copy_at and monotonic() < until:
            sleep(0.02)
        if self._transport.copy_at:
            raise Conflict(
                f"{self._data.path} is a copy of the data of the host at {self._transport.copy_at}, which is running",
                hint="to add a host, let it join with an empty directory; to move that host here, stop it first",
            )

    def _changed(self) -> None:
        """Handle a change of the host table: store it for the next start, and update the connections even if it cannot
        be stored."""
        try:
            self.keep()
        except StorageBroken:
            self._system.send(HOST, WriteFile(write=self.keep))
        self._transport.follow(self.table.hosts, self._answer)

    def keep(self) -> None:
        """Write down what the next start needs. Raises StorageBroken."""
        table = self.table
        hosts_file.write(
            self._data.path,
            HostsFile(
                id=table.me,
                key=self._file.key,
                hosts=table.hosts,
                elsewhere=table.elsewhere,
                begun=table.begun,
                has_left=table.has_left,
                former=self._file.former,
                keys=self._keys(),
                detours=table.routes.detours,
            ),
            self._data.cipher,
        )

    def _keys(self) -> tuple[str, ...]:
        """Return the public keys of all hosts. Former hosts are included, so that their join tokens can still be
        recognized as this cluster's."""
        known = dict.fromkeys((*self._file.keys, *[host.key for host in self.table.hosts.all]))
        self._file = replace(self._file, keys=tuple(known)[-KEYS_KEPT:])
        return self._file.keys

    def _answer(self, host: HostRecord, secret: str) -> JoinAnswer:
        """Answer a process that wants to join with this secret. This runs on a thread of the transport."""
        table = self.table
        known = table.hosts.find(host.id)
        if known is not None and known.key == host.key:
            hosts = table.hosts.without_secrets() if known.is_worker else table.hosts
            return JoinAnswer(status="admitted", hosts=hosts)
        if host.rules < table.hosts.rules:
            return JoinAnswer(
                status="incompatible",
                reason=f"it requires a newer version, and runs Raftyard {self._own.version}",
            )
        refused = table.refused.pop(host.id, "")
        if refused:
            return JoinAnswer(status="refused", reason=refused)
        self._system.send(cluster_actor("0"), JoinAttempt(host=host, secret=secret))
        return JoinAnswer(status="wait")

    def join(self, address: str, token: str) -> None:
        """Have the host at that address admit this one. Raises RaftyardError."""
        self.table.hosts = ask_to_join(address, Token.read(token), self._own, JOIN_S)
        ip = remote_ip(resolve_host(address))
        key = Token.read(token).key.decode()
        for host in self.table.hosts.all:
            if ip and host.key == key and split(host.address)[1] == split(address)[1]:
                self.table.routes.use(host.address, ip)

    def command(self, secret: str) -> str:
        """Return the command with which others join by using this secret."""
        token = Token(public_key(self._file.key).encode(), secret)
        return f"raftyard join {quote(self._own.address)} --token {token}"

    def close(self) -> None:
        """Stop sending and receiving."""
        self._transport.close()
