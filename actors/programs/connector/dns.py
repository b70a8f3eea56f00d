"""Answers DNS requests for the names of replicas, and forwards all others."""

from __future__ import annotations

import os
import socket
import struct
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import partial

from . import pulse
from .names import Names
from .pulse import DNS_PORT
from .resolvers import Resolvers
from .workers import Workers

MAX_FORWARDS, MAX_WAITING_REQUESTS = 32, 512
"""How many requests are forwarded to other servers at a time, and how many may wait for their turn. Further requests
fail at once."""
_A = 1
_KEEP_S = 1
_NO_ERROR, _SERVER_FAILURE, _NO_SUCH_NAME = 0, 2, 3
_PATIENCE_S = 4.0
_PACKET_BYTES = 512
"""The size limit of a response over UDP. If the response is longer, clients ask again over TCP."""
_RECORD_BYTES = 16
_TRUNCATED = 0x200
_ROOT_SERVERS = struct.pack(">5HB2H", 0x100, 1, 0, 0, 0, 0, 2, 1)
"""A request for the NS records of the root, without its ID."""

Ask = Callable[[bytes, str], bytes]
"""Sends a request to a DNS server. Raises OSError."""


def answer_locally(query: bytes, client: str, names: Names, most_bytes: int = _PACKET_BYTES) -> bytes | tuple[str, ...]:
    """Return the response to a request for the name of a replica. For other names, return the servers to ask."""
    name, end = _question(query)
    kind = struct.unpack_from(">H", query, end)[0]
    addresses, servers = names.find(client, name)
    if addresses is None:
        return servers or _response(query, _SERVER_FAILURE)
    if kind != _A:
        addresses = []
    most = (most_bytes - end - 4) // _RECORD_BYTES
    return _response(query, _TRUNCATED if len(addresses) > most else _NO_ERROR, addresses[:most])


def forward(query: bytes, servers: tuple[str, ...], names: Names, ask: Ask) -> bytes:
    """Return the response of the first server that has one."""
    for server in servers:
        try:
            response = ask(query, server)
        except OSError:
            continue
        # The engine also knows the containers of other stacks, whose networks this connector has joined.
        if any(names.is_inside(address) for address in _addresses_in(response)):
            return _response(query, _NO_SUCH_NAME)
        return response
    return _response(query, _SERVER_FAILURE)


def _question(query: bytes) -> tuple[str, int]:
    """Return the name that a request asks for, in lower case, and the offset at which it ends."""
    labels = []
    at = 12
    while length := query[at]:
        labels.append(query[at + 1 : at + 1 + length].decode("latin-1").lower())
        at += 1 + length
    return ".".join(labels), at + 1


def _response(query: bytes, code: int, addresses: Sequence[str] = ()) -> bytes:
    end = _question(query)[1] + 4
    flags = 0x8180 | code  # a response; recursion was desired and is available
    name = 0xC00C  # a pointer to the name in the question
    records = [struct.pack(">3HIH", name, _A, 1, _KEEP_S, 4) + socket.inet_aton(address) for address in addresses]
    return query[:2] + struct.pack(">5H", flags, 1, len(records), 0, 0) + query[12:end] + b"".join(records)


def _addresses_in(response: bytes) -> Iterator[str]:
    """Yield the IPv4 addresses among the answers of a response."""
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
        upstream.connect((server, DNS_PORT))
        upstream.send(query)
        return upstream.recv(65_536)


def _ask_tcp(query: bytes, server: str) -> bytes:
    with socket.create_connection((server, DNS_PORT), _PATIENCE_S) as upstream:
        upstream.sendall(struct.pack(">H", len(query)) + query)
        return _read_message(upstream)


def _read_message(connection: socket.socket) -> bytes:
    """Read a message over TCP, where it begins with its length. Returns no bytes at the end of the connection."""
    with connection.makefile("rb") as stream:
        begin = stream.read(2)
        return stream.read(struct.unpack(">H", begin)[0]) if len(begin) == 2 else b""


def _is_answer(response: bytes) -> bool:
    """Check that a response is not a server failure, which an engine reports if its machine's servers are silent."""
    return len(response) > 3 and response[3] & 0xF != _SERVER_FAILURE


def probe_server(server: str) -> bool:
    """Ask for the root servers, which every resolver knows, and return whether there is an answer."""
    try:
        return _is_answer(_ask_udp(os.urandom(2) + _ROOT_SERVERS, server))
    except OSError:
        return False


def listen_udp() -> socket.socket:
    """Open the UDP port, so that requests wait from now on instead of being refused."""
    server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    server.bind(("", DNS_PORT))
    return server


class DnsServer:
    """Answers DNS requests. Forwarded requests have threads of their own, so a silent resolver does not delay the names
    of replicas. The workers ignore errors, which come from malformed requests and from clients that no longer wait."""

    def __init__(self, names: Names, resolvers: Resolvers) -> None:
        self._names = names
        self._resolvers = resolvers
        self._forwarders = Workers(MAX_FORWARDS)

    def serve_udp(self, server: socket.socket, is_working: Callable[[], bool]) -> None:
        """Answer forever. The question of `pulse.py` is only answered while the connector `is_working`."""

        def send(client: tuple[str, int], response: bytes) -> None:
            with suppress(OSError):
                server.sendto(response, client)

        workers = Workers(32)
        while True:
            query, client = server.recvfrom(4096)
            if query != pulse.QUESTION:
                workers.run(partial(self._respond, query, client[0], _ask_udp, _PACKET_BYTES, partial(send, client)))
            elif is_working():
                send(client, _response(query, _NO_ERROR))

    def serve_tcp(self) -> None:
        """Answer over TCP, for responses that are too long for a packet. Each connection carries one request, and
        closes when its last reference is dropped."""

        def respond(connection: socket.socket, client: str) -> None:
            def send(response: bytes) -> None:
                with connection:
                    connection.sendall(struct.pack(">H", len(response)) + response)

            connection.settimeout(_PATIENCE_S)
            self._respond(_read_message(connection), client, _ask_tcp, 0xFFFF, send)

        workers = Workers(8)
        with socket.create_server(("", DNS_PORT)) as server:
            while True:
                connection, (client, _) = server.accept()
                workers.run(partial(respond, connection, client))
                del connection

    def _respond(self, query: bytes, client: str, ask: Ask, most_bytes: int, send: Callable[[bytes], None]) -> None:
        found = answer_locally(query, client, self._names, most_bytes)
        until_s = time.monotonic() + _PATIENCE_S

        def ask_servers(servers: tuple[str, ...]) -> None:
            is_awaited = time.monotonic() < until_s  # Later, the client has asked again.
            send(forward(query, servers if is_awaited else (), self._names, partial(self._ask_and_note, ask)))

        if isinstance(found, bytes):
            send(found)
        elif self._forwarders.waiting_jobs < MAX_WAITING_REQUESTS:
            self._forwarders.run(partial(ask_servers, found))
        else:
            send(_response(query, _SERVER_FAILURE))

    def _ask_and_note(self, ask: Ask, query: bytes, server: str) -> bytes:
        response = b""
        try:
            response = ask(query, server)
        finally:
            self._resolvers.note_result(server, has_answered=_is_answer(response))
        return response
