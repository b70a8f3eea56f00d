"""How the networks of a service limit its published ports under Docker: they bind them to an address, or close them."""

from __future__ import annotations

from ipaddress import ip_address

from .containers import name_in_stack
from .service import ServiceSpec

BINDING_OPTION = "com.docker.network.bridge.host_binding_ipv4"


def is_isolated(spec: ServiceSpec) -> bool:
    """Check whether all networks of a service are internal, so that Docker publishes none of its ports."""
    return bool(spec.networks) and all(network.internal for network in spec.networks.values())


def find_binding(spec: ServiceSpec, stack: str) -> str:
    """Return the address that the networks give to ports without one. Empty if they leave that to the host."""
    # Docker publishes ports in the network with the default route. It prefers IPv6, and then goes by name.
    candidates = [
        (not network.enable_ipv6, name_in_stack(network, name, stack), network.driver_opts.get(BINDING_OPTION, ""))
        for name, network in spec.networks.items()
        if not network.internal
    ]
    if not candidates:
        return ""
    *_, binding = min(candidates)
    try:
        return "" if ip_address(binding).is_unspecified else binding
    except ValueError:  # There is none, or the engine will refuse it.
        return ""
