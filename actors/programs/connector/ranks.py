"""Remembers the ranks of the members on this host, which Raftyard does not know just after it has started."""

from __future__ import annotations

import json
from contextlib import suppress
from pathlib import Path
from typing import Any

from .replicas import Replica, with_rank

RANKS_FILE = "ranks.json"


class Ranks:
    """They are stored in `folder`, for the next connector."""

    def __init__(self, folder: Path) -> None:
        self._file = folder / RANKS_FILE
        self._known: dict[str, str] = {}
        """By the ID of the container."""
        with suppress(OSError, ValueError):
            self._known = json.loads(self._file.read_text())

    def fill_in(self, wanted: dict[str, Any]) -> dict[str, Any]:
        """With a rank for each member. One that has never had a rank does not serve."""
        known = {one["id"]: self._rank_of(one) for one in wanted["replicas"] if "rank" in one}
        if known != self._known:
            self._known = known
            self._store()
        replicas = [with_rank(one, known[one["id"]]) if "rank" in one else one for one in wanted["replicas"]]
        return wanted | {"replicas": replicas}

    def _rank_of(self, member: Replica) -> str:
        return self._known.get(member["id"], "") if member["rank"] is None else str(member["rank"])

    def _store(self) -> None:
        """A full disk must not keep clients from a new primary."""
        with suppress(OSError):
            new = self._file.with_suffix(".new")
            new.write_text(json.dumps(self._known))
            new.replace(self._file)
