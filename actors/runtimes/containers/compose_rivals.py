"""Finds the containers that Docker Compose has started for the services of stacks that are like Compose's."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from typing import Any

import msgspec

from ..interface import ComposeRival
from .compose_containers import ComposeContainer, project_filter, read_compose_containers
from .container_list import list_exposed_ports
from .labels import LABEL
from .networks.local_replicas import NAMES, ReplicaNames

STARTS_WITHIN_S = 30.0
"""A container that Compose has created and not started for this long is left over."""
Row = Mapping[str, Any]


class ComposeRivals:
    """Asks the engine again whenever its list of replicas may have changed."""

    def __init__(self) -> None:
        self._asked_for: tuple[object, frozenset[str]] = None, frozenset()
        self._found: list[tuple[ComposeContainer, Row]] = []
        self._with_replicas: list[Row] = []

    def look(self, client: Any, replicas: list[Row], stacks: frozenset[str]) -> list[Row]:
        """Return the rows of the replicas, followed by Compose's running containers in the same form, so that the
        connector answers for their names. The same object while nothing changes."""
        if replicas is not self._asked_for[0] or stacks != self._asked_for[1]:
            rows = {row["Id"]: row for row in client.containers(all=True, filters=project_filter())} if stacks else {}
            containers = read_compose_containers(rows.values())
            self._found = [(one, rows[one.id]) for one in containers if one.project in stacks]
            others = [_as_replica(one, row) for one, row in self._found if one.is_running]
            self._with_replicas = [*replicas, *others] if others else replicas
            self._asked_for = replicas, stacks
        return self._with_replicas

    def by_service(self, address_of: Callable[[Row], str]) -> dict[str, ComposeRival]:
        """See `Observation.rivals`."""
        since_s = time.time() - STARTS_WITHIN_S
        rivals: dict[str, ComposeRival] = {}
        for one, row in self._found:
            if one.is_running or (row["State"] == "created" and not one.is_offer and one.created_s > since_s):
                service = f"{one.project}_{one.service}"
                older = rivals.get(service, ComposeRival(name=""))
                rivals[service] = ComposeRival(
                    name=one.name,
                    is_running=one.is_running,
                    addresses=tuple(filter(None, (*older.addresses, address_of(row) if one.is_running else ""))),
                    exposed=list_exposed_ports(row) or older.exposed,
                )
        return rivals


def _as_replica(container: ComposeContainer, row: Row) -> Row:
    service = f"{container.project}_{container.service}"
    networks = (row.get("NetworkSettings") or {}).get("Networks") or ()
    names = ReplicaNames(networks={network: [container.service, service] for network in networks})
    labels = {"service": service, "stack": container.project, "slot": str(container.number)}
    ours = {LABEL + name: value for name, value in labels.items()}
    return {**row, "Labels": ours | {NAMES: msgspec.json.encode(names).decode()}}
