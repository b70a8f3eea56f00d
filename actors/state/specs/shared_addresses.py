"""Decides which service gets the clients when a leaving service and its successor share a domain or proxied port."""

from collections.abc import Sequence
from typing import NamedTuple

from msgspec.structs import replace

from .domains import Site, address_of, port_of, sites_of
from .service import Domain, HostPort, ServiceSpec

_ANY_ADDRESS = ("0.0.0.0", "::")


class Claimant(NamedTuple):
    """A service with domains or ports. Of several that have the same one, the highest `rank` gets it."""

    name: str
    spec: ServiceSpec
    rank: tuple[int, int]
    is_leaving: bool


def are_same_port(first: HostPort, other: HostPort) -> bool:
    """Check whether only one of two published ports can be open on a host."""
    if not first.published or (first.published, first.protocol) != (other.published, other.protocol):
        return False
    return first.host_ip == other.host_ip or any(port.host_ip in ("", *_ANY_ADDRESS) for port in (first, other))


def share_addresses(first: ServiceSpec, other: ServiceSpec) -> bool:
    """Check whether two services have a domain or a proxied port in common."""
    if any(_find_domain(other, domain) for domain in first.domains):
        return True
    return any(_has_proxied_port(other, port) for port in first.ports)


def list_withheld_ports(claimants: Sequence[Claimant]) -> tuple[tuple[str, HostPort], ...]:
    """List the proxied ports whose clients another service gets, each as (service, address)."""
    return tuple(
        (claimant.name, address_of(port))
        for claimant in claimants
        for port in claimant.spec.ports
        if any(rival.rank > claimant.rank and _has_proxied_port(rival.spec, port) for rival in claimants)
    )


def select_sites(claimants: Sequence[Claimant], withheld: Sequence[tuple[str, HostPort]]) -> tuple[Site, ...]:
    """Return the domains of these services, each once."""
    specs = []
    for claimant in claimants:
        domains = [domain for domain in claimant.spec.domains if _serves_domain(claimant, domain, claimants, withheld)]
        if claimant.is_leaving:
            domains = [_with_new_guards(domain, claimants) for domain in domains]
        specs.append((claimant.name, replace(claimant.spec, domains=tuple(domains))))
    return sites_of(specs)


def _serves_domain(
    claimant: Claimant, domain: Domain, claimants: Sequence[Claimant], withheld: Sequence[tuple[str, HostPort]]
) -> bool:
    if any(rival.rank > claimant.rank and _find_domain(rival.spec, domain) for rival in claimants):
        return False
    # Through a port that it has handed over, an old domain would lead to the successor, past its guards.
    port = port_of(claimant.spec, domain)
    return not (claimant.is_leaving and port is not None and (claimant.name, address_of(port)) in withheld)


def _with_new_guards(domain: Domain, claimants: Sequence[Claimant]) -> Domain:
    """Give a domain the password and the allowed addresses from the new file at once, even if that release fails."""
    for claimant in claimants:
        if not claimant.is_leaving and (new := _find_domain(claimant.spec, domain)) is not None:
            return replace(domain, password=new.password or domain.password, allow=new.allow or domain.allow)
    return domain


def _find_domain(spec: ServiceSpec, domain: Domain) -> Domain | None:
    return next((own for own in spec.domains if (own.name, own.path) == (domain.name, domain.path)), None)


def _has_proxied_port(spec: ServiceSpec, port: HostPort) -> bool:
    return port.mode == "ingress" and any(own.mode == "ingress" and are_same_port(own, port) for own in spec.ports)
