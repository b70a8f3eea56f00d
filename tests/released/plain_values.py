"""Converts records to values that JSON can store, and compares them with stored ones.

Every field is stored by name, even if it has its default value. Otherwise, a changed default would go unnoticed,
although it changes the meaning of all data that leaves the field out.
"""

from collections.abc import Iterator
from enum import Enum
from functools import cache
from itertools import zip_longest
from typing import Any

import msgspec

ABSENT = msgspec.UNSET
MAX_SHOWN_CHARACTERS = 200


class RecordFields(dict):
    """The fields of a record. Unlike other mappings, a record can gain fields in a later version."""

    defaults: dict[str, Any]


def to_plain(value: Any) -> Any:
    """Convert a value to dictionaries, lists, strings and numbers."""
    match value:
        case msgspec.Struct():
            fields = RecordFields({name: to_plain(getattr(value, name)) for name in value.__struct_fields__})
            fields.defaults = _find_defaults(type(value))
            if tag := value.__struct_config__.tag:
                fields["(tag)"] = tag
            return fields
        case dict():
            return {str(key): to_plain(part) for key, part in value.items()}
        case list() | tuple():
            return [to_plain(part) for part in value]
        case bytes():
            return repr(value)
        case Enum():
            return value.value
        case None | bool() | int() | float() | str():
            return value
    raise TypeError(f"{type(value).__name__} has no plain form")


@cache
def _find_defaults(kind: type[msgspec.Struct]) -> dict[str, Any]:
    defaults = {}
    for field in msgspec.structs.fields(kind):
        if field.default is not msgspec.NODEFAULT:
            defaults[field.name] = to_plain(field.default)
        elif field.default_factory is not msgspec.NODEFAULT:
            defaults[field.name] = to_plain(field.default_factory())
    return defaults


def find_differences(pinned: Any, found: Any, path: str = "") -> Iterator[str]:
    """Yield a line for each difference, except for new fields of records that have their default value."""
    if isinstance(pinned, dict) and isinstance(found, dict):
        defaults = {}
        if isinstance(found, RecordFields):
            defaults = found.defaults
        elif pinned.keys() == found.keys() and list(pinned) != list(found):
            yield f"{path}: had the order {_show(list(pinned))}, has {_show(list(found))}"
        for key in pinned | found:
            if key not in pinned and found[key] == defaults.get(key, ABSENT):
                continue
            yield from find_differences(pinned.get(key, ABSENT), found.get(key, ABSENT), f"{path}/{key}")
    elif isinstance(pinned, list) and isinstance(found, list):
        for position, (pinned_part, found_part) in enumerate(zip_longest(pinned, found, fillvalue=ABSENT)):
            yield from find_differences(pinned_part, found_part, f"{path}/{_label(position, pinned_part)}")
    elif type(pinned) is not type(found) or pinned != found:
        yield f"{path}: was {_show(pinned)}, is {_show(found)}"


def _label(position: int, part: Any) -> str:
    if isinstance(part, dict) and "name" in part:
        return f"{position} ({part['name']})"
    return str(position)


def _show(value: Any) -> str:
    return "absent" if value is ABSENT else repr(value)[:MAX_SHOWN_CHARACTERS]
