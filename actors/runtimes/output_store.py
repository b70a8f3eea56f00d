"""Stores the output of replicas that have ended on the disk of their host, where it can still be read and searched.

All engines of a host share an SQLite database, which contains the compressed lines of each replica. If the program ends
before a stored replica is removed, the replica is stored again, in the same row. The oldest rows are deleted first.
"""

import logging
import os
import shutil
import sqlite3
import time
import zlib
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from threading import Lock
from typing import Any
from weakref import finalize

import msgspec

from ..messages import ReadOutput
from .interface import EndedRun, ObservedReplica, OutputLine, ReplicaKey
from .last_output import end_of

OUTPUT = "output.sqlite"
"""The name of the database, in the directory of the runtimes."""
LINES = 10_000
"""How many lines are stored of each replica."""
_MAX_RECENT_RUNS = 200
"""How many runs are considered, unless a query asks for ended runs."""
_DISK_SHARE = 10
_MIB = 1 << 20
_NS_PER_DAY = 86_400 * 10**9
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
_LATER_COLUMNS = {
    "version": "INTEGER NOT NULL DEFAULT 0",
    "number": "INTEGER NOT NULL DEFAULT 0",
    "is_cut": "INTEGER NOT NULL DEFAULT 0",
    "engine": "TEXT NOT NULL DEFAULT ''",
}
"""The columns that the files of earlier releases lack. Those releases can still use a file that has them."""
_logger = logging.getLogger("raftyard")


class OutputLimits(msgspec.Struct, frozen=True, kw_only=True):
    """How much is stored. Together, it never takes more than a tenth of the available space."""

    days: int = 7
    """For how long output is stored. With 0, nothing is stored."""
    total_mib: int = 1024
    replica_mib: int = 4
    """The limit for each replica's output, before it is compressed."""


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

    def keep(self, seen: ObservedReplica, lines: tuple[OutputLine, ...], engine: str = "") -> tuple[OutputLine, ...]:
        """Store the last lines of a replica that is about to be removed, and return them."""
        if not self._limits.days:
            return lines
        last = end_of(lines[-LINES:], self._limits.replica_mib * _MIB)
        now_ns = self._wall_ns()
        data = zlib.compress(msgspec.json.encode(last), 1)
        row = {
            "cluster": seen.key.cluster,
            "task": seen.key.task,
            "service": seen.service,
            "slot": seen.slot,
            "stack": seen.stack,
            "node": seen.node,
            "version": seen.version,
            "number": seen.number,
            "is_cut": len(last) < len(lines),
            "engine": engine,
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

    def find(self, asked: ReadOutput, engine: str = "") -> list[EndedRun]:
        """List the runs of this engine that match a log query, newest first."""
        terms: dict[str, object] = {
            "cluster = ?": asked.cluster,
            "engine IN ('', ?)": engine,
            "ended_ns > ?": self._begin_ns(self._wall_ns()),
            "last_ns > ?": asked.since_ns,
            "service = ?" if asked.task is None else "task = ?": asked.service if asked.task is None else asked.task,
        }
        if asked.slot is not None:
            terms["? IN (slot, nullif(number, 0))"] = asked.slot
        if asked.stacks is not None:
            terms["stack IN (SELECT value FROM json_each(?))"] = msgspec.json.encode(asked.stacks).decode()
        columns = "last_ns, is_cut, task, service, slot, number, node, version"
        query = f"SELECT {columns} FROM output WHERE {' AND '.join(terms)} ORDER BY task DESC"
        if not (asked.with_ended or asked.is_previous):
            query += f" LIMIT {_MAX_RECENT_RUNS}"
        rows: list[Any] = []
        if self._file.exists():
            rows = self._run(lambda database: database.execute(query, tuple(terms.values())).fetchall(), rows)
        runs = []
        for last_ns, is_cut, task, service, slot, number, node, version in rows:
            replica = ObservedReplica(
                id="",
                key=ReplicaKey("", asked.cluster, task),
                kind="container",
                state="ended",
                digest="",
                service=service,
                slot=slot,
                number=number,
                node=node,
                version=version,
            )
            runs.append(EndedRun(replica=replica, last_ns=last_ns, is_cut=bool(is_cut)))
        return runs

    def read_lines(self, run: EndedRun) -> tuple[OutputLine, ...] | None:
        """Read the lines of a run. None if they are damaged, or were deleted since it was found."""
        query = "SELECT lines FROM output WHERE cluster = ? AND task = ?"
        key = (run.replica.key.cluster, run.task)
        row = self._run(lambda database: database.execute(query, key).fetchone(), None)
        if row is None:
            return None
        try:
            return msgspec.json.decode(zlib.decompress(row[0]), type=tuple[OutputLine, ...])
        except zlib.error, msgspec.DecodeError, TypeError:
            _logger.warning("stored output is damaged, and left out file=%s task=%s", self._file, run.task)
            return None

    def _run[Found](self, use: Callable[[sqlite3.Connection], Found], otherwise: Found) -> Found:
        """Call `use` in a transaction, and return its result. After an error, log it and return `otherwise`."""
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
        columns = [name for _, name, *_ in database.execute("PRAGMA table_info(output)").fetchall()]
        for name, definition in _LATER_COLUMNS.items():
            if name not in columns:
                database.execute(f"ALTER TABLE output ADD COLUMN {name} {definition}")
        return database

    def _set_aside(self) -> None:
        """Move a damaged database aside, so that a new one is created. Only the most recent damaged file is kept."""
        if self._database is not None:
            self._database.close()
            self._database = None
        with suppress(OSError):
            for end in ("-wal", "-shm"):
                self._file.with_name(f"{self._file.name}{end}").unlink(missing_ok=True)
            self._file.replace(self._file.with_name(f"{self._file.name}.damaged"))
