"""Remembers the ranks of the members on this host, which Raftyard does not know just after it has started."""

from __future__ import annotations

import os
from contextlib import suppress
from typing import Any

from .json_files import read_json, store_json
from .replicas import Replica, with_rank

RANKS_FILE = "ranks.json"


class Ranks:
    """They are stored in `folder`, for the next connector."""

    def __init__(self, folder: str) -> None:
        self._file = os.path.join(folder, RANKS_FILE)
        self._known: dict[str, str] = {}
        """By the ID of the container."""
        with suppress(OSError, ValueError):
            self._known = read_json(self._file)

    def fill_in(self, wanted: dict[str, Any]) -> dict[str, Any]:
        """With a rank for each member. One that has never had a rank does not serve."""
        known = {one["id"]: self._rank_of(one) for one in wanted["replicas"] if "rank" in one}
        if known != self._known:
            self._known = known
            store_json(self._file, known)
        replicas = [with_rank(one, known[one["id"]]) if "rank" in one else one for one in wanted["replicas"]]
        return wanted | {"replicas": replicas}

    def _rank_of(self, member: Replica) -> str:
        return self._known.get(member["id"], "") if member["rank"] is None else str(member["rank"])
