"""Writes the dictionary types that editors check, from the structs that the server reads. generate.py calls this."""

from pathlib import Path
from types import NoneType, UnionType
from typing import Annotated, Any, Literal, Union, get_args, get_origin

import msgspec

from raftyard.actors.parsing.settings import SettingsPatch
from raftyard.actors.state.specs.service import Domain, ServiceSpec
from raftyard.server.settings import Settings

ROOT = Path(__file__).parents[1]
NAMES = {ServiceSpec: "Spec", SettingsPatch: "SettingsChanges"}
NOT_AMONG_SETTINGS = ("nodes", "runtime", "port", "clock", "data_dir", "log_level", "warnings")
"""Yard has its own arguments for these, or none."""
MAX_LINE = 120
SPECS = '''"""The dictionaries that `Client.update` and `Client.settings` take. Written by docs/generate.py.

Only type checkers use them. None resets a field, and docs/services.md explains each.
"""

from collections.abc import Mapping, Sequence
from typing import Literal, Required, TypedDict
'''
SETTINGS = '''"""The settings that `Yard` takes as further arguments. Written by docs/generate.py, for type checkers."""

from typing import Literal, TypedDict


class YardSettings(TypedDict, total=False):
'''


def modules() -> dict[Path, str]:
    classes: dict[str, str] = {}
    for struct in NAMES:
        declare_struct(struct, classes, is_patch=True)
    settings = [field for field in msgspec.structs.fields(Settings) if field.name not in NOT_AMONG_SETTINGS]
    lines = [f"    {field.name}: {spell_setting(field.type)}\n" for field in settings]
    return {
        ROOT / "api/calling/specs.py": "\n\n".join([SPECS, *classes.values()]),
        ROOT / "raftyard/embedded/setting_types.py": SETTINGS + "".join(lines),
    }


def declare_struct(struct: Any, classes: dict[str, str], *, is_patch: bool) -> str:
    """Add a class and its parts, and return its name. Objects are patched, but the items of lists are complete."""
    name = NAMES.get(struct, struct.__name__)
    if name not in classes:
        classes[name] = ""
        lines = [f"class {name}(TypedDict, total=False):\n"]
        for field in msgspec.structs.fields(struct):
            kind = spell(field.type, classes, is_patch=is_patch)
            if is_patch:
                kind = kind.removesuffix(" | None") + " | None"
            elif field.required:
                kind = f"Required[{kind}]"
            line = f"    {field.encode_name}: {kind}"
            lines.append(f"{line}\n" if len(line) <= MAX_LINE else f"{line}  # noqa: E501\n")
        classes[name] = "".join(lines)
    return name


def spell(kind: Any, classes: dict[str, str], *, is_patch: bool) -> str:
    origin, parts = get_origin(kind), get_args(kind)
    if origin is Annotated:
        return spell(parts[0], classes, is_patch=is_patch)
    if origin is Literal:
        return f"Literal{list(parts)}".replace("'", '"')
    if origin in (Union, UnionType):
        return " | ".join(spell(part, classes, is_patch=is_patch) for part in parts)
    if origin is dict:
        return f"Mapping[str, {spell(parts[1], classes, is_patch=is_patch)}{' | None' if is_patch else ''}]"
    if origin is tuple:
        item = spell(parts[0], classes, is_patch=False)
        # Text is a sequence of texts, too. Domains have a short form.
        if item == "str":
            return "list[str] | tuple[str, ...]"
        return f"Sequence[{item} | str]" if parts[0] is Domain else f"Sequence[{item}]"
    if isinstance(kind, msgspec.StructMeta):
        return declare_struct(kind, classes, is_patch=is_patch)
    return "None" if kind is NoneType else kind.__name__


def spell_setting(kind: Any) -> str:
    """Every setting can also be text, as in the environment. Lists and paths have many forms."""
    (kind,) = [part for part in get_args(kind) if part is not NoneType] if NoneType in get_args(kind) else [kind]
    if kind is str or get_origin(kind) is Literal:
        return f"{spell(kind, {}, is_patch=False)} | None"
    return f"{kind.__name__} | str | None" if kind in (int, bool) else "object"
