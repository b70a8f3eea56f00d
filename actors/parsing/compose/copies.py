"""Reads `x-raftyard: {copies: 2}` at the top level of a Compose file, and finds that key in wrong places."""

from collections.abc import Mapping

from ..errors import InvalidCall, unknown
from .values import kind_of

_COUNTS = (1, 2, 3)
_HOW = "write `x-raftyard: {copies: 2}` at the top level of the file, without indentation"


def read_copies(document: object) -> int:
    """Return how many hosts should have the data of the stack. Raises InvalidCall."""
    if not isinstance(document, Mapping):
        return 1
    _check_places(document)
    ours = document.get("x-raftyard")
    if ours is None:
        return 1
    if not isinstance(ours, Mapping):
        raise InvalidCall("$.x-raftyard", f"expected an object, got {kind_of(ours)}", _HOW)
    for key in [str(key)[:100] for key in ours if key not in ("copies", "like_compose", "docker_networks")]:
        if key.lower().startswith("cop"):
            raise unknown("key", key, ("copies",), "$.x-raftyard")
        hint = f"put an x-raftyard with {key} below the name of its service or volume"
        what = f"the only settings of a whole stack are copies, like_compose and docker_networks, not {key}"
        raise InvalidCall(f"$.x-raftyard.{key}", what, hint)
    given = ours.get("copies", 1)
    if not (type(given) is int and given in _COUNTS) and given not in map(str, _COUNTS):
        hint = "write `copies: 2` to keep the data on two hosts, 3 for three hosts, or 1 for no copies"
        raise InvalidCall("$.x-raftyard.copies", f"expected 1, 2 or 3, got {kind_of(given)}", hint)
    return int(given)


def refuse_copies_in(part: object, path: str) -> None:
    """Raise InvalidCall if this part of a document, or its `x-raftyard`, contains the key `copies`."""
    if isinstance(part, Mapping):
        for place, keys in ((path, part), (f"{path}.x-raftyard", part.get("x-raftyard"))):
            if isinstance(keys, Mapping) and "copies" in keys:
                raise InvalidCall(f"{place}.copies", "copies applies to all volumes of a stack together", _HOW)


def _check_places(document: Mapping[object, object]) -> None:
    """Refuse `copies` in the wrong place. Compose ignores extensions wherever they are, so a wrong indentation would
    silently leave the data uncopied."""
    if "copies" in document:
        raise InvalidCall("$.copies", "copies belongs to x-raftyard", _HOW)
    for section in ("services", "volumes", "networks", "secrets", "configs"):
        parts = document.get(section)
        if not isinstance(parts, Mapping):
            continue
        for name, part in parts.items():
            refuse_copies_in(part, f"$.{section}.{name}")
            if isinstance(part, Mapping):
                refuse_copies_in(part.get("deploy"), f"$.{section}.{name}.deploy")
    for key, part in document.items():
        if key != "x-raftyard" and "raft" in str(key).lower() and isinstance(part, Mapping) and "copies" in part:
            raise unknown("key", str(key)[:100], ("x-raftyard",), "$")
