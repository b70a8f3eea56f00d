"""Why members of a database with standbys do not run. The rules about volumes do not explain that, because each member
has its own host."""

from collections.abc import Iterator

from ...causes.delays import Filter, MembersMove, NodeAway, NodeUnsuitable, NoOtherHost, Unsuitable
from ...causes.kinds import Cause
from ..standbys.standbys import free_places, places_of
from ..tables.cluster_tables import ClusterTables
from ..tables.node_filters import NodeFilters
from ..tables.services import Service
from ..tables.volumes import VolumeTable
from ..values.standbys import Database


def placed_database(volumes: VolumeTable, service: str) -> Database | None:
    """Find the database of a service with standbys. Return None until its first member has a host, and during a
    restore. At those times, the service waits like any other service with a volume."""
    database = volumes.databases.get(service)
    if database is None or database.volume in volumes.moving.restoring:
        return None
    founder = database.group.founder
    return None if founder is not None and database.engines[founder] is None else database


def obstacles(database: Database, tables: ClusterTables) -> Iterator[tuple[int, Cause]]:
    """Yield (member, why no node takes it) for each member that should run, but cannot."""
    nodes, volumes, service = tables.nodes, tables.volumes, tables.services.known(database.service)
    if not service.pending:
        return
    filters = NodeFilters(volumes, nodes.room(), service.located, lambda: tables.held(service))
    for slot in tables.replicas_of(service).on(nodes.ready).unused_slots(service.replicas):
        places = nodes.among(places_of(volumes, database, slot - 1) & nodes.is_present)
        if not places:
            yield slot - 1, NoOtherHost()
        elif all(map(filters.first_failed, places)):
            node = next((place for place in places if place.status == "ready"), places[0])
            match filters.first_failed(node):
                case Filter(kind="down" | "draining" | "paused" as state):
                    yield slot - 1, NodeAway(node=node.name, state=state)
                case _:
                    yield slot - 1, NodeUnsuitable(node=node.name, reason=filters.reason(node))


def why_members_stay(database: Database, service: Service, tables: ClusterTables) -> MembersMove | Unsuitable | None:
    """Find members whose hosts are no longer suitable. On a drained host, a member is where it belongs."""
    nodes = tables.nodes
    suitable = nodes.suitable(service.spec)
    staying = tables.replicas_of(service).on(nodes.ready & ~suitable)
    if not staying:
        return None
    if (free_places(tables.volumes, database) & suitable & nodes.open).any():
        return MembersMove(count=len(staying), replicas=service.replicas)
    return Unsuitable(count=len(staying), replicas=service.replicas, nodes=None)
