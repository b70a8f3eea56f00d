"""Lets a stack's own proxy or mail server see its clients' addresses, by having the engine publish its ports.

`up` decides this when it creates a service. The server keeps the decision in later deployments. A takeover does not
depend on this guess, because it keeps all ports (`docker_networks.py`).
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from raftyard.actors.errors import NotPermitted
from raftyard.actors.parsing.compose.like_compose import FINDINGS
from raftyard.actors.parsing.compose.network import read_ports
from raftyard.actors.parsing.errors import InvalidCall
from raftyard.actors.problems.loopback import is_loopback
from raftyard.actors.problems.networking.visitors import checks_client_addresses
from raftyard.actors.projects.binds import listed, target_of
from raftyard.actors.projects.host_ties import add_fields
from raftyard.actors.projects.services import read_specs
from raftyard.actors.state.specs.port_publishers import needs_load_balancing
from raftyard.api.client import Client

Service = dict[str, Any]


def publish_directly(client: Client, stack: str, document: dict[str, Any], deployed: Mapping[str, Any]) -> None:
    """Set `direct_ports` for the new proxies and mail servers in the document."""
    services = {name: service for name, service in document["services"].items() if _open_ports(service)}
    specs = read_specs(stack, document) if services.keys() - deployed.keys() else {}
    for name, service in services.items():
        if name in deployed or name not in specs or specs[name].direct_ports is not None:
            continue
        is_proxy = checks_client_addresses(_names_of(name, service), _port_numbers(service))
        if is_proxy and not needs_load_balancing(specs[name], specs[name].replicas) and _has_single_host(client):
            add_fields(service, {"direct_ports": True})
            document.setdefault(FINDINGS, {}).setdefault("proxies", []).append(name)


def _open_ports(service: object) -> list[dict[str, Any]]:
    """Return the ports with a fixed number that the proxy would open to other machines."""
    try:
        ports = read_ports(listed(service, "ports")) if isinstance(service, dict) and service.get("image") else []
    except InvalidCall:
        return []  # The server reports it, with its place in the file.
    fixed = [port for port in ports if port["mode"] == "ingress" and port["published"]]
    return [port for port in fixed if not is_loopback(str(port.get("host_ip")))]


def _port_numbers(service: Service) -> list[tuple[int, int]]:
    return [(port["published"], port["target"]) for port in _open_ports(service)]


def _image_name(service: Service) -> str:
    return str(service["image"]).rpartition("/")[2]


def _names_of(name: str, service: Service) -> list[str]:
    mounts = [*listed(service, "volumes"), *[entry for entry in listed(service, "configs") if isinstance(entry, dict)]]
    return [name, _image_name(service), *map(target_of, mounts)]


def _has_single_host(client: Client) -> bool:
    """Check whether the cluster has a single host. With several, a port has to answer on all of them."""
    try:
        return len(client.ask("GET", "hosts")["results"]) <= 1
    except NotPermitted:
        return False
