"""Adds the published ports to the leader's answers about services, because only hosts know their addresses."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import msgspec

from ...problems.networking.published_ports import describe_port, list_published_ports
from ...responses import PublishedPortView, ReplicaView, ServiceSummary
from ...state.specs.service import ServiceSpec


def show_ports(service: ServiceSummary, published_at: str) -> list[PublishedPortView]:
    """List the ports of a service as its spec has them."""
    if not service["spec"].get("ports"):
        return []
    return list_published_ports(msgspec.convert(service["spec"], ServiceSpec), service.get("stack", ""), published_at)


def with_published_ports(services: Iterable[ServiceSummary], published_at: str) -> list[ServiceSummary]:
    """Return the services, each with its ports if it has any."""
    shown = []
    for service in services:
        ports = show_ports(service, published_at)
        shown.append(service | {"published_ports": ports} if ports else service)
    return shown


def with_free_numbers(
    ports: Iterable[PublishedPortView], reports: Sequence[Mapping[str, Any]]
) -> list[PublishedPortView]:
    """Fill in the free ports that were selected, from the engines' answers to `DescribeReplicas`. The proxy has one for
    the service, and Docker one for each replica."""
    replicas = [replica for report in reports for replica in report["replicas"].values()]
    opened = {
        "proxy": [port for report in reports for port in report["ports"]],
        "docker": [port for replica in replicas for port in replica.get("published_ports", ())],
    }
    filled: list[PublishedPortView] = []
    for port in ports:
        candidates = [] if port["published"] else opened.get(port["publisher"], [])
        inside = port["target"], port["protocol"]
        numbers = {other["published"] for other in candidates if (other.get("target"), other["protocol"]) == inside}
        filled += [port | {"published": number} for number in sorted(numbers)] or [port]
    return filled


def with_real_ports(row: ReplicaView, seen: Mapping[str, Any], proxied: Sequence[Mapping[str, Any]]) -> ReplicaView:
    """Correct the ports of a replica's spec by what Docker has bound for it, and what its host's proxy has opened."""
    ports = with_free_numbers(row.get("published_ports", ()), [{"replicas": {}, "ports": proxied}])
    if bound := seen.get("published_ports"):
        ports = [*[port for port in ports if port["publisher"] != "docker"], *bound]
    problems = {(port["published"], port["protocol"]): port["problem"] for port in proxied if "problem" in port}
    for position, port in enumerate(ports):
        if port["publisher"] == "proxy" and (problem := problems.get((port["published"], port["protocol"]))):
            ports[position] = port | {"is_closed": True}
            row = row | {"reason": row.get("reason") or problem}
    return row | {"published_ports": ports, "ports": [describe_port(port) for port in ports]} if ports else row
