"""Checks for conflicts between published ports and domains. Each can belong to only one service, regardless of the
nodes on which its replicas run."""

from collections.abc import Collection, Mapping

from ..specs.service import HostPort, ServiceSpec, has_imposed_ports
from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service
from ..values.records import Refused

_ANY_ADDRESS = ("0.0.0.0", "::")


def check_ports(tables: ClusterTables, specs: Mapping[str, ServiceSpec], leaving: Collection[str] = ()) -> None:
    """Raises Refused if services would publish ports of other services, or have their domains. `leaving` are services
    that are removed in the same command."""
    if leavers := tables.services.leavers():
        leaving = [*leaving, *_list_rivals(tables, specs, leavers)]
    _check_domains(tables, specs, leaving)
    if not any(spec.ports for spec in specs.values()):
        return
    taken: dict[tuple[int, str], list[tuple[HostPort, str]]] = {}
    for service in tables.services.publishing():
        if service.name not in specs and service.name not in leaving:
            _take(taken, service.name, service.spec)
    for name, spec in specs.items():
        for port in _published(spec):
            there = taken.get((port.published, port.protocol), ())
            other = next((other for known, other in there if _clash(port, known)), None)
            if other is not None:
                what = f"port {port.published}/{port.protocol} is published by service {other}"
                raise Refused("port-taken", f"{what}; publish {name} on another port, or remove it from {other}")
        _take(taken, name, spec)


def _list_rivals(tables: ClusterTables, specs: Mapping[str, ServiceSpec], leavers: list[Service]) -> list[str]:
    """List the services that may have the same ports and domains as these, because one side is leaving its stack."""
    rivals = []
    for leaver in leavers:
        names = [service.name for service in tables.services.of_stack(leaver.stack)]
        if [*specs] == [leaver.name] and specs[leaver.name].ports == leaver.spec.ports:
            rivals += names
        elif any(name in specs for name in names):
            rivals.append(leaver.name)
    return rivals


def _check_domains(tables: ClusterTables, specs: Mapping[str, ServiceSpec], leaving: Collection[str]) -> None:
    if not any(spec.domains for spec in specs.values()):
        return
    taken = {
        (domain.name, domain.path): service.name
        for service in tables.services.with_domains()
        if service.name not in specs and service.name not in leaving
        for domain in service.spec.domains
    }
    for name, spec in specs.items():
        for domain in spec.domains:
            other = taken.setdefault((domain.name, domain.path), name)
            if other != name:
                what = f"{domain.name}{domain.path} belongs to service {other}"
                advice = f"give {name} another domain or path, or remove it from {other}"
                raise Refused("domain-taken", f"{what}; {advice}")


def _published(spec: ServiceSpec) -> list[HostPort]:
    return [port for port in spec.ports if port.published and (port.mode == "ingress" or has_imposed_ports(spec))]


def _take(taken: dict[tuple[int, str], list[tuple[HostPort, str]]], name: str, spec: ServiceSpec) -> None:
    for port in _published(spec):
        taken.setdefault((port.published, port.protocol), []).append((port, name))


def _clash(first: HostPort, other: HostPort) -> bool:
    return first.host_ip == other.host_ip or first.host_ip in _ANY_ADDRESS or other.host_ip in _ANY_ADDRESS
