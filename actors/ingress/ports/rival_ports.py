"""Forwards the visitors of a service's domains to the containers of Docker Compose, while Compose still runs the
service."""

from ...runtimes.interface import ComposeRival, DesiredReplica
from ...state.specs.domains import DEFAULT_PORT, address_of
from ...state.specs.service import HostPort
from .backend import Backend
from .proxy_interface import PublishedPort, ServiceRanks

_SUBSTITUTE_IP = "127.0.0.2"
"""The address of substitute ports. No port that Raftyard adds for a domain has it."""


def substitute_for(port: HostPort) -> HostPort:
    """Return the port that domains use instead of one with a fixed number, which Compose needs for itself."""
    return HostPort(published=0, target=port.published, mode="ingress", host_ip=_SUBSTITUTE_IP)


def forward_to_rival(wanted: DesiredReplica, rival: ComposeRival, ranks: ServiceRanks) -> list[PublishedPort]:
    """List the ports of a replica's domains, with Compose's containers behind them."""
    found: list[PublishedPort] = []
    for port in wanted.spec.ports:
        inside = port.target or port.published
        is_default = port == DEFAULT_PORT and 0 in wanted.domain_ports
        is_http = (port.mode, port.protocol, port.proxy_protocol) == ("ingress", "tcp", False)
        if not is_http or not (is_default or inside in wanted.domain_ports):
            continue
        if is_default and len(rival.exposed) == 1:
            [inside] = rival.exposed
        found.append(
            PublishedPort(
                cluster=wanted.key.cluster,
                service=wanted.service,
                port=substitute_for(port) if port.published else address_of(port),
                backends=tuple([Backend(host=address, port=inside) for address in sorted(rival.addresses)]),
                rank=ranks.get(wanted.key.cluster, {}).get(wanted.service, ""),
            )
        )
    return found
