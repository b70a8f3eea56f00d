"""The domains of a service: their short form, their settings, and the port that they route to."""

import re
from collections.abc import Iterator, Mapping
from ipaddress import ip_address, ip_network
from typing import Any

import msgspec

from ..state.specs.credentials import HIDDEN
from ..state.specs.domains import port_of, with_ports
from ..state.specs.service import Domain, ServiceSpec
from .domain_answers import answer_faults, list_headers
from .errors import InvalidCall
from .passwords import MOST_USERS, fault_of, hashed, is_plain

MOST_DOMAINS = 100
MOST_NETWORKS = 500
_LONGEST_PATH = 1_000
_SHORT = re.compile(r"(?P<name>[^/:]*)(?P<path>/[^:]*)?(?::(?P<target>\d{1,5}))?", re.ASCII)
_LABEL = r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?"
_NAME = re.compile(rf"(?=.{{1,253}}$)(\*\.)?({_LABEL}\.)*{_LABEL}", re.ASCII)
_PATH = re.compile(rf"(?=.{{1,{_LONGEST_PATH}}}$)(/[A-Za-z0-9._~-]+)+", re.ASCII)
_URL = re.compile(r"https?://[A-Za-z0-9.:\[\]-]{1,260}(/[!-~]{0,2000})?|/[!-~]{0,2000}")


def spelled_out(domain: object) -> object:
    """Expand a short form such as `shop.example.com/api:8080` to an object: what browsers ask for, and the port in the
    replicas. The name in an object can have this form, too, and its lists can be single texts."""
    if isinstance(domain, str):
        return _parts(domain)
    if not isinstance(domain, Mapping):
        return domain
    said = dict(domain)
    if isinstance(name := said.get("name"), str):
        parts = _parts(name)
        said |= {key: part for key, part in parts.items() if key == "name" or (part and not said.get(key))}
    if isinstance(allow := said.get("allow"), str):
        said["allow"] = [network.strip() for network in allow.split(",")]
    if isinstance(password := said.get("password"), str):
        said["password"] = [password]
    if isinstance(headers := said.get("headers"), Mapping):
        said["headers"] = list_headers(headers)
    # Otherwise, a list that is empty by mistake would let everybody in.
    return said | {key: [""] for key in ("allow", "password") if said.get(key) in ([], ())}


def _parts(text: str) -> dict[str, Any]:
    found = _SHORT.fullmatch(text)
    if found is None:
        return {"name": text}
    path = (found["path"] or "").rstrip("/")
    return {"name": found["name"].lower(), "path": path, "target": int(found["target"] or 0)}


def can_be_served(name: str, path: str) -> bool:
    """Whether a service can have this domain, or this path of it."""
    return bool(_NAME.fullmatch(name) and (not path or _PATH.fullmatch(path)))


def domain_faults(spec: ServiceSpec) -> Iterator[InvalidCall]:
    if len(spec.domains) > MOST_DOMAINS:
        yield InvalidCall("$.domains", f"{len(spec.domains)} domains", f"use at most {MOST_DOMAINS} per service")
    taken: dict[tuple[str, str], int] = {}
    for i, domain in enumerate(spec.domains):
        path = f"$.domains[{i}]"
        if not _NAME.fullmatch(domain.name):
            hint = "write for example shop.example.com, or shop.example.com/api; other scripts in their form xn--…"
            yield InvalidCall(path, f"{domain.name[:100]!r} is not a domain name", hint)
        if domain.path and not _PATH.fullmatch(domain.path):
            hint = "write for example /api, with letters, digits and ._~-"
            yield InvalidCall(f"{path}.path", f"{domain.path[:100]!r} is not a path", hint)
        if taken.setdefault((domain.name, domain.path), i) != i:
            yield InvalidCall(path, f"{domain.name}{domain.path} is listed twice", "list it once")
        yield from _setting_faults(domain, path)
        yield from answer_faults(domain, path)
    # Domains share equal lists of hashes, but a password has another hash for each domain.
    lists = {(domain.password, domain.name if any(map(is_plain, domain.password)) else "") for domain in spec.domains}
    if (users := sum(len(logins) for logins, _ in lists)) > MOST_USERS:
        yield InvalidCall("$.domains", f"{users} users", f"use at most {MOST_USERS} in all domains of a service")
    yield from _ways_around(with_ports(spec))
    yield from _open_twins(with_ports(spec))
    if spec.domains and (spec.is_job or spec.cluster is not None):
        yield InvalidCall("$.domains", "only services that answer requests have domains", "omit them")


