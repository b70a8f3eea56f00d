"""Adds the client's address to HTTP requests as X-Forwarded-For, so that web applications know who visits them.

Only the beginning of each request is examined. Other protocols, and encrypted ones, stay as they are.
"""

import re
import socket

from .http_answers import END_OF_HEADERS

_REQUEST_LINE = re.compile(rb"[A-Z]+ [^ \r\n]+ HTTP/1\.[01]\r\n")
_KNOWN = re.compile(rb"\r\nx-forwarded-for:", re.IGNORECASE)
_LOOPBACK = (b"127.", b"::1")


def header_for(client: socket.socket) -> bytes:
    """Return the header with a client's address, or nothing if the client has disconnected."""
    try:
        return f"\r\nX-Forwarded-For: {client.getpeername()[0]}".encode()
    except OSError:
        return b""


def introduce(buffer: bytearray, size: int, header: bytes) -> int:
    """Add the header to the request at the beginning of the buffer, whose first `size` bytes are in use. Returns the
    new size. Like every proxy, this one appends its client to the addresses that earlier proxies have listed."""
    line = _REQUEST_LINE.match(buffer, 0, size)
    if line is None or size + len(header) > len(buffer):
        return size
    end = buffer.find(END_OF_HEADERS, line.end() - 2, size)
    is_known = _KNOWN.search(buffer, line.end() - 2, size if end < 0 else end) is not None
    # A client on loopback is the web server for domains.
    if is_known and (end < 0 or header.partition(b": ")[2].startswith(_LOOPBACK)):
        return size
    # If the rest has not arrived yet, the header comes first.
    place = line.end() - 2 if end < 0 else end
    buffer[place + len(header) : size + len(header)] = buffer[place:size]
    buffer[place : place + len(header)] = header
    return size + len(header)
