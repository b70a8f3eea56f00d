"""Recognises database servers, and finds the mount with their files.

A database's own lock does not stop a second server in another container: PostgreSQL's only names a process ID.
"""

import posixpath
import re
from collections.abc import Mapping, Sequence

import msgspec

from ..containers import Mount
from ..directories import contains, normalized
from ..service import ServiceSpec
from ..volumes import is_on_one_engine, name_of, written_mounts
from .commands import (
    has_only_options,
    list_stated_directories,
    names_server,
    runs_server,
    split_command,
    without_entrypoint,
)
from .images import MYSQL, POSTGRES, REDIS, Database, find_database

_OF_TASK = "{{.Task."
"""If a volume's name or path contains such a placeholder, each replica has its own volume."""
_IN_OWN_IMAGES = (POSTGRES, MYSQL)
"""The databases that are also recognised in custom images. The others are not, because unrelated programs use the same
directories."""
_MAJOR = re.compile(r"/var/lib/postgresql/(\d+)")
_SETTINGS_FOLDER = re.compile(r"/etc(/|$)|/(conf|config|conf\.d)/?$")


class DatabaseFiles(msgspec.Struct, frozen=True, kw_only=True):
    """Where a service keeps a database. `location` is the volume or directory with the path in it. It is empty unless
    the service surely runs a server there: backup tools mount the same paths, and often use the same image."""

    mount: Mount
    location: str = ""
    database: Database = POSTGRES
    is_server: bool = False
    """Whether the service runs a server. This is also true for a server without a `location`, whose configuration may
    name other files."""
    own_folder: str = ""
    """The name of the folder within the mount that the service has chosen for the files. Empty if it has chosen
    none."""

    @property
    def is_in_network(self) -> bool:
        """Whether replicas on other hosts would have the same files."""
        by_driver = msgspec.structs.replace(self.mount, anywhere=False)  # That also marks a cache on each host.
        return "{{" not in self.mount.source and not is_on_one_engine(by_driver)

    def is_served_by(self, other: DatabaseFiles | None) -> bool:
        """Check whether another service is a second server on these files."""
        return other is not None and self.location == other.location != ""

    def is_served_by_container(self, image: str, command: Sequence[str], env: Mapping[str, str]) -> bool:
        """Check whether a container that writes to the same mount is a server on these files. `command` is complete,
        with its entrypoint."""
        database, words = self.database, split_command(command)
        arguments = without_entrypoint(words)
        stated = list_stated_directories(database, env, words)
        if self.own_folder and stated and self.own_folder not in [_name_folder(path) for _, path in stated]:
            return False
        if "--sentinel" in words:
            return False
        if names_server(database, words):
            return True
        if find_database(image) is database:
            is_bitnami_server = bool(arguments) and arguments[0].endswith("/run.sh") and "bitnami" in arguments[0]
            return is_bitnami_server or runs_server(database, arguments)
        # An image that was built from the database's has its variables, and passes options to the server.
        return bool(stated and arguments) and runs_server(database, arguments)


def find_database_files(spec: ServiceSpec, stack: str = "", image_command: Sequence[str] = ()) -> DatabaseFiles | None:
    """Find the database files that all replicas of a service would share. None for all other services.

    `image_command` is what the image runs by default. Only hosts know it, see `depends_on_image_command`.
    """
    if not spec.volumes or spec.is_job or spec.standbys:
        return None
    database, words = find_database(spec.image), _split_own_command(spec)
    if database is None:
        if image_command and has_only_options(words):
            words = [*split_command(image_command), *words]
        return _find_in_own_image(spec, stack, words)
    is_server = runs_server(database, words)
    if database is REDIS and (not is_server or "--sentinel" in words):
        return None
    files = _find_common_files(database, spec, stack, words)
    if files is None:
        return None
    if not is_server:
        return DatabaseFiles(mount=files.mount, database=database)
    # Redis servers can share a directory if their configurations name different files.
    may_differ = database is REDIS and any(word.endswith((".conf", "filename")) for word in words)
    return msgspec.structs.replace(files, location="") if may_differ else files