def _setting_faults(domain: Domain, path: str) -> Iterator[InvalidCall]:
    if domain.password != (HIDDEN,):
        for fault in filter(None, map(fault_of, domain.password)):
            yield InvalidCall(f"{path}.password", *fault)
    if len({login.partition(":")[0] for login in domain.password}) < len(domain.password):
        yield InvalidCall(f"{path}.password", "a user is listed twice", "list each user once")
    if len(domain.allow) > MOST_NETWORKS:
        yield InvalidCall(f"{path}.allow", f"{len(domain.allow)} addresses", f"use at most {MOST_NETWORKS} networks")
    for network in [allowed for allowed in domain.allow if not network_of(allowed)]:
        hint = "write for example 192.0.2.7 or 10.0.0.0/8, or omit allow to allow everyone"
        yield InvalidCall(f"{path}.allow", f"{network[:100]!r} is not an IP address or network", hint)
    if domain.redirect and not is_redirect(domain.redirect):
        hint = "write for example shop.example.com, https://example.com/shop or /login, and spaces as %20"
        yield InvalidCall(f"{path}.redirect", f"{domain.redirect[:100]!r} is not a domain name or URL", hint)
    if domain.redirect.removeprefix("https://").lower() == domain.name and not domain.strip_prefix:
        yield InvalidCall(f"{path}.redirect", f"{domain.name} would redirect to itself", "name another domain")
    if domain.temporary and not domain.redirect:
        yield InvalidCall(f"{path}.temporary", "only a redirect can be temporary", "add redirect, or omit it")
    if domain.strip_prefix and not domain.path:
        hint = f"write for example {domain.name}/api"
        yield InvalidCall(f"{path}.strip_prefix", "there is no path to strip", hint)


def network_of(text: str) -> str:
    """Return an address or a network in its usual notation, or an empty string if the text is neither."""
    try:
        network = ip_network(text, strict=False)
    except ValueError:
        return ""
    return "" if "%" in text else str(network.network_address if network.num_addresses == 1 else network)


def is_redirect(target: str) -> bool:
    """Whether `target` is a valid destination for a redirect: a URL, a path or a domain name."""
    return bool(_URL.fullmatch(target) or ("*" not in target and _NAME.fullmatch(target.lower())))


def _ways_around(spec: ServiceSpec) -> Iterator[InvalidCall]:
    """Yield an error for each way in which other machines could reach the port behind a guard directly."""
    for domain in [candidate for candidate in spec.domains if candidate.is_guarded and not candidate.redirect]:
        around = f"a way around the guard of {domain.name}{domain.path}"
        behind = port_of(spec, domain)
        assert behind is not None
        if spec.network_mode == "host":
            yield InvalidCall("$.network_mode", f"the network of the host would be {around}", "omit it")
        for i, port in enumerate(spec.ports):
            is_behind = (port.protocol, port.target or port.published) == ("tcp", behind.target or behind.published)
            if is_behind and not (port.host_ip and ip_address(port.host_ip).is_loopback):
                hint = "do not publish it, because the domain needs no published port, or publish it on 127.0.0.1"
                yield InvalidCall(f"$.ports[{i}]", f"port {port.published or port.target} would be {around}", hint)


def _open_twins(spec: ServiceSpec) -> Iterator[InvalidCall]:
    """Yield an error for each unguarded route of a domain that serves the same pages as a guarded one because a prefix
    is stripped. Routes that reach only some of the guarded pages are protected by the web server instead
    (`ingress/domains/inherited_guards.py`)."""
    roots = {
        i: (route.name, port.target or port.published)
        for i, route in enumerate(spec.domains)
        if (route.strip_prefix or not route.path) and not route.redirect and (port := port_of(spec, route))
    }
    guards = {root: spec.domains[i] for i, root in roots.items() if spec.domains[i].is_guarded}
    for i, root in roots.items():
        route = spec.domains[i]
        guard = guards.get(root)
        if guard is not None and not route.is_guarded and route.match != "exact":
            what = f"{route.name}{route.path} would be a way around the guard of {guard.name}{guard.path}"
            yield InvalidCall(f"$.domains[{i}]", what, "guard both, or omit strip_prefix")


def with_guards(spec: ServiceSpec) -> ServiceSpec:
    """Return the spec with hashes in place of passwords, and addresses in their usual notation."""
    domains = [
        msgspec.structs.replace(
            domain,
            password=tuple([hashed(login, domain.name) for login in domain.password]),
            allow=tuple(map(network_of, domain.allow)),
        )
        for domain in spec.domains
    ]
    return msgspec.structs.replace(spec, domains=tuple(domains))
