"""What the backups of a database need. The table of databases can grow, so none of this is used in `apply`."""

import re
from collections.abc import Iterable, Sequence
from itertools import pairwise

from msgspec.structs import replace

from ..backups import RedisServer, VolumeBackup
from ..containers import Mount
from ..directories import contains, normalized
from ..service import ServiceSpec
from ..volumes import is_among, name_of, written_mounts
from .files import find_database_files, is_database_server
from .images import REDIS, find_database

REDIS_PORT = "6379"


def find_data_mount(spec: ServiceSpec, anonymous: Sequence[str] = ()) -> Mount | None:
    """Find the mount with the files of a database, also if each replica has its own. `anonymous` are the paths of
    volumes without a name. For one of these, the result has no `source`."""
    stated = {normalized(mount.target): mount for mount in spec.volumes}
    mounts = stated | {path: Mount(target=path) for path in map(normalized, anonymous) if path not in stated}
    # `find_database_files` only looks at named mounts that all replicas share.
    shared = [
        replace(mount, source=mount.source.replace("{{", "") or "anonymous", shared=False) for mount in mounts.values()
    ]
    files = find_database_files(replace(spec, volumes=tuple(shared), standbys=0))
    return None if files is None else mounts[normalized(files.mount.target)]


def is_data_path(spec: ServiceSpec, path: str) -> bool:
    """Check whether an anonymous volume at this path would have the files of a database, even inside another mount."""
    mount = find_data_mount(spec, [path]) if is_database_server(spec) else None
    return mount is not None and not mount.source and normalized(mount.target) == normalized(path)


def holds_database(source: str, specs: Iterable[ServiceSpec]) -> bool:
    """Check whether one of these services keeps a database in the volume or directory with this `source`. If we do not
    recognise a server's directory, it may be in any of its mounts."""
    for spec in specs:
        if (mount := find_data_mount(spec)) is not None:
            mounts: Sequence[Mount] = (mount,)
        else:
            mounts = written_mounts(spec) if is_database_server(spec) else ()
        if any(contains(source, mount.source) for mount in mounts):
            return True
    return False


def list_unpaused_databases(specs: Sequence[ServiceSpec]) -> list[VolumeBackup]:
    """List the backups of a stack that copy a database while it writes. One that has a `before` command is taken to
    be dumped."""
    not_dumped = [spec for spec in specs if not any(backup.before for backup in spec.backups)]
    unpaused = [backup for spec in specs for backup in spec.backups if backup.never_pause and not backup.before]
    return [backup for backup in unpaused if holds_database(backup.volume, not_dumped)]


def find_redis_to_save(name: str, spec: ServiceSpec, stack: str, volume: str) -> RedisServer | None:
    """Describe a service if it is a Redis server whose files in this volume can lag behind its memory."""
    if find_database(spec.image) is not REDIS:
        return None
    mount = find_data_mount(spec)
    own = "" if mount is None or not mount.source else name_of(mount, stack)
    if not own or not (contains(volume, own) or is_among(volume, (own,))):
        return None
    if has_append_only_file(spec):
        return None
    options = _read_redis_options(spec)
    return RedisServer(service=name, port=options.get("--port", REDIS_PORT), password=options.get("--requirepass", ""))


def has_append_only_file(spec: ServiceSpec) -> bool:
    """Check whether a service is a Redis server that is told to log its writes. It then loads no snapshot."""
    return find_database(spec.image) is REDIS and _read_redis_options(spec).get("--appendonly", "").lower() == "yes"


def _read_redis_options(spec: ServiceSpec) -> dict[str, str]:
    words = [*(spec.entrypoint or ()), *spec.command]
    programs = [word.partition(" ")[0] for word in words if " " in word]
    if "-c" in words or "redis-server" in programs:
        words = re.findall(r"[^\s'\"]+", " ".join(words))  # A shell splits them.
    return dict(pairwise([*words, *spec.env.get("REDIS_ARGS", "").split()]))
