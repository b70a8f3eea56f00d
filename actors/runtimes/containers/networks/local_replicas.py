"""The replicas of one engine, in the form that its connector receives."""

from collections.abc import Iterable
from typing import Any

import msgspec

from ..compose_containers import COMPOSE
from ..endpoints import slot_names
from ..labels import LABEL
from ..stale_rows import Row

NAMES = "raftyard.names"
"""A label on replicas, which contains a `ReplicaNames`."""
MEMBER = f"{LABEL}member"
"""On the replicas of a service with standbys."""


class ReplicaNames(msgspec.Struct, frozen=True, kw_only=True):
    """What the connector needs to resolve a replica's names, and to answer its DNS queries."""

    networks: dict[str, list[str]]
    """The names of its service in each network."""
    links: dict[str, str] = {}
    """Names that this replica resolves as other names: `db` means `shop_db`, even if another stack also has a `db`."""
    dns: list[str] = []
    """Its own DNS servers, for all other names."""
    asks: bool = True
    """Whether it asks the connector. Otherwise, it only finds replicas on this host."""
    local: dict[str, str] = {}
    """Its networks that only exist on this host, each with the reason."""
    is_internal: bool = False
    """Whether all its networks are internal."""
    hostname: str = ""
    is_direct: bool = False
    """Whether the names of its service resolve to the addresses of replicas."""
    aliased: list[str] = []
    """The networks in which the engine also knows its names, for replicas that do not ask the connector."""


def decode_names(row: Row) -> ReplicaNames:
    """Decode a replica's `NAMES` label. Replicas that were created before networks could span hosts do not have it."""
    told = row["Labels"].get(NAMES)
    return ReplicaNames(networks={}, asks=False) if told is None else msgspec.json.decode(told, type=ReplicaNames)


def cluster_of(row: Row) -> str:
    return str(row["Labels"].get(f"{LABEL}cluster", "0"))


def describe(row: Row, told: ReplicaNames, at: dict[str, list[str]]) -> dict[str, Any]:
    """Describe a replica in the format of `programs/connector/replicas.py`, without its health and its rank."""
    service, stack, slot = (row["Labels"][LABEL + name] for name in ("service", "stack", "slot"))
    number = row["Labels"].get(f"{COMPOSE}container-number", "")
    numbered = slot_names(service, stack, int(slot), int(number) if number.isdecimal() else int(slot))
    own = [name.lower() for name in (*numbered, told.hostname) if name]
    asking = {"links": told.links, "dns": told.dns, "internal": told.is_internal}
    member = {"id": row["Id"]} if MEMBER in row["Labels"] else {}
    return {"at": at, "own": own, "direct": told.is_direct, "silent": row["State"] != "running"} | asking | member


class EngineNames:
    """Tracks the networks in which the engine, rather than the connector, has to resolve names.

    Replicas that were started without a connector only query the engine. While they run, the engine has to know the
    names of all replicas in their networks. It then answers with the replicas' addresses before the connector is asked.
    """

    def __init__(self) -> None:
        self._asking: dict[str, list[str]] = {}
        self._aliased: dict[str, list[str]] = {}
        self._older: dict[str, list[str]] = {}
        """All three map networks to services."""

    def add(self, row: Row, told: ReplicaNames, successors: Iterable[str]) -> None:
        """Record a running replica. `successors` are the networks that it joined after its start."""
        service = row["Labels"][f"{LABEL}service"]
        if not told.asks:
            for network in told.networks.keys() - told.local.keys():
                self._asking.setdefault(network, []).append(service)
        for network in successors:
            self._older.setdefault(network, []).append(service)
        for network in told.aliased:
            self._aliased.setdefault(network, []).append(service)

    def are_needed(self, network: str) -> bool:
        return network in self._asking

    def to_restart(self, network: str) -> list[str]:
        """The services that have to be restarted next, so that the connector answers for all names in this network."""
        return sorted(set(self._asking.get(network) or self._older.get(network) or self._aliased.get(network, [])))
