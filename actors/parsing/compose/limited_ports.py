"""Applies the limits that networks set for ports (`state/specs/network_limits.py`), so that the proxy obeys them."""

import msgspec

from ...state.specs.domains import DEFAULT_PORT, list_own_ports
from ...state.specs.kept_settings import keep_settings
from ...state.specs.network_limits import find_binding, is_isolated
from ...state.specs.service import HostPort, ServiceSpec
from .notes import Draft, Notes


def has_limited_ports(spec: ServiceSpec, stack: str, *, closes: bool = True) -> bool:
    """Check whether a spec has ports that its networks would bind to an address or, with `closes`, close."""
    if is_isolated(spec):
        return closes and bool(list_own_ports(spec))
    return any(not port.host_ip for port in spec.ports) and bool(find_binding(spec, stack))


def predates_limits(spec: ServiceSpec, stored: ServiceSpec | None, stack: str) -> bool:
    """Check whether a service was already deployed in the same networks before their limits were applied. Such a
    service keeps its ports."""
    if stored is None or not has_limited_ports(stored, stack):
        return False
    if (is_isolated(spec), find_binding(spec, stack)) != (is_isolated(stored), find_binding(stored, stack)):
        return False
    # Docker has applied the limits to its own ports, so they must not open when they move to the proxy.
    dockers = {(port.published, port.protocol) for port in stored.ports if port.mode == "host"}
    proxied = [port for port in list_own_ports(keep_settings(spec, stored)) if port.mode == "ingress"]
    if proxied and all(port.mode == "host" for port in list_own_ports(stored)):
        return False
    return not any((port.published, port.protocol) in dockers for port in proxied)


def limit_ports(draft: Draft, spec: ServiceSpec, notes: Notes) -> ServiceSpec:
    """Bind or close the ports in a draft, as the networks of its `spec` require, and return the new spec."""
    if is_isolated(spec):
        _close_ports(draft, spec)
        notes.ignore(f"{draft.path}.ports", "as under Compose, they are closed, because all its networks are internal")
    else:
        binding = find_binding(spec, draft.stack)
        draft.fields["ports"] = [{**port, "host_ip": port.get("host_ip") or binding} for port in draft.get("ports")]
    return draft.spec()


def _close_ports(draft: Draft, spec: ServiceSpec) -> None:
    """Stop publishing a service's ports. Domains, health checks and Traefik still have to find them in the
    container."""
    closed = list_own_ports(spec)
    first = next((_target_of(port) for port in closed if port.protocol == "tcp"), 0)
    draft.fields["ports"] = []
    if first and any(not domain.target for domain in spec.domains):
        draft.fields["ports"] = [msgspec.to_builtins(DEFAULT_PORT) | {"target": first}]
    if first and spec.healthcheck and spec.healthcheck.http.startswith("/"):
        draft.fields["healthcheck"] = {**draft.get("healthcheck"), "http": f":{first}{spec.healthcheck.http}"}
    exposed = [f"{_target_of(port)}/{port.protocol}" for port in closed]
    draft.fields["expose"] = [*dict.fromkeys((*spec.expose, *exposed))]


def _target_of(port: HostPort) -> int:
    return port.target or port.published
