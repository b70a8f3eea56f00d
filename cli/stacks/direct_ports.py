"""Lets a stack's own proxy or mail server see its clients' addresses, by having the engine publish its ports.

`up` decides this when it creates a service. A label records the decision, so that later deployments keep it, also
with `stack deploy` or after another host has joined.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from raftyard.actors.errors import NotFound, NotPermitted
from raftyard.actors.problems.loopback import is_loopback
from raftyard.actors.problems.visitors import checks_client_addresses
from raftyard.api.client import Client

LABEL = "direct-ports"
_BALANCED = ("autoscale", "domains", "mode", "ports", "replicas", "rollback", "standbys", "update")
"""Fields of `x-raftyard` that may need the proxy for published ports."""
Service = dict[str, Any]
"""As `docker compose config` prints it."""


def publish_directly(client: Client, stack: str, document: Mapping[str, Any], *, is_up: bool) -> list[str]:
    """Set `mode: host` on the ports of proxies and mail servers in the document. Returns notes for the user."""
    services = {name: service for name, service in document["services"].items() if _open_ports(service)}
    if not services:
        return []
    deployed = _deployed_specs(client, stack)
    has_traefik = any("traefik" in _image_name(service) for service in services.values())
    direct, proxied = [], []
    for name, service in services.items():
        spec = deployed.get(f"{stack}_{name}")
        is_possible = _can_bind_ports(service, spec or {}, has_traefik=has_traefik)
        if spec is not None:
            if is_possible and LABEL in spec.get("labels", {}):
                direct.append(name)
        elif is_up and not checks_client_addresses(_names_of(name, service), _port_numbers(service)):
            proxied.append(name)
        elif is_up and is_possible and _has_single_host(client):
            direct.append(name)
    for name in direct:
        _bind_ports(services[name])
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


def _can_bind_ports(service: Service, spec: Mapping[str, Any], *, has_traefik: bool) -> bool:
    """Check that only one replica runs at any time, and that no domain routes to its ports."""
    deploy, ours, labels = (service.get(key) or {} for key in ("deploy", "x-raftyard", "labels"))
    if not all(isinstance(part, dict) for part in (deploy, ours, labels)) or service.get("network_mode"):
        return False
    update, rollback, own_labels = (deploy.get(key) or {} for key in ("update_config", "rollback_config", "labels"))
    if not all(isinstance(part, dict) for part in (update, rollback, own_labels)):
        return False
    return (
        deploy.get("replicas", service.get("scale", spec.get("replicas", 1))) in (0, 1)
        and deploy.get("mode", "replicated") == "replicated"
        and "start-first" not in (update.get("order"), rollback.get("order"))
        and not any(ours.get(field) for field in _BALANCED)
        and (has_traefik or not any(str(label).startswith("traefik.") for label in (*labels, *own_labels)))
    )


def _bind_ports(service: Service) -> None:
    for port in _open_ports(service):
        port["mode"] = "host"
    deploy = service.get("deploy") or {}
    service["deploy"] = deploy | {"labels": (deploy.get("labels") or {}) | {LABEL: "true"}}


def _deployed_specs(client: Client, stack: str) -> dict[str, Any]:
    try:
        return {service["name"]: service["spec"] for service in client.ask("GET", f"stacks/{stack}")["services"]}
    except (NotFound, NotPermitted):
        return {}


def _has_single_host(client: Client) -> bool:
    """With several hosts, a port has to answer on all of them."""
    try:
        return len(client.ask("GET", "hosts")["results"]) <= 1
    except NotPermitted:
        return False
