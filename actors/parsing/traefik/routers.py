"""Reads the Traefik routers in the labels of a stack.

As in Traefik, a router can use middlewares and Traefik services that are defined in the labels of the stack's other
services.
"""

import re
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from .middlewares import (
    Middleware,
    Options,
    Settings,
    Unsupported,
    ignored_in,
    is_true,
    items,
    local_name,
    middlewares_in,
    settings_of,
)
from .rules import Place, names_in, places_of

Labels = Mapping[str, Mapping[str, str]]
"""The labels of each service of a stack."""
_PREFIX = "traefik.http."
_ROUTER_KEYS = ("rule", "rulesyntax", "service", "middlewares", "entrypoints", "priority", "tls", "tls.certresolver")
_HARMLESS_BELOW = ("tls.domains", "observability.")
_PUBLIC = re.compile(r"(web|https?)?[-_]?(secured?|ssl|tls|insecure|public|external|80|443)?")
"""The usual names of entry points. Others, such as `vpn`, may only be open to some visitors."""
_ENCRYPTED = re.compile("https|(?<!in)secure|ssl|tls|443")
_PORT, _SCHEME, _STICKY = "loadbalancer.server.port", "loadbalancer.server.scheme", "loadbalancer.sticky"
_PROTOCOLS = {"http": "http", "https": "https", "h2c": "grpc"}
_AS_ALWAYS = ("loadbalancer.passhostheader", f"{_STICKY}.cookie.secure", f"{_STICKY}.cookie.httponly")
"""Options that are always on in Raftyard, so setting them to true changes nothing."""


class Router(NamedTuple):
    """What Traefik would do with the requests that match a rule."""

    label: str
    """The common prefix of the router's labels."""
    owner: str
    """The service that has these labels."""
    service: str
    """The service that answers."""
    places: tuple[Place, ...]
    """The domains and paths that the router's rule matches. Empty if the rule is not understood."""
    names: tuple[str, ...]
    """The domains to which its rule is limited. Empty if it has no such limit."""
    priority: int
    guard: str
    """What may keep visitors out, in words. Empty if nothing does."""
    is_for_http: bool
    """Whether it only sends visitors from HTTP to HTTPS."""
    domains: Mapping[Place, Settings] = {}
    refusal: tuple[str, str] | None = None
    """(label, why) if it gets no domain."""
    ignored: tuple[tuple[str, str], ...] = ()
    """(label, why) of what is harmless and has no effect."""


class _Defined(NamedTuple):
    """What the labels of a stack define, by name."""

    middlewares: dict[str, Options]
    services: dict[str, dict[str, Options]]
    """The Traefik services, grouped by the service of the stack whose labels define them."""
    owners: dict[str, str]
    """For each Traefik service, the service of the stack that has its labels."""


def routers_by_service(labels: Labels) -> dict[str, list[Router]]:
    """Return all routers with a rule, by the service that answers."""
    enabled = {owner: own for owner, given in labels.items() if _is_enabled(own := _in_lower_case(given))}
    services = {owner: _of_kind("services", own) for owner, own in enabled.items()}
    defined = _Defined({}, services, {name: owner for owner, own in services.items() for name in own})
    for own in enabled.values():
        for name, options in _of_kind("middlewares", own).items():
            if defined.middlewares.setdefault(name, options) != options:
                defined.middlewares[name] = {}
    found: dict[str, list[Router]] = {}
    for owner, own in enabled.items():
        for name, options in _of_kind("routers", own).items():
            if "rule" in options:
                router = _router(owner, name, options, defined)
                found.setdefault(router.service, []).append(router)
    return found


def _in_lower_case(labels: Mapping[str, str]) -> dict[str, str]:
    return {label.lower(): value.strip() for label, value in labels.items()}


def _is_enabled(labels: Mapping[str, str]) -> bool:
    return labels.get("traefik.enable", "true").lower() not in ("false", "0", "f")


def _of_kind(kind: str, labels: Mapping[str, str]) -> dict[str, Options]:
    found: dict[str, dict[str, str]] = {}
    for label, value in labels.items():
        if label.startswith(start := f"{_PREFIX}{kind}."):
            name, _, key = label.removeprefix(start).partition(".")
            found.setdefault(name, {})[key] = value
    return dict(found)


