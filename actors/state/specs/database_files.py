"""Recognises database servers, and finds the mount with their files.

A database's own lock does not stop a second server in another container: PostgreSQL's only names a process ID.
"""

from __future__ import annotations

import posixpath
import re
from itertools import pairwise

import msgspec

from .containers import Mount
from .database_images import MYSQL, POSTGRES, REDIS, Database, find_database
from .directories import contains, normalized
from .service import ServiceSpec
from .volumes import is_on_one_engine, name_of, written_mounts

_OF_TASK = "{{.Task."
"""With such a placeholder in a name or path, each replica has its own."""
_BEFORE_PROGRAM = re.compile(r"exec|then|else|--|-[elux]*c[elux]*|[;&\n]|.*\.sh")
"""The words of a command after which a program is named."""


class DatabaseFiles(msgspec.Struct, frozen=True, kw_only=True):
    """Where a service keeps a database. `location` is the volume or directory with the path in it. It is empty unless
    the service surely runs a server there: backup tools mount the same paths, and often use the same image."""

    mount: Mount
    location: str = ""

    @property
    def is_in_network(self) -> bool:
        """Whether replicas on other hosts would have the same files."""
        by_driver = msgspec.structs.replace(self.mount, anywhere=False)  # That also marks a cache on each host.
        return "{{" not in self.mount.source and not is_on_one_engine(by_driver)

    def is_served_by(self, other: DatabaseFiles | None) -> bool:
        """Check whether another service is a second server on these files."""
        return other is not None and self.location == other.location != ""


def find_database_files(spec: ServiceSpec, stack: str = "") -> DatabaseFiles | None:
    """Find the database files that all replicas of a service would share. None for all other services."""
    if not spec.volumes or spec.is_job or spec.standbys:
        return None
    database = find_database(spec.image)
    if database is None:
        return _find_in_own_image(spec)
    words = _split_command(spec)
    is_server = _runs_server(database, words)
    if database is REDIS and (not is_server or "--sentinel" in words):
        return None
    files = _find_common_files(spec, stack, _list_directories(database, spec, words))
    # Redis servers can share a directory if their configurations name different files.
    may_differ = database is REDIS and any(word.endswith((".conf", "filename")) for word in words)
    return files if files is None or (is_server and not may_differ) else DatabaseFiles(mount=files.mount)


def is_database_server(spec: ServiceSpec) -> bool:
    """Check whether a service runs the server of a database, with or without a mount for its files."""
    if spec.is_job or spec.standbys:
        return False
    if (database := find_database(spec.image)) is not None:
        return _runs_server(database, _split_command(spec))
    if not spec.volumes or _find_in_own_image(spec) is None:
        return False
    return any(_runs_server(database, _split_command(spec)) for database in (POSTGRES, MYSQL))


def _split_command(spec: ServiceSpec) -> list[str]:
    return re.findall(r"[;&|\n]|[^\s;&|='\"]+", " ".join((*(spec.entrypoint or ()), *spec.command)))


def _find_in_own_image(spec: ServiceSpec) -> DatabaseFiles | None:
    """Recognise an image that was built from a database's by its mount. That is a guess, which `shared` overrules."""
    for database in (POSTGRES, MYSQL):  # Other programs use the directories of the others, too.
        files = _find_common_files(spec, "", _list_directories(database, spec, []))
        if files and not files.mount.shared and re.search("postgres|mysql|mariadb|pgdata", files.mount.target):
            return DatabaseFiles(mount=files.mount)
    return None


def _runs_server(database: Database, words: list[str]) -> bool:
    """Check whether a command only has options for the server, or starts it. `pg_dump -U postgres` does neither."""
    if not words or words[0].startswith("-"):
        return True
    for before, word in pairwise(["exec", *words]):
        if _BEFORE_PROGRAM.fullmatch(before) and posixpath.basename(word) in database.programs.split():
            return True
    return False


def _list_directories(database: Database, spec: ServiceSpec, words: list[str]) -> list[str]:
    """List where the files may be: in the directory that the spec names, or else in a usual one."""
    settings = database.settings.split()
    stated = [value for name, value in (*spec.env.items(), *pairwise(words)) if name in settings and value]
    return [normalized(stated[-1])] if stated else database.directories.split()


def _find_common_files(spec: ServiceSpec, stack: str, paths: list[str]) -> DatabaseFiles | None:
    """Find the innermost mount with one of these directories, unless each replica has its own files there."""
    pairs = [(mount, path) for path in paths for mount in spec.volumes if contains(normalized(mount.target), path)]
    if not pairs:
        return None
    mount, path = max(pairs, key=lambda pair: len(pair[0].target))
    if mount not in written_mounts(spec) or _OF_TASK in mount.source or "{{" in path or "$" in path:
        return None
    return DatabaseFiles(mount=mount, location=name_of(mount, stack) + path.removeprefix(normalized(mount.target)))
