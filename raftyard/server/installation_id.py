"""The ID of an installation. Its replicas carry it, and the names of its anonymous volumes are derived from it, so with
another ID, services would start without their data."""

import re
from collections.abc import Callable, Iterable
from pathlib import Path
from secrets import token_hex
from shlex import quote

import msgspec

from raftyard.actors.runtimes.interface import ReplicaKey
from raftyard.actors.storage.base import StorageDamaged
from raftyard.actors.storage.checked_file import broken
from raftyard.actors.storage.durable_files import PUBLIC, replace_file

FILE = "id"
EMPTY_ID = "id-is-empty"
"""The name of a file that marks the empty ID as correct. Earlier versions continued with an empty ID after a power
cut."""
_ID = re.compile(r"[0-9a-f]{12}")
_CREATED_LATER = ("replicas", "volumes", "connector", "images.json", "network.key", "output.sqlite")


class _Process(msgspec.Struct):
    """A part of `replica.json`."""

    key: ReplicaKey


def installation_id(folder: Path, ids_of_containers: Callable[[], Iterable[str]] = tuple) -> str:
    """Read the ID in the folder of the runtimes, or generate it for a new folder. `ids_of_containers` returns the IDs
    on the containers that were started from that folder. Raises StorageBroken."""
    file = folder / FILE
    with broken(f"{file} cannot be used"):
        if not file.exists() and not any((folder / name).exists() for name in _CREATED_LATER):
            replace_file(file, token_hex(6).encode(), mode=PUBLIC)
        stored = file.read_text(encoding="ascii", errors="replace").strip() if file.exists() else None
        if stored is not None and _ID.fullmatch(stored):
            return stored
        if stored == "" and (folder / EMPTY_ID).exists():
            return ""
        in_use = sorted({*_ids_of_processes(folder), *ids_of_containers()})
        if stored == "" and "" in in_use:
            replace_file(folder / EMPTY_ID, b"This installation has the empty ID.\n", mode=PUBLIC)
            return ""
    if stored is None:
        state = "missing"
    elif stored:
        state = "damaged"
    else:
        state = "empty"
    raise StorageDamaged(
        f"{file} is {state}, and without its ID, this installation cannot find its replicas and anonymous volumes; "
        f"{_remedy(file, in_use)}"
    )


def stored_id(folder: Path) -> str | None:
    """Return the ID in the folder of the runtimes, if it can be read and is intact."""
    try:
        stored = (folder / FILE).read_text(encoding="ascii", errors="replace").strip()
    except OSError:
        return None
    return stored if _ID.fullmatch(stored) else None


def _ids_of_processes(folder: Path) -> Iterable[str]:
    for file in folder.glob("replicas/*/replica.json"):
        try:
            yield msgspec.json.decode(file.read_bytes(), type=_Process).key.home
        except msgspec.DecodeError:
            continue


def _remedy(file: Path, in_use: list[str]) -> str:
    write = f"> {quote(str(file))}"
    if len(in_use) == 1 and in_use[0]:
        return f"its replicas still have it, so put it back with: echo {in_use[0]} {write}"
    labels = f"its replicas have the IDs {', '.join(map(repr, in_use))}" if in_use else "no replica with it was found"
    return (
        f"{labels}. Restore the file from a copy, or start the container engine if it is down. If an earlier version "
        f"has run with the file empty, empty it and create {file.with_name(EMPTY_ID)}. To continue with new, empty "
        f"anonymous volumes: echo {token_hex(6)} {write}"
    )
