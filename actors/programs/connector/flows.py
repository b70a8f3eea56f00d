"""The connections that the kernel forwards to replicas, and how to end them."""

from __future__ import annotations

import socket
import struct
from contextlib import suppress
from typing import NamedTuple

from .netlink import NETFILTER, attributes, nested, request

# The numbers are those of linux/netfilter/nfnetlink_conntrack.h.
_GET, _DELETE = 0x101, 0x102
_IPV4 = struct.pack("4B", socket.AF_INET, 0, 0, 0)
_ORIGINAL, _REPLY, _PROTOCOL_INFO = 1, 2, 4
_ADDRESSES, _PROTOCOL = 1, 2
_SOURCE, _DESTINATION = 1, 2
_SOURCE_PORT, _DESTINATION_PORT = 2, 3
_TCP, _TCP_STATE = 1, 1
_SYN_SENT, _SYN_RECEIVED, _ESTABLISHED, _FIN_WAIT, _CLOSE_WAIT = 1, 2, 3, 4, 5
_SYN_ACK = 0x12


class Flow(NamedTuple):
    """A connection to the address of a `service`, which leads to a `replica`. `key` identifies it in the kernel.
    `state` is that of TCP, or None for other protocols."""

    service: str
    replica: str
    state: int | None
    key: bytes

    @property
    def can_move(self) -> bool:
        """Whether another replica can take its next packet."""
        return self.state in (None, _SYN_SENT)

    @property
    def is_established(self) -> bool:
        return self.state == _ESTABLISHED

    @property
    def is_half_open(self) -> bool:
        """Whether only one side has finished opening it, or has closed it."""
        return self.state in (_SYN_RECEIVED, _FIN_WAIT, _CLOSE_WAIT)


def forwarded() -> list[Flow]:
    """All connections whose destination is translated."""
    flows = []
    for body in request(NETFILTER, _GET, _IPV4, dump=True):
        entry = attributes(body[len(_IPV4) :])
        service, replica = _address(entry[_ORIGINAL], _DESTINATION), _address(entry[_REPLY], _SOURCE)
        if service != replica:
            tcp = attributes(entry.get(_PROTOCOL_INFO, b"")).get(_TCP)
            state = None if tcp is None else attributes(tcp)[_TCP_STATE][0]
            flows.append(Flow(service, replica, state, entry[_ORIGINAL]))
    return flows


def forget(flow: Flow) -> None:
    """Its next packet is treated like the first one of a new connection."""
    with suppress(FileNotFoundError):  # It has just ended.
        request(NETFILTER, _DELETE, _IPV4 + nested(_ORIGINAL, flow.key))


def provoke_reset(flow: Flow) -> None:
    """Make the client of a forgotten TCP connection notice its end, even if it only waits.

    A client only accepts a reset with the right sequence number, which is unknown here. But it answers an unexpected
    SYN with an ACK that contains this number (RFC 5961, section 4), and the kernel answers that with the reset. The SYN
    has the flag ACK, too, because a firewall on the machine would drop it as invalid otherwise."""
    client, ports = _address(flow.key, _SOURCE), attributes(attributes(flow.key)[_PROTOCOL])
    begin = ports[_DESTINATION_PORT] + ports[_SOURCE_PORT] + struct.pack(">2I2BH", 0, 0, 5 << 4, _SYN_ACK, 0)
    ends = socket.inet_aton(flow.service) + socket.inet_aton(client)
    with suppress(OSError), socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_TCP) as raw:
        raw.bind((flow.service, 0))
        raw.sendto(with_checksum(ends, begin + bytes(4)), (client, 0))


def _address(direction: bytes, end: int) -> str:
    return socket.inet_ntoa(attributes(attributes(direction)[_ADDRESSES])[end])


def with_checksum(ends: bytes, segment: bytes) -> bytes:
    """A segment of TCP with its checksum (RFC 1071). `ends` are the addresses of its source and its destination."""
    before, after = segment[:16], segment[18:]
    summed = ends + struct.pack(">2H", socket.IPPROTO_TCP, len(segment)) + before + after + bytes(len(segment) % 2)
    return before + struct.pack(">H", -int.from_bytes(summed, "big") % 0xFFFF) + after
