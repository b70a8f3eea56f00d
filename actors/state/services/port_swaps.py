"""Lets the services of a stack swap ports. Otherwise, each would keep its old replica until the other one has gone."""

from __future__ import annotations

from collections.abc import Sequence

from ..rules import Rules
from ..specs.service import ServiceSpec
from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service
from ..values import commands as c
from ..values.changes import Change
from .stopping import stop_replicas


def free_swapped_ports(tables: ClusterTables, change: Change, services: Sequence[Service], command: c.PutStack) -> None:
    """Stop the services that pass one of Docker's ports on, but whose own update would wait: for another port, or for a
    dependency. The completed deployment starts them again."""
    if tables.rules < Rules.PORTS_CAN_BE_SWAPPED:
        return
    specs = dict(command.services)
    old = {service.name: _list_bound_ports(service.spec) for service in services if service.name in specs}
    new = {name: _list_bound_ports(spec) for name, spec in specs.items()}
    freed = {port for name, ports in old.items() for port in ports - new[name]}
    passed_on = freed & {port for name, ports in new.items() for port in ports.difference(old.get(name, ()))}
    if not passed_on:
        return
    takers = {name for name, ports in new.items() if passed_on & ports.difference(old.get(name, ()))}
    for service in services:
        name = service.name
        gives = name in old and passed_on & (old[name] - new[name])
        if gives and not service.spec.is_job and (name in takers or specs[name].depends_on):
            stop_replicas(tables, change, service)


def _list_bound_ports(spec: ServiceSpec) -> set[tuple[int, str]]:
    return {(port.published, port.protocol) for port in spec.ports if port.mode == "host" and port.published}
