"""Stores the output of replicas that have ended on the disk of their host, where it can still be read and searched.

All engines of a host share an SQLite database, which contains the compressed lines of each replica. If the program ends
before a stored replica is removed, the replica is stored again, in the same row. The oldest rows are deleted first.
"""

from __future__ import annotations

import logging
import os
import re
import shutil
import sqlite3
import time
import zlib
from collections.abc import Callable, Collection
from contextlib import suppress
from pathlib import Path
from threading import Lock
from typing import TypeVar
from weakref import finalize

import msgspec

from ..messages import ReadOutput
from .interface import EndedOutput, ObservedReplica, OutputLine, ReplicaKey
from .last_output import end_of, matching

OUTPUT = "output.sqlite"
"""The name of the database, in the directory of the runtimes."""
LINES = 10_000
"""The limit for each replica, which is also the most that a client can request of one."""
_SEARCH_S = 3.0
"""The front door does not wait much longer."""
_MOST_LINES = 20_000
_MOST_BYTES = 8 << 20
"""An answer with more is not extended. Messages between hosts have a limit."""
_DISK_SHARE = 10
_MIB = 1 << 20
_NS_PER_DAY = 86_400 * 10**9
_IN_JSON = re.compile(r"[ !#-\[\]-~]+")
"""Text that is the same in JSON."""
_SCHEMA = """
    PRAGMA auto_vacuum = FULL;
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = NORMAL;
    PRAGMA journal_size_limit = 16777216;
    CREATE TABLE IF NOT EXISTS output (
        id INTEGER PRIMARY KEY, cluster TEXT, task INTEGER, service TEXT, slot INTEGER, stack TEXT, node TEXT,
        ended_ns INTEGER, last_ns INTEGER, size INTEGER, lines BLOB, UNIQUE (cluster, task));
    CREATE INDEX IF NOT EXISTS by_service ON output (cluster, service, task);
    CREATE INDEX IF NOT EXISTS by_end ON output (ended_ns, id, size);
"""
_logger = logging.getLogger("raftyard")
_Found = TypeVar("_Found")


class OutputLimits(msgspec.Struct, frozen=True, kw_only=True):
    """How much is stored. Together, it never takes more than a tenth of the available space."""

    days: int = 7
    """0: nothing is stored."""
    total_mib: int = 1024
    replica_mib: int = 4
    """Before it is compressed."""


