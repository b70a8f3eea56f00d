"""Finds the settings that were edited after the containers that mount them had started.

The time of a file only shows that it may have changed, because a checkout or a template rewrites files as they were. So
each mount also gets a digest, which the caller remembers for as long as the mount is known to be unchanged.
"""

import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from functools import partial
from hashlib import sha256
from itertools import islice
from pathlib import Path
from typing import Any, NamedTuple

from raftyard.actors.parsing.compose.like_compose import FINDINGS
from raftyard.actors.parsing.compose.profiles import INACTIVE
from raftyard.actors.projects.binds import Bind, binds_in, list_inherited_binds
from raftyard.actors.projects.errors import ProjectError
from raftyard.actors.projects.local_content import has_data_name
from raftyard.actors.projects.sources import Sources, compose_files, project_folder
from raftyard.actors.runtimes.containers.labels import LABEL
from raftyard.api.client import Client

from .local_engine import LocalEngine, find_local_engine
from .mounted_settings import MAX_FILES, SETTINGS_ENDINGS
from .server_facts import DeployedServices, digest_note

MAX_BYTES = 1 << 20
"""A larger file or directory counts as data."""
_SETTINGS_PLACES = ("/etc/", "/usr/local/etc/")
_SETTINGS_FOLDERS = ("conf", "conf.d", "config", "settings")
_FIRST_START = "/docker-entrypoint-initdb.d"
"""Databases only read this directory while they have no data, so a restart would change nothing."""
_LEFTOVERS = ("~", ".swp", ".swx", ".DS_Store", ".git")
_KERNEL_PLACES = ("/proc/", "/sys/", "/dev/", "/run/", "/var/run/")
"""Nobody edits these files, and reading them may block."""
_MAX_ENTRIES = 1_000
"""How many names of a directory with code are searched for settings."""

Container = Mapping[str, Any]


class MountState(NamedTuple):
    """What a mount contains now, compared with the start of a container."""

    digest: str
    """Covers the contents and the time of that start."""
    newer: list[Path]
    """The files that were written since then. If files were only removed, their directory."""


def note_outdated_services(
    client: Client, sources: Sources, stack: str, document: dict[str, Any], deployed: DeployedServices
) -> None:
    """If a service has left the file, tell the server which others run with settings that have been edited. They may
    still use that service (`actors/state/releases/outdated_services.py`).

    Missing an edit could take a site down, so this looks at more mounts than `select_settings` has."""
    described = {*document["services"], *document.get(INACTIVE, ())}
    if all(name in described or "pre_start_of" in service["spec"] for name, service in deployed.items()):
        return
    lasting = [name for name, service in deployed.items() if service["mode"] in ("replicated", "global")]
    binds = [bind for bind in (*binds_in(document), *list_inherited_binds(document)) if bind.service in lasting]
    if not binds or (engine := find_local_engine(client)) is None:
        return
    states = inspect_running_mounts(client, engine, stack, binds, partial(inspect_any_mount, sources))
    unchanged = client.ask("GET", f"stacks/{stack}").get("shown_notes", ())
    outdated = []
    for service, mounts in states.items():
        if any(state.newer and digest_note(state.digest) not in unchanged for state in mounts):
            outdated.append(service)
    document.setdefault(FINDINGS, {})["outdated"] = outdated


def inspect_running_mounts(
    client: Client,
    engine: LocalEngine,
    stack: str,
    binds: Sequence[Bind],
    inspect: Callable[[Bind, float], MountState | None],
) -> dict[str, list[MountState]]:
    """Compare mounts with the start of the oldest running container of their service. Raises RaftyardError."""
    containers = engine.list_containers({"label": [f"{LABEL}stack={stack}"], "status": ["running"]})
    states = {}
    for service in dict.fromkeys([bind.service for bind in binds]):
        own = _select_replicas(client, containers, f"{stack}_{service}")
        started_s = _find_first_start_s(engine, own)
        if started_s is None:
            continue
        # A file that was sent as a config, or whose mount was rolled back, is not among these.
        targets = {mount["Destination"] for container in own for mount in container["Mounts"]}
        mounted = [bind for bind in binds if bind.service == service and bind.target in targets]
        states[service] = [state for bind in mounted if (state := inspect(bind, started_s))]
    return states


def _select_replicas(client: Client, containers: Sequence[Container], service: str) -> list[Container]:
    """Select the containers of a service, unless an update is stopping them."""
    own = [container for container in containers if container["Labels"].get(f"{LABEL}service") == service]
    if len({container["Labels"].get(f"{LABEL}version") for container in own}) < 2:
        return own
    tasks = client.all(f"services/{service}/tasks")["results"]
    staying = {task.get("replica") for task in tasks if task["desired"] == "RUNNING"}
    return [container for container in own if container["Id"] in staying]


