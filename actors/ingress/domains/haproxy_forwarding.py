"""How HAProxy passes a request on, so that it is executed once.

If a server hangs up without an answer, HAProxy only sends status 502 for the first request of a connection with
HTTP/1. Otherwise it closes the connection, or refuses the stream, and clients take either as a permission to repeat
the request. So HAProxy must never meet a replica's hang-up while it faces a visitor:

- The proxy answers with 502 in the replica's place, after it has repeated a GET once. It recognizes HAProxy by its
  source address (`programs/proxy/domain_clients.py`).
- Where the proxy cannot do so, requests pass the relay: a second frontend of the same HAProxy, to which each of them
  is the first of a connection with HTTP/1. Routes with compression pass it, too (`haproxy_answers.py`).

A replica may close an idle connection just when a request is sent. That looks like a hang-up, so requests that cannot
be repeated get a fresh connection, from the twin of their backend.

gRPC calls avoid the relay, because HTTP/1 cannot express a call that ends with its headers. Each gets a fresh
connection, whose hang-up HAProxy 3.0 answers with 502. Version 2.6 refuses the stream, so some clients repeat the call.
"""

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from ...programs.proxy.agreed import DOMAIN_SOURCE, GROUPS, NO_REPLICA, REPLICA_HEADER, SOURCES
from .haproxy_answers import mark_uncompressed

FRESH = "-fresh"
"""The suffix of a twin backend's name."""
GRPC = "-grpc"
"""The suffix of the backend for gRPC calls."""
IS_SAFE = "{ method GET HEAD }"
IS_GRPC = "{ req.fhdr(content-type) -m reg '^application/grpc($|[+;])' }"
"""This excludes gRPC-Web, which works with HTTP/1."""
RELAY_FOLDER, RELAY_DESCRIPTOR = "relay", 9
_RELAY = f"unix@/proc/self/fd/{RELAY_DESCRIPTOR}/socket"
"""The address of the relay's socket. After dropping its privileges, HAProxy can only reach the folder through an
inherited descriptor. An abstract socket would stay closed after a failed attempt to replace the process, and keep its
ports closed, too."""
_NO_REUSE = " pool-max-conn 0"
_TARGET = "x-raftyard-target"
"""The header that tells the relay the backend, the address, the port, and whether the route has compression."""
_PROTOCOLS = {"http": "", "https": " ssl verify none sni var(txn.host) alpn h2,http/1.1", "grpc": " proto h2"}


class Way(NamedTuple):
    """The settings of a domain that decide how its replicas are reached."""

    protocol: str = "http"
    is_sticky: bool = False
    is_known_to_proxy: bool = False

    @property
    def relay_backend(self) -> str:
        return f"relay-{'proxy' if self.is_known_to_proxy else self.protocol}{'-sticky' if self.is_sticky else ''}"


def take_replica_name() -> Iterator[str]:
    """Yield the rules that move the name of the replica from an answer into a variable."""
    yield f"  http-response set-var(txn.replica) res.fhdr({REPLICA_HEADER},1)"
    yield f"  http-response del-header {REPLICA_HEADER}"


def to_proxy(way: Way, *, is_fresh: bool) -> Iterator[str]:
    """Yield the last lines of a backend that forwards directly to the proxy."""
    yield "  retries 3"
    if not is_fresh:
        # The proxy only hangs up on requests that no replica has received.
        yield "  retry-on conn-failure empty-response"
    yield from _servers(way, _NO_REUSE if is_fresh else "", source=f" source {DOMAIN_SOURCE}")


def to_relay(way: Way, *, compresses: bool) -> Iterator[str]:
    """Yield the last lines of a backend that forwards through the relay."""
    yield f"  http-request set-header {_TARGET} {way.relay_backend}|%[dst]|%[dst_port]|{int(compresses)}"
    yield "  retries 3"
    yield f"  server relay {_RELAY}{_NO_REUSE}"


def to_grpc_server(way: Way) -> Iterator[str]:
    """Yield the last lines of a backend for gRPC calls."""
    yield "  retries 3"
    yield from _servers(way, f"{_NO_REUSE} max-reuse 0")  # Otherwise, simultaneous calls would share a connection.


def relay_sections(ways: Iterable[Way]) -> Iterator[str]:
    """Yield the sections of the relay, with the backends for these ways and for plain routes."""
    yield "frontend relay"
    yield f"  bind {_RELAY} mode 666"
    yield f"  http-request set-var(txn.to) req.fhdr({_TARGET})"
    yield f"  http-request del-header {_TARGET}"
    yield "  http-request set-var(txn.host) req.fhdr(host),field(1,:),lower"
    yield "  http-request set-dst var(txn.to),field(2,|)"
    yield "  http-request set-dst-port var(txn.to),field(3,|)"
    yield from mark_uncompressed("{ var(txn.to),field(4,|) -m str 1 }")
    unavailable = r'content-type text/plain string "The service is not available. Try again in a moment.\n"'
    yield f"  http-error status 503 {unavailable} hdr cache-control no-store hdr {REPLICA_HEADER} {NO_REPLICA}"
    yield f"  use_backend %[var(txn.to),field(1,|)]{FRESH} unless {IS_SAFE}"
    yield "  use_backend %[var(txn.to),field(1,|)]"
    # A process that was replaced sends its last requests to this relay, even for a route that has lost its compression.
    for way in sorted({Way(), Way(is_known_to_proxy=True), *ways}):
        yield f"backend {way.relay_backend}"
        yield from _relay_safe_requests(way)
        yield f"backend {way.relay_backend}{FRESH}"
        if way.is_known_to_proxy:
            yield from to_proxy(way, is_fresh=True)
        else:
            yield "  retries 3"
            yield from _servers(way, _NO_REUSE)


def _relay_safe_requests(way: Way) -> Iterator[str]:
    if way.is_known_to_proxy:
        yield "  http-reuse always"  # By default, the first request of a client gets a new connection.
        yield from to_proxy(way, is_fresh=False)
        return
    if way.protocol == "http":  # The proxy repeats these itself.
        yield "  retries 3"
        yield from _servers(way, _NO_REUSE)
        return
    yield "  retries 1"
    yield "  retry-on conn-failure empty-response"
    if way.is_sticky:  # The proxy cannot move these connections when their group gets another replica.
        yield from _servers(way, _NO_REUSE)
        return
    yield "  http-reuse always"
    # Otherwise, one connection with HTTP/2 would take all requests to the same replica.
    yield from _servers(way, " max-reuse 100")


def _servers(way: Way, options: str, source: str = "") -> Iterator[str]:
    options += _PROTOCOLS[way.protocol]
    if not way.is_sticky:
        yield f"  server port 0.0.0.0{source}{options}"
        return
    yield "  balance roundrobin"
    yield "  cookie raftyard-sticky insert indirect nocache httponly secure"
    for group in range(1, GROUPS + 1):
        yield f"  server group{group} 0.0.0.0 source {SOURCES}{group} cookie {group}{options}"
