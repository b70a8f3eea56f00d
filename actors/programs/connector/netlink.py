"""Sends requests to the kernel for which the usual tools of a machine have no command (RFC 3549)."""

from __future__ import annotations

import os
import socket
import struct
from collections.abc import Iterator

ROUTE, NETFILTER = 0, 12
DUMP, CREATE = 0x300, 0x404
"""Flags that ask for all objects of a kind, and for a new one."""
_REQUEST, _ACKNOWLEDGE = 0x1, 0x4
_ERROR, _DONE = 2, 3
_NESTED = 0x8000
_HEADER = struct.Struct("=IHHII")
_ATTRIBUTE = struct.Struct("=HH")


def request(family: int, kind: int, body: bytes, flags: int = _ACKNOWLEDGE) -> list[bytes]:
    """Send a request to the kernel, and return the bodies of its responses. Raises OSError."""
    bodies: list[bytes] = []
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, family) as kernel:
        kernel.send(_HEADER.pack(_HEADER.size + len(body), kind, _REQUEST | flags, 1, 0) + body)
        while True:
            for found, response in _messages(kernel.recv(65_536)):
                if found not in (_ERROR, _DONE):
                    bodies.append(response)
                elif code := -struct.unpack_from("=i", response)[0]:
                    raise OSError(code, os.strerror(code))
                else:
                    return bodies


def attribute(kind: int, value: bytes) -> bytes:
    return _ATTRIBUTE.pack(_ATTRIBUTE.size + len(value), kind) + value + bytes(-len(value) % 4)


def nested(kind: int, value: bytes) -> bytes:
    """Encode an attribute that contains others."""
    return attribute(kind | _NESTED, value)


def attributes(data: bytes) -> dict[int, bytes]:
    """Parse attributes, and return their values by kind."""
    found = {}
    at = 0
    while at < len(data):
        length, kind = _ATTRIBUTE.unpack_from(data, at)
        found[kind & ~_NESTED] = data[at + _ATTRIBUTE.size : at + length]
        at += length + -length % 4
    return found


def _messages(data: bytes) -> Iterator[tuple[int, bytes]]:
    at = 0
    while at < len(data):
        length, kind, *_ = _HEADER.unpack_from(data, at)
        yield kind, data[at + _HEADER.size : at + length]
        at += length + -length % 4
