"""Ties services to the host whose files or permissions they use. The server keeps ties in later deployments."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from raftyard.api.client import Client

from .path_decisions import tied_nodes
from .server_host import ServerHost


def services_elsewhere(
    client: Client, host: ServerHost, stack: str, document: Mapping[str, Any], deployed: Mapping[str, Any]
) -> frozenset[str]:
    """Find the services that cannot be tied to this host: they run on all hosts, or their data is on another one."""
    if host.is_alone:
        return frozenset()
    places = [(name, tied_nodes(service)) for name, service in deployed.items()]
    for volume in client.all("volumes")["results"]:
        nodes = [node for copy in volume["copies"] if copy["data"] == "current" for node in copy["nodes"]]
        places += [(name, nodes) for name in deployed if f"{stack}_{name}" in volume["services"]]
    here = {*host.nodes, *[node["address"] for node in client.nodes() if node["id"] in host.nodes]}
    away = [name for name, nodes in places if nodes and here.isdisjoint(nodes)]
    return frozenset(
        [*away, *[name for name, service in document["services"].items() if spans_hosts(service)]]
    )


def spans_hosts(service: Any) -> bool:
    """Check whether a service of a Compose document has replicas on several hosts in any case."""
    match service:
        case {"deploy": {"mode": "global" | "global-job"}}:
            return True
        case {"x-raftyard": {"standbys": count}}:
            return bool(count)
    return False


def tie_service(service: dict[str, Any], nodes: Sequence[str]) -> None:
    """Tie a valid service of a Compose document to these nodes, or end its tie if there are none."""
    add_fields(service, {}, tied_to=[*nodes])


def constrain_service(service: dict[str, Any], nodes: Sequence[str]) -> None:
    """Restrict a valid service of a Compose document to these nodes, for this deployment only."""
    ours, theirs = ((service.get(key) or {}).get("placement") or {} for key in ("x-raftyard", "deploy"))
    constraints = ours.get("constraints", theirs.get("constraints")) or ()
    add_fields(service, {}, constraints=[*constraints, f"node.name in ({','.join(nodes)})"])


def add_fields(service: dict[str, Any], fields: Mapping[str, Any], **placement: Any) -> None:
    """Set fields of the spec and of its placement below `x-raftyard`. A key `deploy` would change the default restart
    policy. YAML's anchors may share the parts of a service with others, so these are copied."""
    ours = service["x-raftyard"] = {**(service.get("x-raftyard") or {}), **fields}
    if placement:
        ours["placement"] = (ours.get("placement") or {}) | placement
