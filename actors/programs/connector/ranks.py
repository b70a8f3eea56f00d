"""Gives the replicas on this host their ranks, and remembers them for the time just after Raftyard has started."""

from __future__ import annotations

import os
from contextlib import suppress
from typing import Any

from .json_files import read_json, store_json
from .replicas import Replica, list_services, with_rank

RANKS_FILE, SERVICE_RANKS_FILE = "ranks.json", "service-ranks.json"


class Ranks:
    """The ranks of replicas and services. They are stored in `folder`, for the next connector."""

    def __init__(self, folder: str) -> None:
        self._file = os.path.join(folder, RANKS_FILE)
        self._known: dict[str, str] = {}
        """The rank of each member, by the ID of its container."""
        with suppress(OSError, ValueError):
            self._known = read_json(self._file)
        self._services_file = os.path.join(folder, SERVICE_RANKS_FILE)
        self._of_services: dict[str, dict[str, str]] = {}
        """The rank of each service, by the number of its network and then by its name in lower case."""
        with suppress(OSError, ValueError):
            self._of_services = read_json(self._services_file)

    def fill_in(self, wanted: dict[str, Any]) -> dict[str, Any]:
        """Return `wanted` with the ranks of its services and replicas. A member that has never had a rank does not
        serve."""
        known = {replica["id"]: self._rank_of(replica) for replica in wanted["replicas"] if "rank" in replica}
        if known != self._known:
            self._known = known
            store_json(self._file, known)
        self._follow_services(wanted.get("ranks", {}))
        return wanted | {
            "replicas": [self._add_rank(replica) for replica in wanted["replicas"]],
            "ranks": self._of_services,
        }

    def _follow_services(self, given: dict[str, dict[str, str]]) -> None:
        networks = (self._of_services | given).items()
        known = {number: {name.lower(): rank for name, rank in ranks.items()} for number, ranks in networks if ranks}
        if known != self._of_services:
            self._of_services = known
            store_json(self._services_file, known)

    def _add_rank(self, replica: Replica) -> Replica:
        if "rank" in replica:
            return with_rank(replica, self._known[replica["id"]])
        ranks = [self._of_services.get(network, {}).get(name, "") for network, name in list_services(replica)]
        return with_rank(replica, max(ranks)) if any(ranks) else replica

    def _rank_of(self, member: Replica) -> str:
        return self._known.get(member["id"], "") if member["rank"] is None else str(member["rank"])
