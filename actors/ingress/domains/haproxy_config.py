"""The configuration of HAProxy, which only changes with the settings of the server and of domains. Addresses, plain
routes and certificates change while HAProxy runs, and are in files of their own for its next start."""

from collections.abc import Iterator, Sequence
from hashlib import sha256

import msgspec

from ..requests.haproxy_log import log_rules
from .haproxy_answers import TO_HTTPS, count_header_bytes
from .haproxy_backends import AS_WILDCARD, answer, backends_of, scripts_of
from .haproxy_forwarding import FRESH, GRPC, IS_GRPC, IS_SAFE
from .haproxy_readiness import ASKS_READY, BACKEND, READINESS
from .haproxy_routes import ROUTES, backend_of, may_serve_grpc
from .web_server import Route

CERTIFICATES = "certificates"
PREFERS_HTTP2 = "alpn h2,http/1.1"
PROOF, PROOF_ELSEWHERE = "_acme", "_issuer"
"""Placeholders for the domain in the routes of ACME proofs. The first routes to this host, and the second to the host
that obtains certificates. Because there are two names, hosts that disagree about who obtains certificates cannot
forward in circles."""
MOST_PROXIES = 4
"""How many trusted proxies in a row a request can pass."""
MAX_OLD_HOURS = 24
"""How long a process that was replaced may finish its connections."""
_BUFFER_BYTES, _RESERVED_BYTES = 34_816, 1_024
_BACKEND = "var(txn.to),field(3,|)"
_HOST = "req.fhdr(host),field(1,:),lower"


class WebAddresses(msgspec.Struct, frozen=True, kw_only=True):
    """Where domains answer: IP addresses, and the ports for HTTP and HTTPS."""

    hosts: tuple[str, ...] = ("127.0.0.1",)
    http_port: int = 80
    https_port: int = 443
    trusted_proxies: tuple[str, ...] = ()
    """The networks of load balancers, whose X-Forwarded-* headers are believed."""
    has_request_log: bool = True


def config_of(addresses: WebAddresses, routes: Sequence[Route], *, is_root: bool) -> str:
    """Return the text of the configuration file. The control socket has another name in each version of it, so that a
    new process can take over from an old one."""
    if addresses.trusted_proxies:
        rules = [*_find_visitor(addresses), *_look_up(routes), *_behind_proxies(addresses, routes)]
    else:
        rules = [*_look_up(routes), *_directly(addresses, routes)]
    if addresses.has_request_log:
        rules = log_rules("txn.visitor" if addresses.trusted_proxies else "sess.client") + rules
    rules += _choose_backend(routes)
    visitor = "var(txn.visitor)" if addresses.trusted_proxies else "src"
    header_bytes = count_header_bytes(routes)
    text = _CONFIG.format(
        # After it has opened its ports, HAProxy needs no privileges.
        user="  uid 65534\n  gid 65534\n" if is_root else "",
        old_hours=MAX_OLD_HOURS,
        buffer_bytes=_BUFFER_BYTES + header_bytes,
        reserved_bytes=_RESERVED_BYTES + header_bytes,
        scripts=scripts_of(routes),
        http="\n".join(_bind(host, addresses.http_port) for host in addresses.hosts),
        https="\n".join(_bind_https(addresses)),
        rules="\n".join(f"  {rule}" for rule in rules),
        backends=BACKEND + backends_of(routes, visitor),
    )
    return text.replace("CONTROL", f"control-{sha256(text.encode()).hexdigest()[:12]}", 1)


def _bind_https(addresses: WebAddresses) -> Iterator[str]:
    """Yield the lines that listen for HTTPS. If a replica breaks off an answer of unknown length, HAProxy 2.6 ends its
    HTTP/2 stream as if it were complete. So before version 3.0, only clients that lack HTTP/1.1 get HTTP/2."""
    binds = [f"{_bind(host, addresses.https_port)} {_TLS}" for host in addresses.hosts]
    yield ".if version_atleast(3.0)"
    yield from (f"{bind} {PREFERS_HTTP2}" for bind in binds)
    yield ".else"
    yield from (f"{bind} alpn http/1.1,h2" for bind in binds)
    yield ".endif"


