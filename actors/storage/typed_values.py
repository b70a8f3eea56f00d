"""Keeps the types of the values in shared dictionaries and queues, where msgpack would turn them into lists and text.

Such a value is stored as a list that begins with an empty extension of msgpack, whose code says what follows. Members
only store and compare it, so their version does not matter.
"""

import warnings
from collections.abc import Callable, Iterable
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from typing import Any, NamedTuple
from uuid import UUID

from msgspec.msgpack import Ext, encode

from ..errors import InvalidRequest

_PLAIN = frozenset([type(None), bool, int, float, str, bytes])


class _Form(NamedTuple):
    code: int
    split: Callable[[Any], Any]
    join: Callable[[Any], Any]


def _sorted(items: Any) -> list[Any]:
    return sorted(items, key=repr)  # Equal sets have to be stored equally.


_FORMS: dict[type, _Form] = {
    tuple: _Form(101, list, tuple),
    set: _Form(102, _sorted, set),
    frozenset: _Form(103, _sorted, frozenset),
    bytearray: _Form(104, bytes, bytearray),
    Decimal: _Form(105, str, Decimal),
    UUID: _Form(106, str, UUID),
    datetime: _Form(107, datetime.isoformat, datetime.fromisoformat),
    date: _Form(108, date.isoformat, date.fromisoformat),
    time: _Form(109, time.isoformat, time.fromisoformat),
    timedelta: _Form(110, lambda span: [span.days, span.seconds, span.microseconds], lambda parts: timedelta(*parts)),
}
"""How each type is stored. The codes are in stored data, so never change one."""
_BY_CODE = {form.code: form for form in _FORMS.values()}


def store_value(value: Any) -> Any:
    """Convert a value to a form that survives a round trip through msgpack. If a type is still lost, warn the caller of
    the shared object. Raises InvalidRequest."""
    lost: set[str] = set()
    try:
        stored = _convert(value, lost)
    except RecursionError:
        raise InvalidRequest("the value contains itself, or is nested too deeply") from None
    if lost and _can_encode(stored):
        what = f"a shared {' or '.join(sorted(lost))} returns as a plain value, not with this type"
        warnings.warn(f"{what}; convert it first, for example with msgspec.to_builtins", stacklevel=3)
    return stored


def load_value(stored: Any) -> Any:
    """Undo `store_value`."""
    match stored:
        case [Ext(code=code), content] if code in _BY_CODE:
            return _BY_CODE[code].join(load_value(content))
        case list():
            return [item if type(item) in _PLAIN else load_value(item) for item in stored]
        case dict():
            return {key: item if type(item) in _PLAIN else load_value(item) for key, item in stored.items()}
    return stored


def _convert(value: Any, lost: set[str]) -> Any:
    """Convert a value, and add the names of the types that cannot be kept to `lost`."""
    kind = type(value)
    if kind in _PLAIN or (kind is datetime and value.tzinfo is UTC):
        return value
    if kind is list:
        return [_convert(item, lost) for item in value]
    if kind is dict:
        _check_keys(value, lost)
        return {key: _convert(item, lost) for key, item in value.items()}
    if (form := _FORMS.get(kind)) is None:
        lost.add(kind.__name__)
        return value
    lost_inside: set[str] = set()
    content = _convert(form.split(value), lost_inside)
    lost |= lost_inside
    # Items that return as dicts or lists could not be put into a set again.
    return content if lost_inside and kind is not tuple else [Ext(form.code, b""), content]


def _check_keys(keys: Iterable[Any], lost: set[str]) -> None:
    for key in keys:
        if type(key) is tuple:
            _check_keys(key, lost)
        elif type(key) not in _PLAIN:
            lost.add(f"{type(key).__name__} key")


def _can_encode(stored: Any) -> bool:
    try:
        encode(stored)
    except TypeError, ValueError, OverflowError, RecursionError:
        return False  # The command is refused with the reason.
    return True
