"""Finds the containers that Docker Compose has started, and decides which of them stand in for replicas.

Compose's container only gets the traffic of a service where a replica of that service has yielded to it. Anywhere
else it is a stray: on the former host of a database, for example, it has old data or none.
"""

import time
from collections import Counter
from collections.abc import Callable, Mapping

import msgspec

from ..interface import ComposeRival, ComposeStray
from .compose_containers import COMPOSE, ComposeContainer, read_compose_containers
from .container_list import list_exposed_ports
from .labels import LABEL
from .networks.local_replicas import NAMES, ReplicaNames
from .stale_rows import Row

STARTS_WITHIN_S = 30.0
"""A container that Compose has created and not started for this long is left over."""


class ComposeRivals:
    """Tracks Compose's containers in the lists of an engine."""

    def __init__(self) -> None:
        self._asked_for: tuple[object, Mapping[str, int]] = None, {}
        self._found: list[tuple[ComposeContainer, Row]] = []
        self._with_replicas: list[Row] = []
        self.strays: tuple[ComposeStray, ...] = ()
        """See `Observation`."""

    def look(self, replicas: list[Row], others: list[Row], assigned: Mapping[str, int]) -> list[Row]:
        """Return the rows of the replicas, plus rows in the same form for Compose's containers that stand in for
        replicas, so that the connector resolves their names. The same list object is returned while nothing changes.

        `others` are the remaining rows of the same list. `assigned` says how many replicas of each service should run
        here.
        """
        if replicas is self._asked_for[0] and assigned == self._asked_for[1]:
            return self._with_replicas
        rows = {row["Id"]: row for row in others if f"{COMPOSE}project" in (row["Labels"] or {})}
        containers = read_compose_containers(rows.values())
        own = Counter(row["Labels"].get(f"{LABEL}service") for row in replicas if row["State"] == "running")
        yielded = {service for service, count in assigned.items() if own[service] < count}
        running = [container for container in containers if container.is_running]
        standing_in = [_as_replica(rival, rows[rival.id]) for rival in running if rival.full_service in yielded]
        self.strays = tuple(
            ComposeStray(name=stray.name, stack=stray.project, service=stray.full_service)
            for stray in running
            if stray.full_service not in yielded
        )
        self._found = [(rival, rows[rival.id]) for rival in containers if rival.full_service in assigned]
        self._with_replicas = [*replicas, *standing_in] if standing_in else replicas
        self._asked_for = replicas, assigned
        return self._with_replicas

    def by_service(self, address_of: Callable[[Row], str]) -> dict[str, ComposeRival]:
        """See `Observation.rivals`."""
        since_s = time.time() - STARTS_WITHIN_S
        rivals: dict[str, ComposeRival] = {}
        for container, row in self._found:
            is_starting = row["State"] == "created" and not container.is_offer and container.created_s > since_s
            if container.is_running or is_starting:
                older = rivals.get(container.full_service, ComposeRival(name=""))
                address = address_of(row) if container.is_running else ""
                rivals[container.full_service] = ComposeRival(
                    name=container.name,
                    is_running=container.is_running,
                    addresses=tuple(filter(None, (*older.addresses, address))),
                    exposed=list_exposed_ports(row) or older.exposed,
                )
        return rivals


def _as_replica(container: ComposeContainer, row: Row) -> Row:
    service = container.full_service
    networks = row["NetworkSettings"]["Networks"]
    names = ReplicaNames(networks={network: [container.service, service] for network in networks})
    labels = {"service": service, "stack": container.project, "slot": str(container.number)}
    ours = {LABEL + name: value for name, value in labels.items()}
    return {**row, "Labels": ours | {NAMES: msgspec.json.encode(names).decode()}}
