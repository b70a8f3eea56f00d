"""Asks the server to leave a project's ports and networks to Docker, or to extend its networks to further hosts."""

from collections.abc import Mapping
from typing import Any

from raftyard.actors.parsing.compose.like_compose import read_docker_networks
from raftyard.actors.projects.host_ties import add_fields
from raftyard.actors.projects.server_host import ServerHost
from raftyard.actors.projects.services import read_specs
from raftyard.actors.state.specs.taken_over import why_needs_our_networks
from raftyard.api.client import Client

from .server_facts import describe_host, uses_docker_networks


def leave_to_docker(host: ServerHost, stack: str, document: dict[str, Any]) -> str:
    """Mark the services of a project that is being taken over, so that Docker keeps their ports and networks. Returns
    the reason why the project needs Raftyard's networks instead, or an empty string."""
    specs = read_specs(stack, document)
    stated = read_docker_networks(document)
    why = why_needs_our_networks({f"{stack}_{name}": spec for name, spec in specs.items()}) if stated is None else ""
    if not host.is_alone:
        why = "Docker's networks end at one host"
    for name, spec in specs.items():
        service = document["services"][name]
        has_ports = bool(service.get("ports")) and spec.direct_ports is not False
        add_fields(service, {}, taken_over={"nodes": [*host.nodes], "ports": has_ports, "networks": not why})
    return why


def extend_networks(client: Client, document: dict[str, Any], deployed: Mapping[str, Any]) -> None:
    """Move a stack from Docker's networks to Raftyard's once the cluster has other hosts, unless its files say
    otherwise. Only administrators can see the other hosts, so a token for the stack never causes the resulting
    restart."""
    ours = document.get("x-raftyard") or {}
    if not isinstance(ours, Mapping) or ours.get("docker_networks") is not None:
        return
    if uses_docker_networks(deployed.values()) and not describe_host(client).is_alone:
        document["x-raftyard"] = {**ours, "docker_networks": False}
