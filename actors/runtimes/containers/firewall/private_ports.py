"""The ports of a remote engine's machine through which this host reaches replicas.

Raftyard selects them itself, so that the firewall can protect them before they open.
"""

import socket
from collections.abc import Sequence
from itertools import cycle, islice
from random import randrange
from threading import Lock

from ..client.api import EngineApi
from ..client.inspection import inspect_details
from ..labels import PRIVATE_PORTS
from ..stale_rows import Row
lazy from ..client.ssh import ssh_client_address

_PORTS = range(61_000, 65_536)
"""Neither Linux nor an engine gives these ports to other programs by itself."""


class PortSelector:
    """Hands out ports in turn, so that containers which are created at the same time get different ones."""

    def __init__(self, api: EngineApi) -> None:
        self._api = api
        self._lock = Lock()
        self._ports = islice(cycle(_PORTS), randrange(len(_PORTS)), None)

    def select_ports(self, count: int) -> tuple[int, ...]:
        """Select ports that no container of the engine has, even if it has stopped."""
        with self._api.client() as client:
            rows = client.containers(all=True)
        taken = {port.get("PublicPort") for row in rows for port in row.get("Ports") or ()}
        taken.update([port for row in rows for port in _read_label(row)])
        with self._lock:
            free = (port for port in islice(self._ports, len(_PORTS)) if port not in taken)
            return tuple(islice(free, count))


def list_private_ports(api: EngineApi, row: Row) -> Sequence[int]:
    """List the private ports of a replica. If it was created without the label, the engine has selected them."""
    if PRIVATE_PORTS in row["Labels"]:
        return _read_label(row)
    published = [port for port in row.get("Ports") or () if port.get("IP") == api.publishes_at]
    details = inspect_details(api, row["Id"]) if published else None
    if details is None:
        return []
    bindings = details["HostConfig"].get("PortBindings") or {}
    fixed = [place["HostPort"] for places in bindings.values() for place in places]
    return [port["PublicPort"] for port in published if str(port["PublicPort"]) not in fixed]


def _read_label(row: Row) -> list[int]:
    return [int(port) for port in (row["Labels"] or {}).get(PRIVATE_PORTS, "").split()]


def list_own_addresses(api: EngineApi) -> tuple[str, ...]:
    """List the addresses from which this host's connections arrive at the engine's machine. Raises OSError."""
    is_ipv6 = ":" in api.publishes_at
    with socket.socket(socket.AF_INET6 if is_ipv6 else socket.AF_INET, socket.SOCK_DGRAM) as route:
        route.connect((api.publishes_at, _PORTS[0]))  # This only selects a route, and sends nothing.
        addresses = [route.getsockname()[0]]
    if api.url.startswith("ssh://"):
        # It differs if this host is behind NAT.
        seen = ssh_client_address(api.url)
        if seen and (":" in seen) == is_ipv6 and seen not in addresses:
            addresses.append(seen)
    return tuple(addresses)
