"""Refuses requests whose fields have the wrong types, before they can crash a leader or enter its log.

REST checks types while it decodes, but a program creates its requests itself, and constructors check nothing.
"""

from functools import cache
from types import NoneType, UnionType
from typing import Any, Literal, Union, get_args, get_origin, get_type_hints

from ...errors import InvalidRequest
from ...messages import Message

_PLAIN: tuple[type, ...] = (str, int, float, bool, bytes, NoneType)


def check_field_types(message: Message) -> None:
    """Raise InvalidRequest for a wrong number, text, flag, tuple or inner message. Bodies have their own parsers."""
    for name, wanted, plain_types in _list_fields(type(message)):
        value = getattr(message, name)
        if type(value) not in plain_types and not _has_type(value, wanted):
            expected = wanted.__name__ if isinstance(wanted, type) else str(wanted).replace("typing.", "")
            text = f"{type(message).__name__}.{name} must be {expected}, not {type(value).__name__}"
            raise InvalidRequest(text, path=f"$.{name}")


@cache
def _list_fields(kind: type) -> tuple[tuple[str, Any, frozenset[type]], ...]:
    """List the name and annotation of each field, and the types that need no closer look."""
    return tuple(
        (name, hint, frozenset(plain for plain in _PLAIN if _has_type(plain(), hint)))
        for name, hint in get_type_hints(kind).items()
        if name != "by" and hint is not Any
    )


def _has_type(value: Any, hint: Any) -> bool:
    if isinstance(hint, type):
        return _has_class(value, hint)
    origin, parts = get_origin(hint), get_args(hint)
    if origin in (Union, UnionType):
        return any(_has_type(value, part) for part in parts)
    if origin is Literal:
        return isinstance(value, tuple(map(type, parts)))
    if origin is not tuple:
        return True
    if not isinstance(value, tuple | list):
        return False
    items = parts[:1] * len(value) if parts[-1] is ... else parts
    return len(items) == len(value) and all(map(_has_type, value, items, strict=True))


def _has_class(value: Any, kind: type) -> bool:
    if kind in (int, float):
        return isinstance(value, (int, kind)) and not isinstance(value, bool)
    if (kind in _PLAIN or issubclass(kind, Message)) and not isinstance(value, kind):
        return False
    if isinstance(value, Message):
        check_field_types(value)
    return True
