"""Carries WireGuard's packets to and from hosts with IPv6 addresses, although the connector only has IPv4.

`python -m connector.ipv6_relay PORT` runs once in the network of the machine. It opens the port there, and passes the
socket to the connector. For WireGuard, each other host then is a port on the loopback interface.
"""

from __future__ import annotations

import os
import select
import socket
import sys
from contextlib import suppress
from threading import Lock, Thread

CONNECTOR_ROOT = "/proc/1/root"
"""The files of the connector, for a container that shares its processes."""
PORT_VARIABLE = "RAFTYARD_IPV6_PORT"
"""Only set for a connector that needs the relay."""
INBOX = "/run/ipv6.sock"
_RECEIVED = ".received"
_MAX_STRANGERS = 128
"""How many unknown senders are relayed. A host can send from an address other than its known one, and only WireGuard
can tell such a host from a stranger."""
_MAX_PACKET = 65_535
_BUFFER_BYTES = 4 << 20

Endpoint = tuple[str, int]


class Ipv6Relay:
    """Relays for the WireGuard at this port, once its socket has arrived at `inbox`."""

    def __init__(self, wireguard_port: int, inbox: str = INBOX) -> None:
        self._inbox = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self._inbox.bind(inbox)
        self._wireguard_port = wireguard_port
        self._lock = Lock()
        self._poll = select.epoll()
        self._hosts: dict[Endpoint, socket.socket] = {}
        self._strangers: dict[Endpoint, socket.socket] = {}
        self._by_number: dict[int, tuple[socket.socket, Endpoint]] = {}
        Thread(target=self._relay_forever, args=(inbox,), daemon=True).start()

    def add_host(self, host: Endpoint) -> Endpoint:
        """Return where WireGuard reaches this host."""
        with self._lock:
            self._hosts[host] = self._find_stand_in(host)
            self._strangers.pop(host, None)
            return "127.0.0.1", self._hosts[host].getsockname()[1]

    def _open_stand_in(self, remote: Endpoint) -> socket.socket:
        stand_in = _open_udp(socket.AF_INET)
        stand_in.connect(("127.0.0.1", self._wireguard_port))
        self._by_number[stand_in.fileno()] = stand_in, remote
        self._poll.register(stand_in, select.EPOLLIN)
        return stand_in

    def _find_stand_in(self, remote: Endpoint) -> socket.socket:
        if found := self._hosts.get(remote) or self._strangers.get(remote):
            return found
        if len(self._strangers) >= _MAX_STRANGERS:
            with self._strangers.pop(next(iter(self._strangers))) as oldest:
                self._poll.unregister(oldest)
                del self._by_number[oldest.fileno()]
        self._strangers[remote] = self._open_stand_in(remote)
        return self._strangers[remote]

    def _relay_forever(self, inbox: str) -> None:
        with self._inbox:
            outside = socket.socket(fileno=socket.recv_fds(self._inbox, 1, 1)[1][0])
            os.rename(inbox, inbox + _RECEIVED)
        self._poll.register(outside, select.EPOLLIN)
        while True:
            for number, _ in self._poll.poll():
                with self._lock, suppress(OSError):
                    if number in self._by_number:
                        stand_in, remote = self._by_number[number]
                        outside.sendto(stand_in.recv(_MAX_PACKET), remote)
                    else:
                        packet, sender = outside.recvfrom(_MAX_PACKET)
                        self._find_stand_in(sender[:2]).send(packet)


def _open_udp(family: int) -> socket.socket:
    opened = socket.socket(family, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
    opened.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, _BUFFER_BYTES)
    return opened


def pass_port(port: int, inbox: str) -> None:
    """Open this UDP port, and pass it to the relay with this inbox, unless the relay already has it. Raises OSError."""
    if os.path.exists(inbox + _RECEIVED):
        return
    with _open_udp(socket.AF_INET6) as outside, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sender:
        outside.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        outside.bind(("::", port))
        sender.connect(inbox)
        socket.send_fds(sender, [b"6"], [outside.fileno()])


if __name__ == "__main__":
    try:
        pass_port(int(sys.argv[1]), CONNECTOR_ROOT + INBOX)
    except OSError as error:
        sys.exit(f"UDP port {sys.argv[1]} cannot be opened for IPv6: {error.strerror}")