class OutputStore:
    """The database in `file`. The methods block, can be called by several threads at once, and do not raise errors of
    the disk: a replica is removed even if its output cannot be stored."""

    def __init__(
        self, file: Path, limits: OutputLimits | None = None, wall_ns: Callable[[], int] = time.time_ns
    ) -> None:
        self._file = file
        self._limits = limits or OutputLimits()
        self._wall_ns = wall_ns
        self._lock = Lock()
        self._database: sqlite3.Connection | None = None

    def keep(self, seen: ObservedReplica, lines: tuple[OutputLine, ...]) -> tuple[OutputLine, ...]:
        """Store the last lines of a replica that is about to be removed, and return them."""
        if not self._limits.days:
            return lines
        lines, now_ns = end_of(lines, self._limits.replica_mib * _MIB), self._wall_ns()
        data = zlib.compress(msgspec.json.encode(lines), 1)
        row = {
            "cluster": seen.key.cluster,
            "task": seen.key.task,
            "service": seen.service,
            "slot": seen.slot,
            "stack": seen.stack,
            "node": seen.node,
            "version": seen.version,
            "ended_ns": now_ns,
            "last_ns": lines[-1].time_ns if lines else now_ns,
            "size": len(data),
            "lines": data,
        }
        values = ", ".join([f":{name}" for name in row])

        def store(database: sqlite3.Connection) -> None:
            database.execute(f"INSERT OR REPLACE INTO output ({', '.join(row)}) VALUES ({values})", row)
            self._delete_oldest(database, now_ns)

        self._run(store, None)
        return lines

    def _delete_oldest(self, database: sqlite3.Connection, now_ns: int) -> None:
        database.execute("DELETE FROM output WHERE ended_ns <= ?", (self._begin_ns(now_ns),))
        pages, unused, page_bytes = [
            database.execute(f"PRAGMA {name}").fetchone()[0] for name in ("page_count", "freelist_count", "page_size")
        ]
        used = (pages - unused) * page_bytes
        available = used + shutil.disk_usage(self._file.parent).free
        excess = used - min(self._limits.total_mib * _MIB, available // _DISK_SHARE)
        gone = []
        if excess > 0:
            for id, size in database.execute("SELECT id, size FROM output ORDER BY ended_ns, id"):
                gone.append((id,))
                excess -= size
                if excess <= 0:
                    break
        database.executemany("DELETE FROM output WHERE id = ?", gone)

    def _begin_ns(self, now_ns: int) -> int:
        return now_ns - self._limits.days * _NS_PER_DAY

    def find(self, asked: ReadOutput, there: Collection[int] = ()) -> EndedOutput:
        """The lines that match, without those of the tasks `there`. If it is too much, the newest replicas count."""
        until_s = time.monotonic() + _SEARCH_S
        outputs: list[tuple[ObservedReplica, tuple[OutputLine, ...]]] = []
        slots: dict[int, None] = {}
        count = size = 0
        for id, seen in self._replicas(asked):
            if seen.key.task in there or (asked.is_previous and seen.slot in slots):
                continue
            if time.monotonic() > until_s or count > _MOST_LINES or size > _MOST_BYTES:
                return EndedOutput(found=tuple(outputs), is_complete=False)
            lines = self._lines(id, asked.search.lower())
            lines = matching([line for line in lines if line.time_ns > asked.since_ns], asked)
            outputs.append((seen, lines))
            slots[seen.slot] = None
            count += len(lines)
            size += sum([len(line.text.encode()) for line in lines])
        return EndedOutput(found=tuple(outputs))

    def _replicas(self, asked: ReadOutput) -> list[tuple[int, ObservedReplica]]:
        """The rows of the replicas that match, newest first, with what is still known of the replicas."""
        terms: dict[str, object] = {
            "cluster = ?": asked.cluster,
            "ended_ns > ?": self._begin_ns(self._wall_ns()),
            "last_ns > ?": asked.since_ns,
            "service = ?" if asked.task is None else "task = ?": asked.service if asked.task is None else asked.task,
        }
        if asked.slot is not None:
            terms["slot = ?"] = asked.slot
        if asked.stacks is not None:
            terms["stack IN (SELECT value FROM json_each(?))"] = msgspec.json.encode(asked.stacks).decode()
        columns = "id, task, service, slot, node, version"
        query = f"SELECT {columns} FROM output WHERE {' AND '.join(terms)} ORDER BY task DESC"
        rows: list[tuple[int, int, str, int, str, int]] = []
        if self._file.exists():
            rows = self._run(lambda database: database.execute(query, tuple(terms.values())).fetchall(), rows)
        return [
            (
                id,
                ObservedReplica(
                    id="",
                    key=ReplicaKey("", asked.cluster, task),
                    kind="container",
                    state="ended",
                    digest="",
                    service=service,
                    slot=slot,
                    node=node,
                    version=version,
                ),
            )
            for id, task, service, slot, node, version in rows
        ]

    def _lines(self, id: int, search: str) -> tuple[OutputLine, ...]:
        """All lines, or none if no line contains the text."""
        query = "SELECT lines FROM output WHERE id = ?"
        row = self._run(lambda database: database.execute(query, (id,)).fetchone(), None)
        if row is None:
            return ()
        try:
            data = zlib.decompress(row[0])
            # Decoding takes longer than this. Other characters may look different in JSON.
            if _IN_JSON.fullmatch(search) and search.encode() not in data.lower():
                return ()
            return msgspec.json.decode(data, type=tuple[OutputLine, ...])
        except (zlib.error, msgspec.DecodeError, TypeError):
            _logger.warning("stored output is damaged, and left out file=%s row=%s", self._file, id)
            return ()

    def _run(self, use: Callable[[sqlite3.Connection], _Found], otherwise: _Found) -> _Found:
        """What `use` returns in a transaction, or `otherwise` after an error, which is logged."""
        with self._lock:
            try:
                if self._database is None:
                    self._database = self._opened()
                with self._database:
                    return use(self._database)
            except (sqlite3.Error, OSError) as error:
                _logger.warning("output of ended replicas is not accessible file=%s reason=%s", self._file, error)
                # Other errors have classes of their own, and may pass, such as a full disk.
                if type(error) is sqlite3.DatabaseError:
                    self._set_aside()
                return otherwise

    def _opened(self) -> sqlite3.Connection:
        # Only the owner may read it, and SQLite gives its other files the same mode.
        os.close(os.open(self._file, os.O_CREAT | os.O_RDWR, 0o600))
        database = sqlite3.connect(self._file, timeout=1.0, check_same_thread=False)
        finalize(self, database.close)
        database.executescript(_SCHEMA)
        # Files of earlier releases lack this column. Those releases can still use a file that has it.
        if all(name != "version" for _, name, *_ in database.execute("PRAGMA table_info(output)").fetchall()):
            database.execute("ALTER TABLE output ADD COLUMN version INTEGER NOT NULL DEFAULT 0")
        return database

    def _set_aside(self) -> None:
        """Begin with a new file instead of a damaged one, which remains until the next one is damaged."""
        if self._database is not None:
            self._database.close()
            self._database = None
        with suppress(OSError):
            for end in ("-wal", "-shm"):
                self._file.with_name(f"{self._file.name}{end}").unlink(missing_ok=True)
            self._file.replace(self._file.with_name(f"{self._file.name}.damaged"))
