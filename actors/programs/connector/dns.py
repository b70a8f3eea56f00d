"""Answers DNS requests for the names of replicas, and forwards all others."""

from __future__ import annotations

import socket
import struct
from collections.abc import Callable, Iterator
from functools import partial

from .names import Names
from .workers import Workers

_A = 1
_KEEP_S = 1
_NO_ERROR, _SERVER_FAILURE, _NO_SUCH_NAME = 0, 2, 3
_PATIENCE_S = 4.0
_PORT = 53
_PACKET_BYTES = 512
"""Clients ask for a longer response again over TCP."""
_RECORD_BYTES = 16
_TRUNCATED = 0x200

Ask = Callable[[bytes, str], bytes]
"""Sends a request to a DNS server. Raises OSError."""


def answer(query: bytes, client: str, names: Names, ask: Ask, most_bytes: int = _PACKET_BYTES) -> bytes:
    """The response to a request."""
    name, end = _question(query)
    kind = struct.unpack_from(">H", query, end)[0]
    addresses, servers = names.find(client, name)
    if addresses is not None:
        addresses, most = addresses if kind == _A else [], (most_bytes - end - 4) // _RECORD_BYTES
        return _response(query, end + 4, _TRUNCATED if len(addresses) > most else _NO_ERROR, addresses[:most])
    for server in servers:
        try:
            response = ask(query, server)
        except OSError:
            continue
        # The engine also knows the containers of other stacks, whose networks this connector has joined.
        if any(names.is_inside(address) for address in _addresses_in(response)):
            return _response(query, end + 4, _NO_SUCH_NAME, [])
        return response
    return _response(query, end + 4, _SERVER_FAILURE, [])


def _question(query: bytes) -> tuple[str, int]:
    """The name in lower case, and where it ends."""
    labels, at = [], 12
    while length := query[at]:
        labels.append(query[at + 1 : at + 1 + length].decode("latin-1").lower())
        at += 1 + length
    return ".".join(labels), at + 1


def _response(query: bytes, end: int, code: int, addresses: list[str]) -> bytes:
    flags = 0x8180 | code  # a response; recursion was desired and is available
    name = 0xC00C  # that of the question
    records = [struct.pack(">3HIH", name, _A, 1, _KEEP_S, 4) + socket.inet_aton(one) for one in addresses]
    return query[:2] + struct.pack(">5H", flags, 1, len(records), 0, 0) + query[12:end] + b"".join(records)


def _addresses_in(response: bytes) -> Iterator[str]:
    """The IPv4 addresses among the answers."""
    at = _question(response)[1] + 4
    for _ in range(struct.unpack_from(">H", response, 6)[0]):
        while response[at] and response[at] < 0xC0:
            at += 1 + response[at]
        at += 2 if response[at] else 1
        kind, _, _, length = struct.unpack_from(">2HIH", response, at)
        at += 10
        if kind == _A:
            yield socket.inet_ntoa(response[at : at + 4])
        at += length


# -- servers -------------------------------------------------------------------------------------------------


def _ask_udp(query: bytes, server: str) -> bytes:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as upstream:
        upstream.settimeout(_PATIENCE_S)
        upstream.connect((server, _PORT))
        upstream.send(query)
        return upstream.recv(65_536)


def _ask_tcp(query: bytes, server: str) -> bytes:
    with socket.create_connection((server, _PORT), _PATIENCE_S) as upstream:
        upstream.sendall(struct.pack(">H", len(query)) + query)
        return _read_message(upstream)


def _read_message(connection: socket.socket) -> bytes:
    """Over TCP, a message begins with its length. Empty at the end of the connection."""
    with connection.makefile("rb") as stream:
        begin = stream.read(2)
        return stream.read(struct.unpack(">H", begin)[0]) if len(begin) == 2 else b""


def _respond(
    names: Names, query: bytes, client: str, ask: Ask, most_bytes: int, send: Callable[[bytes], object]
) -> None:
    try:
        send(answer(query, client, names, ask, most_bytes))
    except (IndexError, struct.error, OSError):
        pass  # It is not a DNS request, or nobody waits for the response any more.


def listen_udp() -> socket.socket:
    """From now on, requests wait instead of being refused."""
    server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    server.bind(("", _PORT))
    return server


def serve_udp(names: Names, server: socket.socket) -> None:
    """Answer forever."""

    def respond(query: bytes, client: tuple[str, int]) -> None:
        _respond(names, query, client[0], _ask_udp, _PACKET_BYTES, lambda told: server.sendto(told, client))

    workers = Workers(32)
    while True:
        workers.run(partial(respond, *server.recvfrom(4096)))


def serve_tcp(names: Names) -> None:
    """For responses that are too long for a packet. One request per connection."""

    def respond(connection: socket.socket, client: str) -> None:
        with connection:
            connection.settimeout(_PATIENCE_S)
            query = _read_message(connection)
            _respond(
                names,
                query,
                client,
                _ask_tcp,
                0xFFFF,
                lambda told: connection.sendall(struct.pack(">H", len(told)) + told),
            )

    workers = Workers(8)
    with socket.create_server(("", _PORT)) as server:
        while True:
            connection, (client, _) = server.accept()
            workers.run(partial(respond, connection, client))
