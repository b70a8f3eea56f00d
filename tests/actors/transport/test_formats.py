"""Older versions can read what this one sends, and the other way round: `formats.txt` records the fields of everything
that hosts exchange: messages, commands and snapshots.

    python tests/actors/transport/test_formats.py       records additions
"""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import get_args

import msgspec.inspect as inspect
import pytest
from released_rules import describe_changes_since_release

from raftyard.actors.other_hosts.codec import FIRST_NAMES, MESSAGES
from raftyard.actors.raft import sessions
from raftyard.actors.state import snapshots
from raftyard.actors.state.values import commands
from raftyard.actors.state.values.commands import Command

RECORDED = Path(__file__).with_name("formats.txt")
BREAKS = """
Hosts with an older version could not read this, or would read something else. Restore it, and add a field with a
default value at the end instead. If that is impossible, add a new class, and only send it once all hosts know this
release's rules."""
NEEDS_RULES = """
Older hosts would apply this differently. Name the change in actors/state/rules.py, with a number that has not been
released.
List this in NEWER (actors/state/values/commands.py) with that name, so that it waits until all hosts know it."""
ADDED = """
Older versions ignore this. Record it with: python tests/actors/transport/test_formats.py"""

Fields = dict[str, str]
"""The types of a class's fields in order. With an array, their order counts, too."""


def name_of(kind: type) -> str:
    """As in messages. Private names are only unique in their module."""
    is_private = kind.__name__.startswith("_")
    if is_private:
        return f"{kind.__module__.rpartition('.')[2]}.{kind.__name__}"
    return FIRST_NAMES.get(kind, kind.__name__)


def text_of(kind: inspect.Type) -> str:
    """A type in the notation of Python."""
    match kind:
        case inspect.StructType():
            return name_of(kind.cls)
        case inspect.Metadata():  # It does not affect the format.
            return text_of(kind.type)
        case inspect.UnionType() if {getattr(one, "cls", None) for one in kind.types} == set(get_args(Command)):
            return "Command"  # New ones wait until all hosts know them.
        case inspect.UnionType():
            return " | ".join(map(text_of, kind.types))
        case inspect.VarTupleType() | inspect.ListType():
            return f"{text_of(kind.item_type)}[]"
        case inspect.TupleType():
            return f"({', '.join(map(text_of, kind.item_types))})"
        case inspect.DictType():
            return f"{{{text_of(kind.key_type)}: {text_of(kind.value_type)}}}"
        case inspect.LiteralType():
            return " | ".join(map(repr, kind.values))
    return type(kind).__name__.removesuffix("Type").lower()


def structs_in(kind: inspect.Type, found: dict[str, inspect.StructType]) -> None:
    """All classes that a type contains."""
    if isinstance(kind, inspect.StructType):
        if name_of(kind.cls) in found:
            return
        found[name_of(kind.cls)] = kind
        for field in kind.fields:
            structs_in(field.type, found)
    for name in ("types", "item_types"):
        for part in getattr(kind, name, ()):
            structs_in(part, found)
    for name in ("item_type", "key_type", "value_type"):
        if hasattr(kind, name):
            structs_in(getattr(kind, name), found)


def formats_of(*kinds: object) -> dict[str, Fields]:
    found: dict[str, inspect.StructType] = {}
    for kind in inspect.multi_type_info(kinds):
        structs_in(kind, found)
    return {
        name + (" array" if kind.array_like else "") + (f" {kind.tag!r}" if kind.tag else ""): {
            field.name: text_of(field.type) + ("" if field.required else " =") for field in kind.fields
        }
        for name, kind in sorted(found.items())
    }


def current() -> dict[str, Fields]:
    return formats_of(*MESSAGES, Command, snapshots._Snapshot, sessions._Snapshot)


def written(formats: dict[str, Fields]) -> str:
    lines = [
        [f"{name}:", *[f"    {field}: {kind}" for field, kind in fields.items()]] for name, fields in formats.items()
    ]
    return "".join(f"{line}\n" for block in lines for line in block)


def recorded(text: str) -> dict[str, Fields]:
    blocks = re.findall(r"^(\S.*):\n((?: .*\n)*)", text, re.M)
    return {name: dict(line.strip().split(": ", 1) for line in fields.splitlines()) for name, fields in blocks}


def breaks(before: dict[str, Fields], now: dict[str, Fields]) -> Iterator[str]:
    """What an older version could not read."""
    for name, fields in before.items():
        known = now.get(name)
        if known is None:
            yield f"{name} has gone"
            continue
        yield from (
            f"{name}: {field}: {kind} has changed" for field, kind in fields.items() if known.get(field) != kind
        )
        added = [field for field in known if field not in fields]
        yield from (f"{name}: {field} has no default value" for field in added if not known[field].endswith(" ="))
        if " array" in name and list(known)[: len(fields)] != list(fields):
            yield f"{name}: {', '.join(added)} must be at the end"


def additions(before: dict[str, Fields], now: dict[str, Fields]) -> Iterator[str]:
    """New classes and fields, as `Class` or `Class.field`."""
    for name, fields in now.items():
        kind = name.split()[0]
        if name not in before:
            yield kind
        else:
            yield from (f"{kind}.{field}" for field in fields if field not in before[name])


def problems() -> str:
    """What is wrong with the changes since the recorded formats."""
    before = recorded(RECORDED.read_text(encoding="utf-8"))
    broken = list(breaks(before, current()))
    unknown = [name for name in additions(before, formats_of(Command)) if name not in commands.NEWER]
    if broken:
        return "\n".join(broken) + BREAKS
    return "\n".join(unknown) + NEEDS_RULES if unknown else describe_changes_since_release()


@pytest.mark.slow
def test_other_versions_can_read_what_this_one_sends() -> None:
    told = problems()
    assert not told, told
    added = list(additions(recorded(RECORDED.read_text(encoding="utf-8")), current()))
    assert not added, "\n".join(added) + ADDED
    assert max(commands.NEWER.values(), default=0) <= commands.RULES


BEFORE = {"Map": {"x": "int", "y": "str ="}, "Row array": {"x": "int", "y": "str ="}}


@pytest.mark.parametrize(
    ("changed", "told"),
    [
        ({"Row array": {"x": "int", "y": "str =", "z": "int ="}}, ""),
        ({"Map": {"z": "int =", "x": "int", "y": "str ="}}, ""),
        ({"Row array": {"z": "int =", "x": "int", "y": "str ="}}, "Row array: z must be at the end"),
        ({"Map": {"x": "int", "y": "str =", "z": "int"}}, "Map: z has no default value"),
        ({"Map": {"x": "str", "y": "str ="}}, "Map: x: int has changed"),
        ({"Map": {"x": "int"}}, "Map: y: str = has changed"),
    ],
)
def test_a_change_that_older_versions_cannot_read_is_found(changed: dict[str, Fields], told: str) -> None:
    assert "; ".join(breaks(BEFORE, BEFORE | changed)) == told
    assert recorded(written(BEFORE | changed)) == BEFORE | changed


if __name__ == "__main__":
    if told := problems():
        raise SystemExit(told)
    RECORDED.write_text(written(current()), encoding="utf-8")
