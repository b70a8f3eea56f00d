"""Ranks keep clients away from replicas that still run on replaced data, because nobody can stop them.

A service's rank rises whenever it continues with other data on another host. Each host learns all ranks with its
assignments, and its replicas have the ranks that it knows. Only the highest rank gets traffic, as among the primaries
of a database with standbys. A rank outlives its service, because a host without a server keeps repeating what it knew.
"""

from collections.abc import Collection

from ..rules import Rules
from ..tables.cluster_tables import ClusterTables
from ..values.changes import Change


def raise_ranks(tables: ClusterTables, change: Change, volumes: Collection[str], engine: str) -> None:
    """Outrank the replicas that use these volumes elsewhere. Call this before the volumes are placed on `engine`."""
    table = tables.volumes
    replaced = {name for name in volumes if set(table.engines_with(name)) - {engine}}
    services = [
        service.name
        for service in tables.services
        if not (service.spec.standbys or replaced.isdisjoint(service.volumes))
    ]
    if services and tables.nodes.has_real and tables.rules >= Rules.REPLACED_DATA_IS_OUTRANKED:
        table.ranks = dict(sorted((table.ranks | {name: table.ranks.get(name, 0) + 1 for name in services}).items()))
        change.touch([node.number for node in tables.nodes.present() if node.runtimes])


def list_ranks(tables: ClusterTables) -> tuple[tuple[str, str], ...]:
    """List (service, rank) as texts that sort in order, and below the rank of any primary."""
    return tuple([(service, f"-{rank:09d}") for service, rank in tables.volumes.ranks.items()])
