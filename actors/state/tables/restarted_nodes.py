"""Retries the replicas that a node refused as soon as it restarts, because its settings may allow them now."""

from ..rules import Rules
from . import exit_history, restarts
lazy from .cluster_tables import ClusterTables
lazy from .services import Service


def has_refused(tables: ClusterTables) -> bool:
    """Whether the restart of a node would start any replica again."""
    return tables.rules >= Rules.RESTARTED_NODES_RETRY and any(
        _refused(service) for service in tables.services if service.held
    )


def try_again(tables: ClusterTables, nodes: list[int]) -> None:
    """Retry the replicas that these nodes could not start before they restarted, even if they were waiting or given
    up."""
    if tables.rules < Rules.RESTARTED_NODES_RETRY:
        return
    for service in tables.services:
        slots = _refused(service, nodes) if service.held else []
        if slots:
            service.set_restarts(restarts.without(service.restarts, slots))
            service.exits = tuple([exit for exit in service.exits if exit.slot not in slots])
            tables.services.settle(service)


def _refused(service: Service, nodes: list[int] | None = None) -> list[int]:
    """List the idle slots whose last replica was refused by one of `nodes`, or by any node if `nodes` is None."""
    slots = [past.slot for past in exit_history.rejected(service.history) if nodes is None or past.node in nodes]
    refused: list[int] = restarts.slots_of(service.restarts, *restarts.IDLE, among=slots).tolist()
    return refused
