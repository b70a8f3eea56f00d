"""An example of every type that hosts send to each other."""

from itertools import count
from types import NoneType, UnionType
from typing import Any, Literal, Union, get_args, get_origin, get_type_hints

import msgspec

NUMBERS = count(1)


def example(kind: Any) -> Any:
    """A value of a type; no two parts of it are the same, so that no field can pass for another."""
    number = next(NUMBERS)
    if isinstance(kind, type) and issubclass(kind, msgspec.Struct):
        hints = get_type_hints(kind)
        return kind(**{name: example(hints[name]) for name in kind.__struct_fields__})
    parts = get_args(kind)
    if isinstance(kind, UnionType) or get_origin(kind) is Union:
        return example(next(one for one in parts if one is not NoneType))
    if get_origin(kind) is Literal:
        return parts[-1]
    if get_origin(kind) is tuple:
        return tuple(example(part) for part in (parts if parts[-1] is not ... else parts[:1] * 2))
    if get_origin(kind) is dict:
        return {example(parts[0]): example(parts[1])}
    plain = {int: number, float: number + 0.5, bool: True, str: f"text {number}", bytes: b"\0\xff%d" % number}
    return plain.get(kind, {"answer": [number, None, b"\0", 1.5, "ä"]})
