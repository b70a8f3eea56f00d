"""Published ports: opens their sockets, and accepts TCP clients."""

import errno
import os
import socket
from collections.abc import Callable
from functools import cache
lazy import traceback

from .agreed import OVERDUE_S
from .connections import Shared
from .dialing import Dialer
from .forwarding import address_of
from .loop import IN
from .next_replica import Address, Replica
from .sticky import group_of
from .traffic import Traffic

IDLE_S = 2 * 3600.0
"""A connection without data is closed after this time."""
HALF_CLOSED_S = 600.0
"""A connection whose client has finished sending is closed after this time without data."""
ANSWERED_S = 60.0
"""A connection whose replica has finished its answer is closed after this time without data."""
UNANSWERED_S = 5.0
"""Clients that wait for an answer are disconnected once their replica's host has been unreachable for this long."""
GONE_S = 15.0
"""Once a replica's host has been unreachable for this long, the clients that are not waiting for an answer are
disconnected, too. Their connections survive shorter interruptions."""
_BACKLOG = 1024
_AT_ONCE = 64
"""The number of clients to accept before other sockets get their turn."""
TRIES = 20
"""The number of attempts to find a free port."""
_OUT_OF_FILES = (errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM)
_NO_SUCH_FAMILY = (errno.EAFNOSUPPORT, errno.EADDRNOTAVAIL)
_KEEPALIVE = (("TCP_KEEPIDLE", 60), ("TCP_KEEPINTVL", 15), ("TCP_KEEPCNT", 6))
"""A client that has disappeared is detected after two and a half minutes."""


class PortProblem(Exception):
    """Why a port cannot be opened, and what to do."""


def open_sockets(
    hosts: list[str], port: int, protocol: str, preferred: int = 0, inherited: list[socket.socket] | None = None
) -> list[socket.socket]:
    """Open a socket on the same port of each address. Port 0 means any port that is free on all of them, if possible
    the preferred one. Matching `inherited` sockets are reused.

    The first address must exist. Others are omitted if this machine does not support their address family. Raises
    PortProblem.
    """
    for tried in (preferred, *[0] * TRIES) if port == 0 else (port,):
        sockets: list[socket.socket] = []
        try:
            for host in hosts:
                number = tried or (sockets[0].getsockname()[1] if sockets else 0)
                try:
                    sockets.append(_take(inherited or [], host, number, protocol) or _open(host, number, protocol))
                except OSError as error:
                    if not sockets or error.errno not in _NO_SUCH_FAMILY:
                        raise
            return sockets
        except OSError as error:
            for opened in sockets:
                opened.close()
            problem = _problem(error, hosts[0], port)
    raise PortProblem(problem)


def _take(inherited: list[socket.socket], host: str, port: int, protocol: str) -> socket.socket | None:
    kind = socket.SOCK_STREAM if protocol == "tcp" else socket.SOCK_DGRAM
    for listener in inherited:
        address, number = listener.getsockname()[:2]
        if (listener.type, number) == (kind, port) and any(
            address == at[4][0] for at in socket.getaddrinfo(host, port)
        ):
            inherited.remove(listener)
            listener.setblocking(False)
            return listener
    return None


def _open(host: str, port: int, protocol: str) -> socket.socket:
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    opened = socket.socket(family, socket.SOCK_STREAM if protocol == "tcp" else socket.SOCK_DGRAM)
    try:
        opened.setblocking(False)
        if family == socket.AF_INET6:
            opened.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        if protocol == "tcp":
            opened.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            _set_for_clients(opened)
        opened.bind((host, port))
        if protocol == "tcp":
            opened.listen(_BACKLOG)
    except OSError:
        opened.close()
        raise
    return opened


def _set_for_clients(listener: socket.socket) -> None:
    """Set the options that accepted connections inherit from the listener."""
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for name, value in _KEEPALIVE:
        if hasattr(socket, name):
            listener.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)


def _problem(error: OSError, host: str, port: int) -> str:
    match error.errno:
        case errno.EADDRINUSE:
            return f"port {port} is in use by another program; stop that, or publish another port"
        case errno.EACCES | errno.EPERM:
            return (
                f"port {port} needs privileges that Raftyard does not have; allow it with `sysctl "
                f"net.ipv4.ip_unprivileged_port_start={port}` as root, or publish a port above 1023"
            )
        case errno.EADDRNOTAVAIL:
            return f"{host} is not an address of this machine; correct the port's host_ip"
    return f"port {port} on {host} cannot be opened: {os.strerror(error.errno or 0)}"


