"""Notices that the machine has stopped forwarding the packets of containers, as after `iptables -F`.

The connector gives its gateway a datagram that is addressed to the connector itself. To return, it has to pass the
machine's firewall like any packet from a container.
"""

from __future__ import annotations

import socket
import struct
from contextlib import suppress

_IPV4 = 0x0800
_DISCARD_PORT = 9
_MAX_MISSED = 3


class Forwarding:
    """Probes whether packets are forwarded. Some engines never forward such a datagram, so a probe only counts as
    failed after an earlier one has worked."""

    def __init__(self) -> None:
        self._sender = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, 0)
        self._receiver = socket.socket(socket.AF_INET, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
        self._receiver.bind(("", 0))
        self._probe: tuple[bytes, tuple[str, int, int, int, bytes]] | None = None
        """The packet, and where it is sent."""
        self._has_worked = False
        self._missed = 0

    @property
    def is_doubted(self) -> bool:
        return self._has_worked and self._missed > 0

    @property
    def is_lost(self) -> bool:
        return self._has_worked and self._missed >= _MAX_MISSED

    def send_probe(self) -> None:
        """Send the datagram, which usually returns before this call does. If it is late, it counts for the next
        probe."""
        self._missed += 1
        with suppress(OSError):
            if self._probe is None or self._missed > 1:
                self._probe = self._prepare_probe()
            if self._probe is not None:
                self._sender.sendto(*self._probe)
        with suppress(OSError):
            while True:
                self._receiver.recv(1)
                self._has_worked = True
                self._missed = 0

    def _prepare_probe(self) -> tuple[bytes, tuple[str, int, int, int, bytes]] | None:
        """Build the probe. Returns None if there is no gateway, or if the gateway has not answered yet."""
        routes = [row for row in _read_table("route") if row[1] == row[7] == "00000000"]
        if not routes:
            return None
        link, _, via, *_ = min(routes, key=lambda row: int(row[6]))
        gateway = socket.inet_ntoa(struct.pack("=I", int(via, 16)))
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as asking:
            asking.connect((gateway, _DISCARD_PORT))
            asking.send(b"")  # The kernel finds the hardware address for it.
            own = socket.inet_aton(asking.getsockname()[0])
        macs = [bytes.fromhex(row[3].replace(":", "")) for row in _read_table("arp") if row[0] == gateway]
        return (_make_datagram(own, self._receiver.getsockname()[1]), (link, _IPV4, 0, 0, macs[0])) if macs else None


def _read_table(name: str) -> list[list[str]]:
    with open(f"/proc/net/{name}", encoding="utf-8") as table:
        return [line.split() for line in table][1:]


def _make_datagram(own: bytes, port: int) -> bytes:
    """Build an empty datagram (RFC 768, RFC 791). Its source is the address after the connector's, because the kernel
    drops packets that arrive from its own address."""
    source = (int.from_bytes(own, "big") + 1).to_bytes(4, "big")
    before, after = struct.pack(">2B3H2B", 0x45, 0, 28, 0, 0, 64, socket.IPPROTO_UDP), source + own
    checksum = struct.pack(">H", -int.from_bytes(before + after, "big") % 0xFFFF)
    return before + checksum + after + struct.pack(">4H", port, port, 8, 0)
