"""Lets a stack's own proxy or mail server see its clients' addresses, by having the engine publish its ports.

`up` decides this when it creates a service. The server keeps the decision in later deployments.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from raftyard.actors.errors import NotPermitted
from raftyard.actors.problems.loopback import is_loopback
from raftyard.actors.problems.visitors import checks_client_addresses
from raftyard.actors.state.specs.direct_ports import needs_load_balancing
from raftyard.api.client import Client

from ..compose.relative_paths import deployed_services
from .host_access import read_specs
from .host_ties import add_fields

Service = dict[str, Any]
"""As `docker compose config` prints it."""


def publish_directly(client: Client, stack: str, document: dict[str, Any]) -> list[str]:
    """Set `direct_ports` for the new proxies and mail servers in the document. Returns notes for the user."""
    services = {name: service for name, service in document["services"].items() if _open_ports(service)}
    deployed = deployed_services(client, stack) if services else {}
    specs = read_specs(stack, document) if services.keys() - deployed.keys() else {}
    direct, proxied = [], []
    for name, service in services.items():
        if name in deployed or name not in specs or specs[name].direct_ports is not None:
            continue
        if not checks_client_addresses(_names_of(name, service), _port_numbers(service)):
            proxied.append(name)
        elif not needs_load_balancing(specs[name], specs[name].replicas) and _has_single_host(client):
            add_fields(service, {"direct_ports": True})
            direct.append(name)
    return list(_describe_ports(direct, proxied))


def _describe_ports(direct: list[str], proxied: list[str]) -> Iterator[str]:
    """The server itself warns about proxies and mail servers that are not direct."""
    if direct:
        yield (
            f"{', '.join(direct)}: to keep the client's address, ports are published as under Compose: for one "
            "replica, on its host only, and regardless of ufw"
        )
    if proxied:
        yield (
            f"{', '.join(proxied)}: ports are load balanced, so the client's address only arrives in X-Forwarded-For; "
            "a port with `mode: host` keeps it"
        )


def _open_ports(service: object) -> list[dict[str, Any]]:
    """Return the ports with a fixed number that the proxy would open to other machines."""
    ports = service.get("ports") if isinstance(service, dict) and service.get("image") else None
    return [
        port
        for port in (ports if isinstance(ports, list) else ())
        if isinstance(port, dict) and port.get("mode") == "ingress" and _port_number(port.get("published"))
        if not is_loopback(str(port.get("host_ip")))
    ]


def _port_number(value: object) -> int:
    return int(text) if (text := str(value)).isdecimal() and len(text) <= 5 else 0


def _port_numbers(service: Service) -> list[tuple[int, int]]:
    return [(_port_number(port["published"]), _port_number(port.get("target"))) for port in _open_ports(service)]


def _image_name(service: Service) -> str:
    return str(service["image"]).rpartition("/")[2]


def _names_of(name: str, service: Service) -> list[str]:
    mounts = [mount for key in ("volumes", "configs") if isinstance(service.get(key), list) for mount in service[key]]
    return [name, _image_name(service), *[str(mount.get("target")) for mount in mounts if isinstance(mount, dict)]]


def _has_single_host(client: Client) -> bool:
    """With several hosts, a port has to answer on all of them."""
    try:
        return len(client.ask("GET", "hosts")["results"]) <= 1
    except NotPermitted:
        return False
