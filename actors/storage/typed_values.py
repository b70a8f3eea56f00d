"""Keeps the types of the values in shared dictionaries and queues, where msgpack would turn them into lists and text.

Such a value is stored as a list that begins with an empty extension of msgpack, whose code says what follows. Members
only store and compare it, so their version does not matter.
"""

from __future__ import annotations

from collections.abc import Callable
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from typing import Any, NamedTuple
from uuid import UUID

from msgspec.msgpack import Ext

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
"""The codes are stored. Never change one."""
_BY_CODE = {form.code: form for form in _FORMS.values()}


def store_value(value: Any) -> Any:
    """Convert a value to what msgpack returns unchanged. Raises InvalidRequest for a type that would be lost."""
    try:
        return _convert(value)
    except RecursionError:
        raise InvalidRequest("the value contains itself, or is nested too deeply") from None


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


def _convert(value: Any) -> Any:
    kind = type(value)
    if kind in _PLAIN or (kind is datetime and value.tzinfo is UTC):
        return value
    if kind is list:
        return [_convert(item) for item in value]
    if kind is dict:
        return {_check_key(key): _convert(item) for key, item in value.items()}
    if form := _FORMS.get(kind):
        return [Ext(form.code, b""), _convert(form.split(value))]
    raise InvalidRequest(
        f"a value of the type {kind.__name__} cannot be shared, because it would return as another type",
        hint="convert it to numbers, text, lists and dicts first, for example with msgspec.to_builtins",
    )


def _check_key(key: Any) -> Any:
    if type(key) is tuple:
        return tuple(map(_check_key, key))
    if type(key) not in _PLAIN:
        raise InvalidRequest(f"a key of the type {type(key).__name__} cannot be shared", hint="use text or a number")
    return key
