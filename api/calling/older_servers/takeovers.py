"""Repeats what a takeover has kept, for servers that do not store it with the stack. Needed up to release 0.5.0."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from raftyard.actors.projects.host_ties import add_fields

from ..http_client import HttpClient


def repeat_takeover(client: HttpClient, stack: str, document: dict[str, Any], deployed: Mapping[str, Any]) -> None:
    """Add fields to the document that keep an older server from replacing Docker's default bridge, and from merging the
    two addresses of a port."""
    bridged, paired = [], []
    for name, service in document["services"].items():
        if name not in deployed or not isinstance(service, dict):
            continue
        spec, ours = deployed[name]["spec"], service.get("x-raftyard") or {}
        if not isinstance(ours, Mapping):
            continue
        if spec.get("network_mode") == service.get("network_mode") == "bridge" and not service.get("links"):
            bridged.append(service)
        is_kept = spec.get("placement", {}).get("taken_over", {}).get("ports") and ours.get("direct_ports") is not False
        if is_kept and any(port.get("host_ip") for port in spec.get("ports", ())):
            paired.append(service)
    if (bridged or paired) and "docker_networks" not in client.ask("GET", f"stacks/{stack}"):
        for service in bridged:
            add_fields(service, {"network_mode": "bridge"})
        for service in paired:
            add_fields(service, {}, taken_over={"ports": True})
