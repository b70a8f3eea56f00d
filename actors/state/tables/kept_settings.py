"""Carries the kept settings of services (`specs/kept_settings.py`) over when they are deployed or rolled back."""

from msgspec.structs import replace

from ..rules import Rules
from ..specs.kept_settings import keep_settings, keep_stack_settings
from ..specs.networking import decide_networking
from ..specs.older_updates.update_defaults import without_stated_defaults
from ..specs.port_publishers import StackDefaults
from ..specs.service import ServiceSpec
from ..values.commands import PutStack
from .cluster_tables import ClusterTables
from .known_stacks import recall_stack


def complete_spec(tables: ClusterTables, name: str, spec: ServiceSpec, *, keeps_replicas: bool) -> ServiceSpec:
    """Add a service's kept settings to a new spec. Call this only once: the result no longer says which to drop."""
    if tables.rules < Rules.TIES_ARE_KEPT:
        return without_stated_defaults(spec)
    service = tables.services.find(name)
    if service is None:
        return keep_settings(spec, None)
    if service.spec.reruns:
        spec = replace(spec, reruns=service.spec.reruns)
    networking = tables.networking.get(service.stack)
    stack = StackDefaults(port_nodes=networking.nodes if networking else ())
    return keep_settings(spec, service.spec, keeps_replicas=keeps_replicas, stack=stack)


def complete_stack(tables: ClusterTables, command: PutStack) -> PutStack:
    """Add the kept settings to the specs of all services of a deployment."""
    if tables.rules < Rules.TIES_ARE_KEPT:
        specs = {name: without_stated_defaults(spec) for name, spec in command.services}
    else:
        specs = keep_stack_settings(recall_stack(tables, command.name), dict(command.services), command.keeps_replicas)
    return replace(command, services=tuple([(name, specs[name]) for name, _ in command.services]))


def store_networking(tables: ClusterTables, requested: PutStack) -> None:
    """Record what an accepted deployment leaves to Docker, before its services change."""
    known = recall_stack(tables, requested.name)
    if known.stores_networking and (networking := decide_networking(known, dict(requested.services))):
        tables.networking[requested.name] = networking
