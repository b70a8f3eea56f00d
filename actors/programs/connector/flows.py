"""The connections that the kernel forwards to replicas, and how to end and restore them."""

from __future__ import annotations

import socket
import struct
from contextlib import suppress
from typing import NamedTuple

from .netlink import CREATE, DUMP, NETFILTER, attribute, attributes, nested, request

# The constants come from linux/netfilter/nfnetlink_conntrack.h.
_NEW, _GET, _DELETE = 0x100, 0x101, 0x102
_IPV4 = struct.pack("4B", socket.AF_INET, 0, 0, 0)
_ORIGINAL, _REPLY, _PROTOCOL_INFO, _NEW_SOURCE, _TIMEOUT, _NEW_DESTINATION = 1, 2, 4, 6, 7, 13
_ADDRESSES, _PROTOCOL = 1, 2
_SOURCE, _DESTINATION = 1, 2
_NUMBER, _SOURCE_PORT, _DESTINATION_PORT = 1, 2, 3
_LOWEST, _HIGHEST, _PORTS = 1, 2, 3
_TCP, _TCP_STATE, _TCP_FLAGS = 1, 1, (4, 5)
_ANY_SEQUENCE_NUMBER = bytes([0x08, 0x08])
"""The flag IP_CT_TCP_FLAG_BE_LIBERAL, and its mask."""
_SYN_SENT, _SYN_RECEIVED, _ESTABLISHED, _FIN_WAIT, _CLOSE_WAIT = 1, 2, 3, 4, 5
_SYN_ACK = 0x12
_OPEN_S, _CLOSING_S = 432_000, 120
"""How long the kernel remembers an idle connection by default."""


class Flow(NamedTuple):
    """A connection to the address of a `service`, which is forwarded to a `replica`. `key` identifies it in the kernel.
    `state` is its TCP state, or None for other protocols. `reply` has the addresses and ports of the answers."""

    service: str
    replica: str
    state: int | None
    key: bytes
    reply: bytes

    @property
    def can_move(self) -> bool:
        """Whether another replica can take its next packet."""
        return self.state in (None, _SYN_SENT)

    @property
    def is_established(self) -> bool:
        return self.state == _ESTABLISHED

    @property
    def is_open(self) -> bool:
        """Whether it is a TCP connection that can still carry data."""
        return self.state is not None and _SYN_SENT <= self.state <= _CLOSE_WAIT

    @property
    def is_half_open(self) -> bool:
        """Whether only one side has finished opening it, or has closed it."""
        return self.state in (_SYN_RECEIVED, _FIN_WAIT, _CLOSE_WAIT)


def forwarded() -> list[Flow]:
    """List all connections whose destination is translated."""
    flows = []
    for body in request(NETFILTER, _GET, _IPV4, DUMP):
        entry = attributes(body[len(_IPV4) :])
        service, replica = _address(entry[_ORIGINAL], _DESTINATION), _address(entry[_REPLY], _SOURCE)
        if service != replica:
            tcp = attributes(entry.get(_PROTOCOL_INFO, b"")).get(_TCP)
            state = None if tcp is None else attributes(tcp)[_TCP_STATE][0]
            flows.append(Flow(service, replica, state, entry[_ORIGINAL], entry[_REPLY]))
    return flows


def forget(flow: Flow) -> None:
    """Make the kernel forget a connection, so that its next packet is treated as the start of a new one."""
    with suppress(FileNotFoundError):  # It has just ended.
        request(NETFILTER, _DELETE, _IPV4 + nested(_ORIGINAL, flow.key))


def restore(key: bytes, reply: bytes, state: int) -> None:
    """Make the kernel forward a TCP connection that began in another network namespace. A connection that was just
    being opened may be established by now. Raises OSError."""
    tcp = attribute(_TCP_STATE, bytes([max(state, _ESTABLISHED)]))
    tcp += b"".join(attribute(direction, _ANY_SEQUENCE_NUMBER) for direction in _TCP_FLAGS)
    entry = (
        nested(_ORIGINAL, key),
        nested(_REPLY, _reversed(key)),  # The translations turn it into `reply`.
        nested(_NEW_DESTINATION, _translation(reply, _SOURCE, _SOURCE_PORT)),
        nested(_NEW_SOURCE, _translation(reply, _DESTINATION, _DESTINATION_PORT)),
        nested(_PROTOCOL_INFO, nested(_TCP, tcp)),
        attribute(_TIMEOUT, struct.pack(">I", _CLOSING_S if state > _ESTABLISHED else _OPEN_S)),
    )
    request(NETFILTER, _NEW, _IPV4 + b"".join(entry), CREATE)


def _reversed(direction: bytes) -> bytes:
    """Swap the source and the destination."""
    addresses, ports = (attributes(attributes(direction)[part]) for part in (_ADDRESSES, _PROTOCOL))
    ends = attribute(_SOURCE, addresses[_DESTINATION]) + attribute(_DESTINATION, addresses[_SOURCE])
    swapped = attribute(_SOURCE_PORT, ports[_DESTINATION_PORT]) + attribute(_DESTINATION_PORT, ports[_SOURCE_PORT])
    return nested(_ADDRESSES, ends) + nested(_PROTOCOL, attribute(_NUMBER, ports[_NUMBER]) + swapped)


def _translation(direction: bytes, end: int, port: int) -> bytes:
    """Describe a range that only contains the address and the port of one end."""

    def only(value: bytes) -> bytes:
        return attribute(_LOWEST, value) + attribute(_HIGHEST, value)

    addresses, ports = (attributes(attributes(direction)[part]) for part in (_ADDRESSES, _PROTOCOL))
    return only(addresses[end]) + nested(_PORTS, only(ports[port]))


def provoke_reset(flow: Flow) -> None:
    """Make the client of a forgotten TCP connection notice its end, even if it only waits.

    A client only accepts a reset with the right sequence number, which is unknown here. But it answers an unexpected
    SYN with an ACK that contains this number (RFC 5961, section 4), and the kernel answers that with the reset. The SYN
    has the flag ACK, too, because a firewall on the machine would drop it as invalid otherwise."""
    client = _address(flow.key, _SOURCE)
    ports = attributes(attributes(flow.key)[_PROTOCOL])
    begin = ports[_DESTINATION_PORT] + ports[_SOURCE_PORT] + struct.pack(">2I2BH", 0, 0, 5 << 4, _SYN_ACK, 0)
    ends = socket.inet_aton(flow.service) + socket.inet_aton(client)
    with suppress(OSError), socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_TCP) as raw:
        raw.bind((flow.service, 0))
        raw.sendto(with_checksum(ends, begin + bytes(4)), (client, 0))


def _address(direction: bytes, end: int) -> str:
    return socket.inet_ntoa(attributes(attributes(direction)[_ADDRESSES])[end])


def with_checksum(ends: bytes, segment: bytes) -> bytes:
    """Add the checksum to a TCP segment (RFC 1071). `ends` are the addresses of its source and its destination."""
    before, after = segment[:16], segment[18:]
    summed = ends + struct.pack(">2H", socket.IPPROTO_TCP, len(segment)) + before + after + bytes(len(segment) % 2)
    return before + struct.pack(">H", -int.from_bytes(summed, "big") % 0xFFFF) + after
