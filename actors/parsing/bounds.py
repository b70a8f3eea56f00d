"""Checks the numbers in a body against the bounds that their fields declare (`state/specs/bounds.py`)."""

from collections.abc import Iterator, Mapping
from functools import cache
from typing import Any, get_args

import msgspec

from .errors import InvalidCall
from .wrong_types import element

LARGEST_SHOWN = 10**18
"""The largest integer that an error quotes. Integers in a body can have hundreds of digits."""


def bound_faults(value: object, wanted: Any, path: str = "$") -> Iterator[InvalidCall]:
    """Yield an error for each number in a value of this type that is out of bounds."""
    match value:
        case msgspec.Struct():
            for field in _bounded_fields(type(value)):
                given = getattr(value, field.name)
                if given is not field.default:  # Most fields have their default value.
                    yield from bound_faults(given, field.type, f"{path}.{field.name}")
        case Mapping():
            for key, item in value.items():
                yield from bound_faults(item, element(wanted), f"{path}.{key}")
        case tuple():
            for i, item in enumerate(value):
                yield from bound_faults(item, element(wanted), f"{path}[{i}]")
        case int() | float():
            least, most = _bounds(wanted)
            if not least <= value <= most:
                problem = "is too small" if value < least else "is too large"
                yield InvalidCall(path, f"{_shown(value)} {problem}", f"use {_shown(least)} to {_shown(most)}")


@cache
def _bounded_fields(struct: type[msgspec.Struct]) -> tuple[msgspec.structs.FieldInfo, ...]:
    """List the fields that are or contain numbers with bounds."""
    return tuple([field for field in msgspec.structs.fields(struct) if any(_bounds_in(field.type))])


@cache
def _bounds(wanted: Any) -> tuple[float, float]:
    schema = next(_bounds_in(wanted)).extra_json_schema or {}
    return schema["minimum"], schema["maximum"]


def _bounds_in(wanted: Any) -> Iterator[msgspec.Meta]:
    if isinstance(wanted, msgspec.Meta):
        yield wanted
    elif isinstance(wanted, msgspec.StructMeta):
        for field in msgspec.structs.fields(wanted):  # type: ignore[arg-type]
            yield from _bounds_in(field.type)
    for part in get_args(wanted):
        yield from _bounds_in(part)


def _shown(number: float) -> str:
    if abs(number) > LARGEST_SHOWN:
        return "the number"
    return str(number) if isinstance(number, int) else f"{number:g}"
