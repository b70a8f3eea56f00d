"""Lets deployments and rollbacks keep the settings (`specs/kept_settings.py`) of the services that they change."""

from __future__ import annotations

from msgspec.structs import replace

from ..rules import Rules
from ..specs.kept_settings import keep_settings
from ..specs.service import ServiceSpec, is_temporary
from ..specs.taken_over import find_network_nodes
from ..specs.update_defaults import without_stated_defaults
from ..values.commands import PutStack
from .cluster_tables import ClusterTables


def complete_spec(
    tables: ClusterTables,
    name: str,
    spec: ServiceSpec,
    *,
    keeps_replicas: bool,
    network_nodes: tuple[str, ...] | None = None,
    removed: ServiceSpec | None = None,
) -> ServiceSpec:
    """Add what the service of this name keeps. Call it only once, because the result no longer says what to drop."""
    if tables.rules < Rules.RELEASES_HAVE_CANARIES:
        spec = without_stated_defaults(spec)
    if tables.rules < Rules.TIES_ARE_KEPT:
        return spec
    service = tables.services.find(name)
    before = None if service is None else service.spec
    return keep_settings(spec, before, keeps_replicas=keeps_replicas, network_nodes=network_nodes, removed=removed)


def complete_stack(tables: ClusterTables, command: PutStack) -> PutStack:
    """Apply `complete_spec` to all services of a deployment."""
    uncounted, removed = frozenset(command.keeps_replicas), _recall_removed(tables, command)
    current = [service.spec for service in tables.services.of_stack(command.name) if not is_temporary(service.spec)]
    # Services that were removed earlier may be from before the stack left Docker's networks.
    nodes = find_network_nodes(dict(command.services), current or [*removed.values()][-1:])

    def complete(name: str, spec: ServiceSpec) -> ServiceSpec:
        former = removed.get(name)
        return complete_spec(tables, name, spec, keeps_replicas=name in uncounted, network_nodes=nodes, removed=former)

    return replace(command, services=tuple([(name, complete(name, spec)) for name, spec in command.services]))


def _recall_removed(tables: ClusterTables, command: PutStack) -> dict[str, ServiceSpec]:
    """Return the removed services of a stack, oldest first, so that `down` and `up` drop no guard. A takeover starts
    afresh, and so does a rollback."""
    is_afresh = any(spec.placement.taken_over and spec.placement.taken_over.nodes for _, spec in command.services)
    if is_afresh or tables.rules < Rules.TAKEOVERS_KEEP_DOCKER:
        return {}
    return {name: kept.definition.spec for name, kept in tables.removed.items() if kept.stack == command.name}