def depends_on_image_command(spec: ServiceSpec) -> bool:
    """Check whether only the command of its image can tell if a service runs a database server on its volumes."""
    is_unknown = bool(spec.image and spec.volumes) and find_database(spec.image) is None
    return is_unknown and has_only_options(_split_own_command(spec))


def is_database_server(spec: ServiceSpec) -> bool:
    """Check whether a service runs the server of a database, with or without a mount for its files."""
    if spec.is_job or spec.standbys:
        return False
    if (database := find_database(spec.image)) is not None:
        return runs_server(database, _split_own_command(spec))
    if not spec.volumes:
        return False
    words = _split_own_command(spec)
    files = _find_in_own_image(spec, "", words)
    return files is not None and runs_server(files.database, words)


def is_lasting_database(spec: ServiceSpec) -> bool:
    """Check whether a service is a database server that is meant to run indefinitely. An import may also run a server
    for a while, or be built from a database's image, but must not be repeated."""
    if not is_database_server(spec):
        return False
    if spec.ports or spec.expose or spec.has_health_check:
        return True
    words = _split_own_command(spec)
    return not depends_on_image_command(spec) and {"&", "pg_ctl", "--single", "--repair"}.isdisjoint(words)


def _split_own_command(spec: ServiceSpec) -> list[str]:
    return split_command((*(spec.entrypoint or ()), *spec.command)) if spec.entrypoint or spec.command else []


def _find_in_own_image(spec: ServiceSpec, stack: str, words: list[str]) -> DatabaseFiles | None:
    """Recognise an image that was built from a database's by its command, or else by its mount. The mount alone is a
    guess, which `shared` overrules."""
    for database in _IN_OWN_IMAGES:
        is_server = bool(words) and names_server(database, words)
        files = _find_common_files(database, spec, stack, words if is_server else [])
        if files is None:
            continue
        if is_server:
            return files
        if not files.mount.shared and re.search("postgres|mysql|mariadb|pgdata", files.mount.target):
            return DatabaseFiles(mount=files.mount, database=database)
    return None


def _find_common_files(database: Database, spec: ServiceSpec, stack: str, words: list[str]) -> DatabaseFiles | None:
    """Find the innermost mount with the files of a server, unless each replica has its own files there."""
    stated = _find_stated_directory(database, spec, words)
    paths = [stated] if stated else _list_usual_directories(database, spec)
    pairs = [(mount, path) for path in paths for mount in spec.volumes if contains(normalized(mount.target), path)]
    if not pairs:
        return None
    mount, path = max(pairs, key=lambda pair: len(pair[0].target))
    if mount not in written_mounts(spec) or _OF_TASK in mount.source or "{{" in path or "$" in path:
        return None
    below = path.removeprefix(normalized(mount.target))
    return DatabaseFiles(
        mount=mount,
        location=name_of(mount, stack) + (mount.subpath and f"/{mount.subpath}") + below,
        database=database,
        is_server=True,
        own_folder=_name_folder(below) if stated else "",
    )


def _find_stated_directory(database: Database, spec: ServiceSpec, words: list[str]) -> str:
    """Return the directory that the spec names for the files, or nothing."""
    for name, value in reversed(list_stated_directories(database, spec.env, words)):
        path = normalized(value)
        if name != "-D" or not _holds_only_settings(spec, path):
            return path
    return ""


def _holds_only_settings(spec: ServiceSpec, path: str) -> bool:
    """Check whether `postgres -D` names a folder of settings, which leaves the files in their usual place."""
    is_in_mount = [contains(normalized(mount.target), path) for mount in written_mounts(spec)]
    if not any(is_in_mount):
        return "{{" not in path
    # Settings are often mounted without `ro`. The files then need another mount.
    return _SETTINGS_FOLDER.search(path) is not None and not all(is_in_mount)


def _list_usual_directories(database: Database, spec: ServiceSpec) -> list[str]:
    """List where the images of a database keep its files. A mount shows which major version is meant."""
    directories = database.directories
    if database is POSTGRES:
        major = _MAJOR.search(" ".join([mount.target for mount in spec.volumes]))
        directories = directories.replace("{major}", major[1] if major else "18")
    return directories.split()


def _name_folder(path: str) -> str:
    return posixpath.basename(path.rstrip("/"))