def _router(owner: str, name: str, options: Options, defined: _Defined) -> Router:
    label = f"{_PREFIX}routers.{name}"
    rule = options["rule"]
    priority = options.get("priority", "")
    middlewares = list(middlewares_in(options.get("middlewares", ""), defined.middlewares))
    unknown = list(_unknown(options))
    guards = [what for _, what in unknown] + [
        middleware.described for middleware in middlewares if middleware.may_guard
    ]
    wanted = local_name(options.get("service", name))
    is_own = "service" not in options or wanted in defined.services[owner]
    router = Router(
        label=label,
        owner=owner,
        service=owner if is_own else defined.owners.get(wanted, owner),
        places=places_of(rule) or (),
        names=names_in(rule),
        priority=(int(priority) if re.fullmatch(r"-?[0-9]{1,19}", priority) else 0) or len(rule),
        guard=next(iter(guards), ""),
        is_for_http=_is_for_http(options, middlewares),
    )
    if not router.places:
        return router._replace(refusal=(f"{label}.rule", "only Host, Path and PathPrefix with usual names are read"))
    if unknown:
        return router._replace(refusal=(f"{label}.{unknown[0][0]}", f"{unknown[0][1]} is not supported"))
    try:
        router = _with_middlewares(router, middlewares)
    except Unsupported as error:
        return router._replace(refusal=(f"{label}.middlewares", str(error)))
    try:
        return _with_service(router, wanted, defined.services[router.service])
    except Unsupported as error:
        return router._replace(domains={}, ignored=(), refusal=(f"{label}.service", str(error)))


def _unknown(options: Options) -> Iterator[tuple[str, str]]:
    """Yield the key and a description of each label of a router that is not known to be harmless."""
    entry_points = items(options.get("entrypoints", "").lower())
    if entry_points and not any(_PUBLIC.fullmatch(entry_point) for entry_point in entry_points):
        yield "entrypoints", f"the private entry point {entry_points[0][:100]}"
    for key, value in options.items():
        is_harmless = key.startswith(_HARMLESS_BELOW) or (key, value) == ("tls.options", "default")
        if key not in _ROUTER_KEYS and not is_harmless:
            yield key[:100], f"the option {key[:100]}"


def _is_for_http(options: Options, middlewares: list[Middleware]) -> bool:
    entry_points = items(options.get("entrypoints", "").lower())
    is_plain = not any(key.startswith("tls") for key in options) and not any(map(_ENCRYPTED.search, entry_points))
    return bool(entry_points) and is_plain and any(middleware.kind == "redirectscheme" for middleware in middlewares)


def _with_middlewares(router: Router, middlewares: list[Middleware]) -> Router:
    domains = {place: _domain(place, settings_of(middlewares, place)) for place in router.places}
    ignored = [(f"{router.label}.middlewares", why) for why in ignored_in(middlewares)]
    return router._replace(domains=domains, ignored=tuple(ignored))


def _domain(place: Place, settings: Settings) -> Settings:
    domain = {"name": place.name, "path": place.path.rstrip("/")} | settings
    if place.is_exact:
        return domain | {"match": "exact"}
    # In Traefik, the guard of /admin also protects /admin.php.
    is_prefix = ("password" in settings or "allow" in settings) and place.path[-1:] not in ("", "/")
    return domain | {"match": "prefix"} if is_prefix else domain


def _with_service(router: Router, wanted: str, services: Mapping[str, Options]) -> Router:
    """Add to a router what the labels of its Traefik service say about the replicas."""
    if all("redirect" in domain for domain in router.domains.values()):
        return router
    if "@" in wanted:
        raise Unsupported(f"the service {wanted[:100]} is not defined by the labels of this stack")
    name = wanted if wanted in services else next(iter(services), "")
    options = services.get(name, {})
    port = options.get(_PORT, "")
    protocol = _PROTOCOLS.get(options.get(_SCHEME, "http").lower())
    if protocol is None or "loadbalancer.server.url" in options:
        raise Unsupported(f"the scheme or URL of the service {name[:100]} is not supported")
    switches = (_STICKY, f"{_STICKY}.cookie")
    settings = {
        "target": int(port) if re.fullmatch("[0-9]{1,5}", port) else 0,
        "protocol": protocol,
        "sticky": any(key.startswith(_STICKY) for key in options)
        and all(is_true(options.get(key, "true")) for key in switches),
    }
    ignored = [
        (f"{_PREFIX}services.{name}.{key[:100]}", "domains have no such setting")
        for key, value in options.items()
        if key not in (_PORT, _SCHEME, *switches) and not (key in _AS_ALWAYS and is_true(value))
    ]
    domains = {place: domain | settings for place, domain in router.domains.items()}
    return router._replace(domains=domains, ignored=(*router.ignored, *ignored))
