"""Connects the clients that wait for a primary as soon as there is one.

A client repeats an unanswered SYN after one second; before Linux 6.5, the next attempt takes two more seconds. So the
connector keeps copies of these packets while a service has no primary that answers, and passes them to the kernel again
afterwards.
"""

from __future__ import annotations

import socket
import struct
from array import array
from collections.abc import Collection, Mapping
from contextlib import suppress

from .flows import with_checksum

_IPV4 = 0x0800
_ATTACH_FILTER = 26
_IP, _TCP = 14, 34
"""Where these headers begin in a frame."""
_MOST_BYTES = 2048


class WaitingClients:
    """Keeps copies of the waiting clients' SYN packets in the buffer of a socket. If that is full, further clients have
    to repeat their SYN themselves."""

    def __init__(self) -> None:
        self._sockets: dict[str, socket.socket] = {}
        """The socket that collects the packets for each service, by the service's address."""

    def watch(self, links: Mapping[str, str]) -> None:
        """Begin to copy the packets to these addresses, which arrive on these links."""
        for address in sorted(links.keys() - self._sockets.keys()):
            with suppress(OSError):  # Its network has just been removed.
                self._sockets[address] = _listen(address, links[address])

    def keep(self, addresses: Collection[str]) -> None:
        """Stop watching all addresses except these, because watching slows down each packet on the link."""
        for address in sorted(self._sockets.keys() - addresses):
            self._sockets.pop(address).close()

    def connect(self, address: str) -> None:
        """Repeat the last SYN from each port. A client that has given up answers the replica with a reset."""
        if (copies := self._sockets.get(address)) is None:
            return
        frames = {}
        with suppress(OSError):
            while True:
                frame = copies.recv(_MOST_BYTES)
                frames[frame[_IP + 12 : _TCP + 4]] = frame
        with suppress(OSError):
            other_end = f"to{copies.getsockname()[0]}"
            for frame in frames.values():
                copies.sendto(_completed(frame), (other_end, _IPV4))


def _listen(address: str, link: str) -> socket.socket:
    """Open a socket that receives each SYN to this address. It is bound last, so that it gets no packets before it has
    its filter."""
    program = array("B", _filter(address))
    copies = socket.socket(socket.AF_PACKET, socket.SOCK_RAW | socket.SOCK_NONBLOCK, 0)
    try:
        copies.setsockopt(
            socket.SOL_SOCKET, _ATTACH_FILTER, struct.pack("HP", len(program) // 8, program.buffer_info()[0])
        )
        copies.bind((link, _IPV4))
    except OSError:
        copies.close()
        raise
    return copies


def _filter(address: str) -> bytes:
    """Build a filter for SYN packets to this address, in classic BPF. The constants come from linux/bpf_common.h."""
    load_word, load_byte, mask, jump_if_equal, accept = 0x20, 0x30, 0x54, 0x15, 0x06
    whole, syn, syn_and_ack, without_options = 0xFFFFFFFF, 0x02, 0x12, 0x45
    conditions = (
        (load_word, _IP + 16, whole, int.from_bytes(socket.inet_aton(address), "big")),
        (load_byte, _IP, whole, without_options),
        (load_byte, _IP + 9, whole, socket.IPPROTO_TCP),
        (load_byte, _TCP + 13, syn_and_ack, syn),
    )
    steps = []
    for load, at, bits, value in conditions:
        steps += [(load, 0, 0, at), (mask, 0, 0, bits), (jump_if_equal, 1, 0, value), (accept, 0, 0, 0)]
    return b"".join(struct.pack("HBBI", *step) for step in (*steps, (accept, 0, 0, _MOST_BYTES)))


def _completed(frame: bytes) -> bytes:
    """Add the TCP checksum to a frame. Senders leave it to the hardware, so packets between containers have none."""
    end = _IP + int.from_bytes(frame[_IP + 2 : _IP + 4], "big")
    return frame[:_TCP] + with_checksum(frame[_IP + 12 : _TCP], frame[_TCP:end])
