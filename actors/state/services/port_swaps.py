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
    """Stop the services that pass a port on, but whose own update would wait: for another port, or for a
    dependency. The completed deployment starts them again."""
    if tables.rules < Rules.PORTS_CAN_BE_SWAPPED:
        return
    specs = dict(command.services)
    staying = [service for service in services if service.name in specs]
    old = {service.name: _list_fixed_ports(service.spec) for service in staying}
    new = {name: _list_fixed_ports(spec) for name, spec in specs.items()}
    freed = {number: name for name, ports in old.items() for number in ports if number not in new[name]}
    givers, takers = set(), set()
    for taker, ports in new.items():
        for number, mode in ports.items():
            giver = freed.get(number)
            # The proxy passes its own ports on by itself.
            if giver and number not in old.get(taker, ()) and "host" in (mode, old[giver][number]):
                givers.add(giver)
                takers.add(taker)
    for service in staying:
        would_wait = service.name in takers or specs[service.name].depends_on
        if service.name in givers and would_wait and not service.spec.is_job:
            stop_replicas(tables, change, service)


def _list_fixed_ports(spec: ServiceSpec) -> dict[tuple[int, str], str]:
    """Return their modes by number and protocol."""
    return {(port.published, port.protocol): port.mode for port in spec.ports if port.published}
