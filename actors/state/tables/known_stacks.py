"""Collects what the state knows about the ports and networks of a stack."""

from typing import Protocol

from msgspec.structs import replace

from ..rules import Rules
from ..specs.networking import KnownStack, StackNetworking, derive_networking
from ..specs.service import is_temporary
from ..values.removals import RemovedService
from .services import ServiceTable


class StackTables(Protocol):
    """The parts of `ClusterTables` that are needed here."""

    rules: int
    services: ServiceTable
    removed: dict[str, RemovedService]
    networking: dict[str, StackNetworking]


def recall_stack(tables: StackTables, stack: str) -> KnownStack:
    """Collect what is known about a stack. Removed services are included, so that `down` followed by `up` drops no
    guard."""
    services = [service for service in tables.services.of_stack(stack) if not is_temporary(service.spec)]
    known = KnownStack(
        networking=tables.networking.get(stack),
        services={service.name: service.spec for service in services},
        removed={name: kept.definition.spec for name, kept in tables.removed.items() if kept.stack == stack},
        stores_networking=tables.rules >= Rules.STACKS_STORE_NETWORKING,
    )
    return known if known.stores_networking else replace(known, networking=derive_networking(known))


def adopt_takeovers(tables: StackTables) -> None:
    """Create the networking records of the stacks that were taken over under rules 17. Their specs stay unchanged."""
    stacks = {service.stack for service in tables.services if service.spec.placement.taken_over}
    stacks |= {kept.stack for kept in tables.removed.values() if kept.definition.spec.placement.taken_over}
    for stack in sorted(stacks - {""}):
        if networking := derive_networking(recall_stack(tables, stack)):
            tables.networking[stack] = networking
