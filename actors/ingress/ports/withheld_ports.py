"""Withholds clients from one of two services that publish the same port, while one replaces the other."""

from collections.abc import Collection

from msgspec.structs import replace

from .proxy_interface import PortKey, PublishedPort, port_key


def mark_withheld(ports: tuple[PublishedPort, ...], withheld: Collection[PortKey]) -> tuple[PublishedPort, ...]:
    """Mark the `withheld` ports, unless that would close them because the other service has not reported its own."""
    if not withheld:
        return ports
    taken = {_number_of(port) for port in ports if port_key(port) not in withheld}
    yielding = [port for port in ports if port_key(port) in withheld and _number_of(port) in taken]
    return tuple([replace(port, is_withheld=True) if port in yielding else port for port in ports])


def _number_of(port: PublishedPort) -> tuple[str, int, str]:
    return port.cluster, port.port.published, port.port.protocol
