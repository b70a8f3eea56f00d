"""How the networks of a service limit its published ports under Docker: they bind them to an address, or close them."""

from collections.abc import Mapping
from ipaddress import ip_address

from .containers import Network, name_in_stack
from .service import ServiceSpec

BINDING_OPTION = "com.docker.network.bridge.host_binding_ipv4"


def list_own_networks(spec: ServiceSpec) -> Mapping[str, Network]:
    """Return the networks that a service joins and that are not external, by their names in its spec."""
    if spec.network_mode:
        return {}
    joined = spec.networks or {"default": Network()}
    return {name: network for name, network in joined.items() if not network.external}


def find_toggled_network(before: ServiceSpec, after: ServiceSpec) -> str:
    """Name a network that is internal in only one of these specs. Empty if there is none."""
    if before.networks == after.networks:
        return ""
    earlier = list_own_networks(before)
    for name, network in list_own_networks(after).items():
        if name in earlier and earlier[name].internal != network.internal:
            return name
    return ""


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
