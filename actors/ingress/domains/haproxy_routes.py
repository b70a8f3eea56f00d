"""The map in which HAProxy looks up each request as `DOMAIN/PATH/?`. The longest key with which that begins wins.

shop.test/api/   127.0.0.1|8080|ports          a plain route: address, port and backend
admin.test/      |0|site-1f…|127.0.0.1|8081    one with a backend of its own. Configurations stored by earlier
                                               releases read port 0, so they do not serve it without its guard
~admin.test/     |0||admin.test/               a strict route by its usual spelling

The sixth field, if there is one, is the owner of the route.
"""

from collections.abc import Iterable, Iterator
from hashlib import sha256

import msgspec

from .web_server import Route

ROUTES = "routes"
PLAIN = "ports"
"""The backend of routes without settings."""
PLAIN_RELAYED = "ports-relayed"
"""The backend of routes without settings that pass through the relay."""
_DESCRIBED = "# route "


def is_relayed(route: Route) -> bool:
    """Check whether a route needs the relay, see `haproxy_forwarding.py`."""
    return not is_known_to_proxy(route) or (route.settings is not None and route.settings.compress)


def is_known_to_proxy(route: Route) -> bool:
    """Check whether the proxy can answer in place of a route's replica. It only understands HTTP, only recognizes
    HAProxy over IPv4, and does not handle ACME proofs, whose names begin with `_`."""
    is_http = route.settings is None or route.settings.protocol == "http"
    return is_http and ":" not in route.host and not route.domain.startswith("_")


def may_serve_grpc(route: Route) -> bool:
    """Check whether the replicas of a route can speak HTTP/2."""
    return route.settings is not None and route.settings.protocol != "http" and not route.settings.redirect


def list_grpc_domains(routes: Iterable[Route]) -> frozenset[str]:
    """List the domains that have a route with `protocol: grpc`."""
    return frozenset(route.domain for route in routes if route.settings and route.settings.protocol == "grpc")


def is_plain(route: Route) -> bool:
    return route.settings is None and not route.is_strict


def backend_of(route: Route) -> str:
    """Return the name of a route's backend. It depends on the settings, so a process with other settings cannot serve
    the route."""
    if is_plain(route):
        return PLAIN_RELAYED if is_relayed(route) else PLAIN
    return f"site-{sha256(description_of(route).encode()).hexdigest()[:24]}"


def description_of(route: Route) -> str:
    """Return a comment for the configuration, from which `routes_in` reads what the map lacks."""
    fields = msgspec.to_builtins(msgspec.structs.replace(route, host="", port=0))
    del fields["owner"]
    return _DESCRIBED + msgspec.json.encode(fields).decode()


def usual_spelling(route: Route) -> str:
    """Return the key of a route in the normalized spelling that `haproxy_backends.py` gives to requests."""
    parts = [part.rstrip(".") for part in route.path.lower().split("/")]
    return f"{route.domain}{'/'.join(parts)}{_ends(route)[0]}"


def _ends(route: Route) -> tuple[str, ...]:
    match = "below" if route.settings is None else route.settings.match
    if match == "exact":
        return "/?", "//?"
    if match == "prefix" and route.path:
        return ("",)
    return ("/",)


def map_of(routes: Iterable[Route]) -> str:
    return "".join(sorted({line for route in routes for line in _lines(route)}))


def _lines(route: Route) -> Iterator[str]:
    address = f"{route.host}|{route.port}"
    backend = backend_of(route)
    value = f"{address}|{backend}" if is_plain(route) else f"|0|{backend}|{address}"
    if route.owner:
        value += f"|||{route.owner}" if is_plain(route) else f"|{route.owner}"
    yield from (f"{route.domain}{route.path}{end} {value}\n" for end in _ends(route))
    if route.is_strict:
        yield f"~{usual_spelling(route)} |0||{usual_spelling(route)}\n"


def routes_in(text: str, config: str) -> tuple[Route, ...]:
    """Read the routes back from the text of `map_of`, as far as this configuration serves them."""
    # A page may contain characters that `splitlines` takes for line breaks.
    comments = [line.removeprefix(_DESCRIBED) for line in config.split("\n") if line.startswith(_DESCRIBED)]
    described = {backend_of(route): route for route in [msgspec.json.decode(line, type=Route) for line in comments]}
    found = []
    for line in text.splitlines():
        site, _, value = line.partition(" ")
        host, port, *more = value.split("|")
        owner = "".join(more[3:])
        if host:
            domain, _, path = site.rstrip("/").partition("/")
            found.append(Route(domain=domain, path=f"/{path}" if path else "", host=host, port=int(port), owner=owner))
        elif route := described.pop(more[0], None):
            found.append(msgspec.structs.replace(route, host=more[1], port=int(more[2]), owner=owner))
    return tuple(found)
