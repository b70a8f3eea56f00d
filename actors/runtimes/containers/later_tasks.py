"""Stores which task a container belongs to after it was started again, since its labels cannot change.

If the file is lost, such a container seems to belong to an old task, and is replaced.
"""

import logging
from collections.abc import Collection, Mapping
from contextlib import suppress
from pathlib import Path
from threading import Lock
from typing import Any

import msgspec

from ...storage.durable_files import make_folder, replace_file
from .labels import LABEL

_logger = logging.getLogger("raftyard")


class LaterTask(msgspec.Struct, frozen=True, kw_only=True):
    """The task that a restarted container belongs to. `since_ns` is when its previous run ended, since 1970. Earlier
    output belongs to earlier tasks."""

    task: int
    node: str
    since_ns: int
    version: int = 0
    """The version, which a restart changes. 0 means the version in the labels."""


class LaterTasks:
    """The current tasks of restarted containers, by container ID. Safe to use from several threads."""

    def __init__(self, file: Path) -> None:
        self._file = file
        self._lock = Lock()
        self.known: Mapping[str, LaterTask] = {}
        """Replaced by a new object after each change."""
        with suppress(OSError, msgspec.DecodeError):
            self.known = msgspec.json.decode(file.read_bytes(), type=dict[str, LaterTask])

    def record(self, id: str, later: LaterTask, existing: Collection[str]) -> None:
        """Give a container to a task, and forget removed containers. A full disk does not prevent this."""
        with self._lock:
            self.known = {other: task for other, task in self.known.items() if other in existing} | {id: later}
            try:
                make_folder(self._file.parent)
                replace_file(self._file, msgspec.json.encode(self.known))
            except OSError as error:
                _logger.warning("a restart of Raftyard will replace a container id=%s reason=%s", id[:12], error)

    def relabelled(self, row: Mapping[str, Any]) -> Mapping[str, Any]:
        """Return a row of the engine's list with the labels of its current task, and what preceded that task."""
        later = self.known.get(row["Id"])
        if later is None:
            return row
        labels = row["Labels"] | {f"{LABEL}task": str(later.task), f"{LABEL}node": later.node}
        if later.version:
            labels[f"{LABEL}version"] = str(later.version)
        return {**row, "Labels": labels, "FirstTask": int(row["Labels"][f"{LABEL}task"]), "ResumedNs": later.since_ns}
