"""Describes invalid values and words for users, and determines which of several types a value was meant to be."""

from types import UnionType
from typing import Annotated, Any, Literal, Union, get_args, get_origin

import msgspec

from ..errors import nearest_word
from ..parsing.wrong_types import JSON_WORDS, either
from .format import MODIFIERS, VERBS

YAML_WORDS = {**JSON_WORDS, dict: "a mapping", type(None): "nothing"}
_OTHER_WORDS = {
    "wait": ("sleep",),
    "crash": ("kill", "fail", "down"),
    "restart": ("recover", "revive"),
    "expect": ("assert", "check", "verify", "ensure"),
    "eventually": ("await", "until", "wait_for", "wait_until"),
    "update": ("service", "services", "create", "create_service"),
    "isolate": ("disconnect",),
    "heal": ("reconnect", "connect", "repair"),
    "partition": ("split",),
    "pause": ("freeze", "suspend"),
    "resume": ("unpause", "unfreeze"),
    "delay": ("latency", "lag"),
    "loss": ("drop",),
    "log": ("print", "echo"),
    "within": ("timeout",),
    "for": ("duration",),
}
"""What other tools call our verbs and modifiers. A similar spelling would not find these."""
_MEANT = {other: word for word, others in _OTHER_WORDS.items() for other in others}
_MIN_SIMILARITY = 0.7
"""Among so many words, lower values find one for almost anything."""


def choice_of(value: Any, kinds: tuple[Any, ...]) -> Any:
    """Which of several types a value was meant to be. None if that is not clear."""
    fitting = [kind for kind in kinds if _fits(value, kind)]
    if fitting:
        return fitting[0]
    left = [kind for kind in kinds if kind is not type(None)]
    if not isinstance(value, list | dict):
        # A number instead of a time was not meant to be a mapping.
        left = [kind for kind in left if not _is_struct(kind) and get_origin(kind) not in (list, dict)] or left
    return left[0] if len(left) == 1 else None


def _fits(value: Any, kind: Any) -> bool:
    """Whether a value has the structure of a type, regardless of errors inside of it."""
    plain = get_args(kind)[0] if get_origin(kind) is Annotated else kind
    origin = get_origin(plain) or plain
    if origin in (Union, UnionType):
        return any(_fits(value, option) for option in get_args(plain))
    match value:
        case None:
            return origin is type(None)
        case dict():
            return origin is dict or _is_struct(origin)
        case list():
            return origin is list
        case str():
            return origin in (str, Literal)
        case bool():
            return origin is bool
        case int():
            return origin in (int, float)
        case _:
            return origin is float


def _is_struct(kind: Any) -> bool:
    return isinstance(kind, type) and issubclass(kind, msgspec.Struct)


def shown(value: Any) -> str:
    match value:
        case None:
            return "nothing"
        case bool():
            return "true" if value else "false"
        case str():
            return repr(value[:60])
        case list():
            return "a list"
        case dict():
            return "a mapping"
        case _:
            return str(value)


def words_for(kind: Any) -> str:
    """A description of a type: `a list of lists, halves, majority, ring or bridge`."""
    if get_origin(kind) is Annotated:
        extra: dict[str, Any] = next((meta.extra for meta in kind.__metadata__ if meta.extra), {})
        return str(extra.get("means") or extra.get("expects") or words_for(get_args(kind)[0]))
    origin, inner = get_origin(kind) or kind, get_args(kind)
    if origin in (Union, UnionType):
        return either([words_for(option) for option in inner if option is not type(None)])
    if origin is Literal:
        return either([str(word) for word in inner])
    if _is_struct(origin):
        return f"a mapping with {', '.join(field.encode_name for field in msgspec.structs.fields(origin))}"
    if origin is list:
        return "a list of lists" if get_origin(inner[0]) is list else "a list"
    return YAML_WORDS.get(origin, "something else")


def suggest_verb(word: str) -> str:
    """Return the end of the message about a word in a step that is neither a verb nor a modifier."""
    word = word.lower()
    if word == "always":
        return "`always` is a section of the file; as a step, write `never` with the opposite condition"
    if word in ("stop", "start"):
        return f"did you mean {'crash' if word == 'stop' else 'restart'!r} for nodes, or '{word}_service'?"
    meant = _MEANT.get(word) or nearest_word(word, (*VERBS, *MODIFIERS), _MIN_SIMILARITY)
    return f"did you mean {meant!r}?" if meant else f"known are {', '.join((*VERBS, *MODIFIERS))}"
