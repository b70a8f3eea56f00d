"""Finds extensions that were meant as `x-raftyard`. Compose ignores all keys with `x-`, so nothing else would notice
them."""

from collections.abc import Iterable, Mapping, Sequence

from ...errors import nearest_word
from ...state.specs.service import ServiceSpec
from ..errors import InvalidCall

OURS = "x-raftyard"
MIN_SIMILARITY = 0.75
"""How similar a key has to be to `x-raftyard`. Neither `x-backyard` nor `x-kraft` reaches this."""
_PLACES = "it belongs to a service, a volume, a mount or the top level; check its indentation"


def explain_extension(key: str, *, is_top_level: bool) -> str:
    """Explain why an extension key is ignored although it seems meant for Raftyard: it is misplaced or misspelled.
    Returns an empty string for the user's own extensions."""
    if key == OURS:
        return _PLACES
    word = key.lower().removeprefix("x-")
    if word == key.lower() or (is_top_level and key.startswith(f"{OURS}-")):  # Such as x-raftyard-defaults: &defaults
        return ""
    is_near = word == "raft" or word.startswith("raftyard") or nearest_word(word, ("raftyard",), MIN_SIMILARITY)
    return f"did you mean {OURS}?" if is_near else ""


def check_misplaced_keys(service: object, path: str, compose_keys: Sequence[str]) -> None:
    """Raise InvalidCall if a service has one of Raftyard's own keys outside of `x-raftyard`."""
    for key in map(str, service if isinstance(service, Mapping) else ()):
        field = "domains" if key == "domain" else key
        # `env` is more likely meant as `environment`.
        if field in ServiceSpec.__struct_fields__ and not any(known.startswith(field) for known in compose_keys):
            hint = f"{field} belongs below {OURS}, as in `{OURS}: {{{field}: …}}`"
            raise InvalidCall(f"{path}.{key}", f"unknown key {key}", hint, key=key)


def is_wrong_extension(path: str) -> bool:
    """Check whether the path of an ignored part ends in a misplaced or misspelled `x-raftyard`."""
    above, _, key = path.rpartition(".x-")
    return bool(above and explain_extension(f"x-{key}", is_top_level=above == "$"))


def describe_wrong_extensions(ignored: Iterable[tuple[str, str]]) -> list[str]:
    """Write a line for each misplaced or misspelled `x-raftyard` among the (path, reason) pairs of a document's ignored
    parts."""
    return [f"{path.removeprefix('$.')} is {why}" for path, why in ignored if is_wrong_extension(path)]
