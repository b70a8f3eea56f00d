"""Moves a stack from Docker's networks to ours. An engine cannot change the addresses of a network that is in use, so
all replicas stop at once, and then start in the order of their dependencies."""

from __future__ import annotations

from collections.abc import Sequence

from ..specs.kept_settings import keep_settings
from ..specs.port_publishers import StackDefaults
from ..specs.service import has_docker_networks
from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service
from ..values import commands as c
from ..values.changes import Change
from .commands import set_spec
from .stopping import start_replicas, stop_replicas


def leave_docker_networks(
    tables: ClusterTables, change: Change, services: Sequence[Service], command: c.PutStack
) -> None:
    """Restart the `services` of a stack if this completed deployment ends its networks, also those that it omits. Jobs
    that run may finish."""
    if any(has_docker_networks(spec) for _, spec in command.services):
        return
    networking = tables.networking.get(command.name)
    stack = StackDefaults(network_nodes=(), port_nodes=networking.nodes if networking else ())
    for service in [service for service in services if has_docker_networks(service.spec)]:
        was_running = not service.spec.is_job and stop_replicas(tables, change, service)
        if service.name in command.keeps:
            set_spec(tables, change, service, keep_settings(service.spec, service.spec, stack=stack))
            if was_running:
                start_replicas(tables, change, service)
