"""Stops services at once if a deployment cannot replace them one by one. They start in the order of their dependencies.

An engine cannot change the addresses of a network that is in use, and services that swap ports wait for each other.
"""

from collections.abc import Sequence

from ..rules import Rules
from ..specs.kept_settings import keep_settings
from ..specs.port_publishers import StackDefaults
from ..specs.service import ServiceSpec, has_docker_networks
from ..tables.cluster_tables import ClusterTables
from ..tables.resting_slots import cancel_resumes
from ..tables.services import Service
from ..values import commands as c
from ..values.changes import Change
from .commands import set_spec
from .stopping import start_replicas, stop_replicas


def leave_docker_networks(
    tables: ClusterTables, change: Change, services: Sequence[Service], command: c.PutStack
) -> None:
    """Restart the `services` of a stack if this completed deployment ends its Docker networks. That includes services
    which the deployment omits. Running jobs may finish."""
    if any(has_docker_networks(spec) for _, spec in command.services):
        return
    networking = tables.networking.get(command.name)
    stack = StackDefaults(network_nodes=(), port_nodes=networking.nodes if networking else ())
    for service in [service for service in services if has_docker_networks(service.spec)]:
        was_running = not service.spec.is_job and stop_replicas(tables, change, service)
        cancel_resumes(tables, change, service)
        if service.name in command.keeps:
            set_spec(tables, change, service, keep_settings(service.spec, service.spec, stack=stack))
            if was_running:
                start_replicas(tables, change, service)


def free_swapped_ports(tables: ClusterTables, change: Change, services: Sequence[Service], command: c.PutStack) -> None:
    """Stop the services that give up a port to another service, but whose own update would have to wait for another
    port or for a dependency. The completed deployment starts them again."""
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
    """Return the modes of a spec's published ports, by port number and protocol."""
    return {(port.published, port.protocol): port.mode for port in spec.ports if port.published}
