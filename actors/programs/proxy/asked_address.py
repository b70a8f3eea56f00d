"""Finds out to which local address a client has sent a UDP datagram, because the answer must come from that address.

A socket that listens on all addresses would let the system choose the source, and clients ignore answers from other
addresses. Linux reports the address with each datagram, and accepts it again with the answer (IP_PKTINFO,
IPV6_PKTINFO).
"""

import socket
import struct
import sys

_IN_PKTINFO = struct.Struct("@i4s4s")
"""The interface, the local address, and the one in the datagram."""
_IN6_PKTINFO = struct.Struct("@16sI")
_LINK_LOCAL = b"\xfe\x80"
SPACE = socket.CMSG_SPACE(_IN6_PKTINFO.size)
"""The buffer size for the ancillary data of a datagram."""

Origin = tuple[tuple[int, int, bytes], ...]
"""What to send with an answer, so that it comes from the address that the client asked. Empty: there is only one."""


def listens_to_all(listener: socket.socket) -> bool:
    """Check whether a socket listens on all addresses. If so, enable the option with which each datagram reports the
    address that it was sent to."""
    if sys.platform != "linux" or listener.getsockname()[0] not in ("0.0.0.0", "::"):
        return False
    if listener.family == socket.AF_INET6:
        listener.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_RECVPKTINFO, 1)
    else:
        listener.setsockopt(socket.IPPROTO_IP, socket.IP_PKTINFO, 1)
    return True


def origin_of(received: list[tuple[int, int, bytes]]) -> Origin:
    """Convert the ancillary data of a datagram to the data that has to be sent with its answer."""
    for level, kind, data in received:
        if (level, kind) == (socket.IPPROTO_IP, socket.IP_PKTINFO):
            _, local, _ = _IN_PKTINFO.unpack(data)
            return ((level, kind, _IN_PKTINFO.pack(0, local, bytes(4))),)
        if (level, kind) == (socket.IPPROTO_IPV6, socket.IPV6_PKTINFO):
            asked, interface = _IN6_PKTINFO.unpack(data)
            # Only these addresses mean something else on each interface. Others are left to the routes.
            scope = interface if asked.startswith(_LINK_LOCAL) else 0
            return ((level, kind, _IN6_PKTINFO.pack(asked, scope)),)
    return ()