def _bind(host: str, port: int) -> str:
    """Return the line that listens on an address. On Linux, `::` includes all IPv4 addresses by default, and would
    collide with 0.0.0.0. The sockets of all other IPv6 addresses are `v6only` anyway, and a new process only takes them
    over if its configuration says so."""
    return f"  bind [{host}]:{port} v6only" if ":" in host else f"  bind {host}:{port}"


def control_of(config: str) -> str:
    """Return the name of the control socket in a configuration, or an empty string if there is none."""
    return config.partition(" unix@")[2].partition(" ")[0]


def _look_up(routes: Sequence[Route]) -> Iterator[str]:
    """Set txn.to to the value of the route in the map."""
    in_map = f"concat(,txn.path,/?),map_beg({ROUTES})"
    yield "http-request set-var(txn.path) path"
    yield f"http-request set-var(txn.to) {_HOST},{in_map}"
    yield "acl is_found var(txn.to) -m found"
    if any(route.domain.startswith("*") for route in routes):
        yield f"http-request set-var(txn.to) {_HOST},{AS_WILDCARD},{in_map} unless is_found"
    if any(route.domain in (PROOF, PROOF_ELSEWHERE) for route in routes):
        yield "acl is_proof var(txn.proof) -m found"
        yield "acl asks_proof path_beg /.well-known/acme-challenge/"
        yield "acl is_forwarded req.hdr(X-Raftyard-Forwarded) -m found"
        yield f"http-request set-var(txn.proof) str({PROOF}/),map_beg({ROUTES}) if asks_proof"
        yield f"http-request set-var(txn.proof) str({PROOF_ELSEWHERE}/),map_beg({ROUTES}) if asks_proof !is_forwarded"
        yield "http-request set-var(txn.to) var(txn.proof) if is_proof"
        yield "http-request set-header X-Raftyard-Forwarded 1 if is_proof"
    yield f"http-request set-var(txn.to) str(|0|{READINESS}) if {{ {ASKS_READY} }}"
    yield "acl needs_no_tls var(txn.proof) -m found"
    yield f"acl needs_no_tls {ASKS_READY}"
    yield f"{answer(404, 'No service answers here.')} unless is_found"


def _choose_backend(routes: Sequence[Route]) -> Iterator[str]:
    """Yield the rules that choose among the backends of a request's route."""
    if with_grpc := [backend_of(route) for route in routes if may_serve_grpc(route)]:
        yield from (f"acl may_serve_grpc {_BACKEND} -m str {backend}" for backend in with_grpc)
        yield f"use_backend %[{_BACKEND}]{GRPC} if METH_POST {IS_GRPC} may_serve_grpc"
    yield f"use_backend %[{_BACKEND}]{FRESH} unless {IS_SAFE} or {{ {ASKS_READY} }}"
    yield f"use_backend %[{_BACKEND}]"


def _directly(addresses: WebAddresses, routes: Sequence[Route]) -> Iterator[str]:
    """Yield the rules for visitors who connect directly. They replace the headers that a visitor could have forged."""
    yield from _to_https(addresses.https_port, "!{ ssl_fc } !needs_no_tls", routes)
    yield _DROP_FORWARDED
    yield from _DROP_OTHERS
    yield "http-request add-header X-Forwarded-For %[var(sess.client)]"
    yield "http-request set-header X-Real-IP %[var(sess.client)]"
    yield "http-request add-header X-Forwarded-Proto https"
    yield "http-request add-header X-Forwarded-Host %[req.fhdr(host)]"


def _find_visitor(addresses: WebAddresses) -> Iterator[str]:
    """Yield the rules that find the visitor's address. Each proxy appends its client to X-Forwarded-For, so the visitor
    is the last address that is not trusted. All addresses before it may be forged."""
    for network in addresses.trusted_proxies:
        yield f"acl is_trusted src {network}"
        yield f"acl is_proxy var(txn.visitor) -m ip {network}"
    yield "http-request set-var(txn.visitor) var(sess.client)"
    without_port = r'regsub("^([0-9.]+):[0-9]+$|^[[](.*)[]].*","\1\2")'
    for hop in range(1, MOST_PROXIES + 1):
        yield f"http-request set-var(txn.visitor) 'req.hdr(X-Forwarded-For,-{hop}),{without_port}' if is_proxy"