def _find_first_start_s(engine: LocalEngine, containers: Sequence[Container]) -> float | None:
    starts = []
    for container in containers:
        with suppress(ProjectError):  # It has just been removed.
            starts.append(engine.inspect_container(container["Id"])["State"]["StartedAt"])
    return min(map(datetime.fromisoformat, starts)).timestamp() if starts else None


# -- one mount


def select_settings(binds: Sequence[Bind], folder: Path) -> list[Bind]:
    """Select the project's read-only mounts, except for its root and for what a service writes."""
    below_root = [bind for bind in binds if not folder.is_relative_to(bind.source)]
    written = {bind.source for bind in below_root if not bind.read_only}
    read = [bind for bind in below_root if bind.source not in written]
    return [bind for bind in read if not bind.target.startswith(_FIRST_START)]


def inspect_mount(bind: Bind, started_s: float) -> MountState | None:
    """Compare a mount with the start of a container. None if it has code or data, or cannot be read."""
    with suppress(OSError):
        source = Path(bind.source)
        paths = _list_small_tree(source)
        files = [path for path in paths if path.is_file()]
        if not _are_settings(bind, files):
            return None
        digest = sha256(f"{bind.service} {bind.target} {started_s}".encode(errors="replace"))
        for file in files:
            digest.update(os.fsencode(file) + sha256(file.read_bytes()).digest())
        # Unlike the time of modification, this one is new in a copy that preserves times.
        newer = [path for path in paths if max(path.stat().st_ctime, path.lstat().st_ctime) > started_s]
        return MountState(digest.hexdigest(), [path for path in newer if path in files] or newer[:1])
    return None


def inspect_any_mount(sources: Sources, bind: Bind, started_s: float) -> MountState | None:
    """Like `inspect_mount`, but also find the settings at the top of a directory with code, and in its folders of
    settings. A writable directory below the project's root is more likely to hold data."""
    if f"{bind.source}/".startswith(_KERNEL_PLACES) or bind.target.startswith(_FIRST_START):
        return None
    source = Path(bind.source)
    is_root = project_folder(sources).is_relative_to(source)
    if not is_root and (state := inspect_mount(bind, started_s)):
        return state
    if not (is_root or bind.read_only):
        return None
    own_files = [file.resolve() for file in compose_files(sources)]
    newer = []
    for folder in (source, *[source / name for name in _SETTINGS_FOLDERS]):
        with suppress(OSError), os.scandir(folder) as entries:
            files = [Path(entry) for entry in islice(entries, _MAX_ENTRIES) if _is_settings_file(entry, source)]
            newer += [file for file in files if file.stat().st_ctime > started_s and file.resolve() not in own_files]
    return MountState("", newer)


def _is_settings_file(entry: os.DirEntry[str], source: Path) -> bool:
    if not entry.is_file() or entry.name.endswith(_LEFTOVERS) or has_data_name(entry.name):
        return False
    path = Path(entry)
    is_named = entry.name.endswith(SETTINGS_ENDINGS) or path.stem in _SETTINGS_FOLDERS
    return (is_named or path.parent != source) and "compose" not in path.stem


def _list_small_tree(root: Path) -> list[Path]:
    """List a path with all files and directories below it, or nothing if there are too many. Raises OSError."""
    paths = [root]
    for path in paths:
        for entry in _list_entries(path):
            paths.append(entry)
            if len(paths) > MAX_FILES + 1:
                return []
    return sorted(paths)


def _list_entries(path: Path) -> Iterator[Path]:
    if path.is_dir():
        with os.scandir(path) as entries:
            # A link may only have a target in the container.
            yield from (
                Path(entry) for entry in entries if not entry.name.endswith(_LEFTOVERS) and os.path.exists(entry)
            )


def _are_settings(bind: Bind, files: Sequence[Path]) -> bool:
    """Decide by their size, their names and their place whether the files of a mount are settings."""
    if not files or sum(file.stat().st_size for file in files) > MAX_BYTES:
        return False
    if any(has_data_name(file.name) for file in files):
        return False
    if files == [Path(bind.source)] or bind.target.startswith(_SETTINGS_PLACES):
        return True
    if Path(bind.source).name in _SETTINGS_FOLDERS or Path(bind.target).name in _SETTINGS_FOLDERS:
        return True
    return 2 * sum(file.name.endswith(SETTINGS_ENDINGS) for file in files) > len(files)