class StreamPort:
    """One TCP port, on all of its addresses. If it has no address, it only gets clients from other hosts."""

    def __init__(self, shared: Shared, sockets: list[socket.socket]) -> None:
        self._dialer = Dialer(shared)
        self.connect = self._dialer.connect
        self.replicas = self._dialer.replicas
        self._shared = shared
        self._rank = ""
        self.listeners = sockets
        self._acceptors = [Acceptor(shared, self._accepted, listener) for listener in sockets]

    def _accepted(self, client: socket.socket) -> None:
        self.replicas.traffic.connections += 1
        self.connect(client, b"")

    def serve(self, addresses: list[Address]) -> None:
        """Set the replicas for new clients."""
        self._dialer.replace(addresses)
        for replica in self.replicas.leaving:
            for connection in tuple(replica.sessions):
                if not addresses and connection.client.is_forwarded:
                    continue  # Its own host moves it to a replica on another one.
                connection.client.may_move = True
                if connection.is_unused():
                    # Browsers open connections in advance. These will use a replica that still exists.
                    connection.move()
        self.reroute()

    def follow_primary(self, rank: str) -> None:
        """Record that the current replica is the primary with this rank. If the rank has risen, reset the connections
        to earlier primaries, which will never answer their clients."""
        if rank > self._rank:
            for replica in self.replicas.leaving:
                for connection in tuple(replica.sessions):
                    connection.abort()
        self._rank = rank

    def reroute(self) -> None:
        """Take clients away from silent replicas, and from other hosts if there are replicas here."""
        self.replicas.rank()
        self._dialer.sweep()
        for replica in (*self.replicas.current, *self.replicas.leaving):
            is_silent = replica.address in self._shared.probes.silent
            if is_silent and replica.pass_ is not None:
                self._shared.tunnels.close(replica.pass_.certificate)
            if replica.sessions and (is_silent or self.replicas.has_better(replica)):
                for connection in replica.sessions:
                    connection.client.may_move = True
                if is_silent and replica.pass_ is not None:
                    self._rescue(replica)
        if self._dialer.pass_on is not None:
            for connection in self.replicas.sessions():
                connection.client.may_move = not connection.client.is_forwarded
        elif self._dialer.has_groups:
            self._keep_groups()

    def _keep_groups(self) -> None:
        """Move a connection with a sticky session if its group now has another replica, and for no other reason."""
        replica_of = cache(self._dialer.sticky)
        for connection in self.replicas.sessions():
            if (group := group_of(address_of(connection.client.socket))) and (replica := replica_of(group)):
                connection.client.may_move = replica is not connection.replica

    def _rescue(self, host: Replica) -> None:
        """Move the clients of a silent host to another replica, or reset their connections. Nothing else would tell
        them that the host will not answer."""
        unreachable_s = self._shared.probes.unreachable_s(host)
        has_better = self.replicas.has_better(host)
        for connection in tuple(host.sessions):
            if has_better or unreachable_s >= UNANSWERED_S:
                if connection.is_unused():
                    connection.move()
                    continue
                if connection.client.question and connection.ask_again():
                    continue
            if unreachable_s >= (UNANSWERED_S if connection.is_busy() else GONE_S):
                connection.abort()

    def _balance(self) -> None:
        """Mark the connections that exceed a replica's fair share, so that each moves with its next request. HTTP
        clients keep their connections open, a web server even for hours, so new replicas would otherwise get none of
        them."""
        replicas = self.replicas.preferred
        share = -(-sum(len(replica.sessions) for replica in replicas) // max(1, len(replicas)))
        for replica in replicas:
            for connection in tuple(replica.sessions)[share:]:
                if not (self._dialer.has_groups and group_of(address_of(connection.client.socket))):
                    connection.client.may_move = True

    def traffic(self) -> Traffic:
        """Return the port's traffic, including connections that are still open."""
        total = Traffic()
        total.add(self.replicas.traffic)
        for connection in self.replicas.sessions():
            total.received += connection.client.passed
            total.sent += connection.server.passed
        return total

    def take_replica_counts(self) -> dict[str, list[tuple[object, ...]]]:
        """Return what the replicas have answered since the last call, which requests they keep waiting, and which paths
        are broken."""
        for connection in self.replicas.sessions():
            connection.count_if_waiting()
        rows = self.replicas.traffic.take_replica_counts()
        serving = frozenset([version for replica in self.replicas.current for version in replica.versions])
        if broken := self.replicas.traffic.paths.list_broken(serving, self._shared.loop.now):
            rows["broken"] = [max(broken)]
        return rows

    def sweep(self) -> None:
        """Close connections that exceed a time limit."""
        self._balance()
        for connection in self.replicas.sessions():
            if connection.idle_s() > OVERDUE_S:
                connection.count_if_unanswered()
            if connection.server.has_ended:
                limit_s = ANSWERED_S
            elif connection.client.has_ended:
                limit_s = HALF_CLOSED_S
            else:
                limit_s = IDLE_S
            if connection.idle_s() > limit_s:
                connection.close()

    def retire(self, pass_on: Callable[[socket.socket], bool]) -> None:
        """Accept no more clients, and pass on the clients that can move. The others keep their replicas."""
        while self._acceptors:
            self._acceptors.pop().close()
        self._dialer.pass_on = pass_on
        self.reroute()

    def close(self) -> None:
        """Accept no more clients. Existing ones may finish."""
        for acceptor in self._acceptors:
            acceptor.close()
        self._dialer.close()
        self.replicas.replace([])


class Acceptor:
    """One socket that listens."""

    def __init__(self, shared: Shared, connect: Callable[[socket.socket], None], listener: socket.socket) -> None:
        self._shared = shared
        self._connect = connect
        self._listener = listener
        self._is_closed = False
        shared.loop.add(listener.fileno(), IN, self)

    def ready(self, events: int) -> None:
        """Accept waiting clients."""
        budget = self._shared.budget
        for _ in range(_AT_ONCE):
            if not budget.has_room():
                self._pause("the limit is reached")
                return
            try:
                client, _ = self._listener.accept()
            except BlockingIOError:
                return
            except OSError as error:
                if error.errno in _OUT_OF_FILES:
                    self._pause(os.strerror(error.errno or 0))
                    return
                continue  # This client has already disconnected.
            client.setblocking(False)
            try:
                self._connect(client)
            except Exception:
                # After an exception, the loop removes the socket, but the port has to stay open.
                self._shared.loop.say(traceback.format_exc())

    def _pause(self, reason: str) -> None:
        """Stop watching the listener until there is room, because waiting clients would keep the loop busy."""
        self._shared.loop.remove(self._listener.fileno())
        self._shared.budget.pause(self._resume, reason)

    def _resume(self) -> None:
        if not self._is_closed:
            self._shared.loop.add(self._listener.fileno(), IN, self)

    def close(self) -> None:
        """Refuse clients."""
        self._is_closed = True
        self._shared.loop.close_shared(self._listener)