def _behind_proxies(addresses: WebAddresses, routes: Sequence[Route]) -> Iterator[str]:
    """Yield the rules for a web server behind trusted proxies, whose headers are believed."""
    yield f"{_DROP_FORWARDED} unless is_trusted"
    yield from _DROP_OTHERS
    yield "acl has_scheme req.hdr(X-Forwarded-Proto) -m found"
    yield from _to_https(443, "has_scheme !{ req.hdr(X-Forwarded-Proto,1) -m str -i https wss } !needs_no_tls", routes)
    yield from _to_https(addresses.https_port, "!{ ssl_fc } !has_scheme !needs_no_tls", routes)
    yield "http-request set-header X-Forwarded-For %[var(txn.visitor)]"
    yield "http-request set-header X-Real-IP %[var(txn.visitor)]"
    yield "http-request set-header X-Forwarded-Proto https"
    yield "http-request add-header X-Forwarded-Host %[req.fhdr(host)] unless { req.hdr(X-Forwarded-Host) -m found }"


def _to_https(port: int, condition: str, routes: Sequence[Route]) -> Iterator[str]:
    """Yield the rules that redirect to HTTPS. A route with headers does that in its backend, which adds them."""
    location = f"https://%[{_HOST}]{'' if port == 443 else f':{port}'}%[pathq]"
    with_headers = [backend_of(route) for route in routes if route.settings is not None and route.settings.headers]
    if not with_headers:
        yield f"http-request redirect location {location} code 308 if {condition}"
        return
    yield from (f"acl has_headers {_BACKEND} -m str {backend}" for backend in with_headers)
    yield f"http-request redirect location {location} code 308 if {condition} !has_headers"
    yield f"http-request set-var-fmt({TO_HTTPS}) {location} if {condition}"


# Programs that follow CGI treat underscores like hyphens. These rules are faster than one regular expression.
_DROP_FORWARDED = "http-request del-header x-forwarded -m beg"
_DROP_OTHERS = [f"http-request del-header {name}" for name in ("x_forwarded -m beg", "x_real_ip", "forwarded")]
# HAProxy reads the certificates of domains from the list. Without one, a connection ends before it is encrypted.
_TLS = f"ssl crt-list {CERTIFICATES} strict-sni"
# A buffer holds 32 KiB of headers and what is added. Larger ones cost time, because each is copied for retries. The
# window is how much a visitor can upload with HTTP/2 in one round trip. Without a default backend, a route whose
# backend this process lacks is not served. HAProxy's own HTTP client is not used, and would load all authorities.
# Without abortonclose, a visitor with HTTP/1.1 who has left is only noticed when the replica sends something, and
# without keepalives, neither is one who has vanished. server-fin is for replicas that ignore the end of a WebSocket.
_CONFIG = """\
global
  stats socket unix@CONTROL mode 600 level admin expose-fd listeners
  noreuseport
  hard-stop-after {old_hours}h
  fd-hard-limit 40000
  httpclient.ssl.verify none
  tune.bufsize {buffer_bytes}
  tune.maxrewrite {reserved_bytes}
  tune.http.maxhdr 200
  tune.h2.initial-window-size 4194304
{user}{scripts}defaults
  mode http
  timeout connect 3s
  timeout client 1h
  timeout server 1h
  timeout http-request 30s
  timeout http-keep-alive 2m
  timeout tunnel 2h
  timeout server-fin 30s
  option abortonclose
  option clitcpka
  clitcpka-idle 60s
  clitcpka-intvl 15s
  clitcpka-cnt 6
frontend web
{http}
{https}
  option idle-close-on-response
  tcp-request session set-var-fmt(sess.client) %[src]
{rules}
{backends}"""
