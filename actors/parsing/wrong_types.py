"""Converts a body to a struct, and translates the errors of msgspec for REST, Compose files and scenarios.

Errors contain the exact position of the wrong value, and describe valid ones.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, Literal, get_args, get_origin

import msgspec

from .errors import InvalidCall, did_you_mean, unknown

JSON_WORDS: Mapping[Any, str] = {
    str: "a string",
    int: "a whole number",
    bool: "true or false",
    float: "a number",
    list: "a list",
    dict: "an object",
    type(None): "null",
}
_TYPES = {"str": str, "int": int, "bool": bool, "float": float, "array": list, "object": dict, "null": type(None)}
"""The types by the names that they have in the errors of msgspec."""
_SOME_KEY = "[...]"
_STEP = re.compile(r"\.([^.\[]+)|\[(\d+)\]|(\[\.\.\.\])", re.ASCII)

_PLACE = re.compile(r"(key` in `)?(\$[^`]*)`")
_UNKNOWN = re.compile(r"Object contains unknown field `(.*)`", re.DOTALL)
_MISSING = re.compile(r"Object missing required field `(.*)`")
_WRONG_WORD = re.compile(r"Invalid enum value (.*)")
_WRONG_TYPE = re.compile(r"Expected `([\w |]+)`, got `(\w+)`")
_BOUND = re.compile(r"Expected `(\w+)`(?: of length)? ([<>])= (\S+)")
_PATTERN = re.compile(r"Expected `str` matching regex (.*)")


def converted[Struct: msgspec.Struct](
    body: object, kind: type[Struct], example: str = "", also: Iterable[str] = ()
) -> Struct:
    """Convert a decoded JSON body to a struct. Raises InvalidCall. `also` lists fields that are valid elsewhere in the
    body, and are used for suggestions."""
    advice = f"send for example {example}" if example else ""
    if not isinstance(body, Mapping):
        raise InvalidCall("$", "expected an object", advice)
    try:
        return msgspec.convert(dict(body), kind)
    except msgspec.ValidationError as error:
        text, path, is_key = _split_error(error)
        message = describe_error(error)
    wanted = type_at(kind, path)
    path = exact_path(kind, body, path)
    if is_key:
        raise InvalidCall(path, f"a key is invalid: {message}", what_is_right(str))
    if field := _UNKNOWN.fullmatch(text):
        raise unknown("field", field[1], next(structs(wanted), kind).__struct_encode_fields__, path, also)
    raise InvalidCall(path, message, _advise(text, wanted) or advice)


def describe_error(error: msgspec.ValidationError, words: Mapping[Any, str] = JSON_WORDS, got: str = "") -> str:
    """Say what is wrong with a value. `words` has the names to use for types. If `got` is given, it is shown instead of
    the value's type."""
    text, _, _ = _split_error(error)
    if found := _WRONG_TYPE.fullmatch(text):
        *names, actual = [words.get(_TYPES.get(name), name) for name in (*found[1].split(" | "), found[2])]
        return f"expected {either([name for name in names if name != words[type(None)]] or names)}, got {got or actual}"
    if found := _BOUND.fullmatch(text):
        noun = {"str": "string", "array": "list", "object": "object"}.get(found[1], "number")
        too_much, too_little, verb = ("large", "small", "be") if noun == "number" else ("long", "short", "have")
        return f"the {noun} is too {too_much if found[2] == '<' else too_little}; it must {verb} {_name_limit(found)}"
    if found := _WRONG_WORD.fullmatch(text):
        return f"unknown value {found[1][:100]}"
    if found := _MISSING.fullmatch(text):
        return f'the field "{found[1]}" is missing'
    if found := _PATTERN.fullmatch(text):
        return f"the string does not match {found[1]}"
    return text[:1].lower() + text[1:]


def _advise(text: str, wanted: Any) -> str:
    """Say what to write instead, for this message of msgspec about a value of this type."""
    if found := _BOUND.fullmatch(text):
        return f"use {_name_limit(found)}"
    if found := _WRONG_WORD.fullmatch(text):
        return did_you_mean(found[1].strip("'"), _list_choices(wanted), what_is_right(wanted))
    if found := _MISSING.fullmatch(text):
        return "; ".join(filter(None, (f'add "{found[1]}"', what_is_right(_field(wanted, found[1])))))
    if found := _WRONG_TYPE.fullmatch(text):
        expected = _TYPES.get(found[1].partition(" | ")[0])
        quotes = ", without quotes" if found[2] == "str" and expected in (int, float) else ""
        return (what_is_right(wanted) or what_is_right(expected)) + quotes
    return "" if _PATTERN.fullmatch(text) else what_is_right(wanted)


def _split_error(error: msgspec.ValidationError) -> tuple[str, str, bool]:
    """Split a msgspec error into its message and its path, and say whether it concerns a key at that path. The message
    may quote arbitrary user text."""
    text, _, rest = str(error).rpartition(" - at `")
    place = _PLACE.fullmatch(rest)
    return (text, place[2], bool(place[1])) if place else (str(error), "$", False)


def _name_limit(bound: re.Match[str]) -> str:
    limit = bound[3].removesuffix(".0")
    unit = {"str": " character", "array": " item", "object": " item"}.get(bound[1], "")
    return f"{'at most' if bound[2] == '<' else 'at least'} {limit}{unit}{'s' if unit and limit != '1' else ''}"


def _list_choices(wanted: Any) -> Iterator[str]:
    for argument in get_args(wanted):
        yield from [argument] if isinstance(argument, str) else _list_choices(argument)


def either(words: Sequence[str]) -> str:
    """Join words as in `a, b or c`."""
    if any(", " in word for word in words):
        return ", or ".join(words)
    return words[0] if len(words) == 1 else f"{', '.join(words[:-1])} or {words[-1]}"


def exact_path(root: Any, body: Any, path: str) -> str:
    """Add the key of the wrong value to a path for which msgspec only reports `$.env[...]`."""
    above, found, below = path.partition(_SOME_KEY)
    if not found:
        return path
    values = body
    wanted = type_at(root, above + _SOME_KEY)
    with suppress(LookupError, TypeError, AttributeError):  # The name of an unknown field can look like a path.
        for field, index, _ in _STEP.findall(above):
            values = values[int(index)] if index else values[field]
        for key, value in values.items():
            try:
                msgspec.convert(value, wanted)
            except msgspec.ValidationError:
                return f"{above}.{str(key)[:100]}{below}"
    return path


def type_at(root: Any, path: str) -> Any:
    """Return the type of the value at `$.ports[0].target` or `$.env[...]`. Any if it is not known."""
    found: Any = root
    for field, *_ in _STEP.findall(path):
        found = _field(found, field) if field else element(found)
    return found


def what_is_right(wanted: Any) -> str:
    """Say what to write for a value of this type. Empty if this would not help."""
    if isinstance(wanted, msgspec.StructMeta):
        return f"write an object; its fields are {', '.join(wanted.__struct_encode_fields__)}"
    if get_origin(wanted) is dict:
        return f'write an object, for example {{"name": {_example(get_args(wanted)[1])}}}'
    if get_origin(wanted) in (tuple, list):
        return f"write a list, for example [{_example(get_args(wanted)[0])}]"
    if get_origin(wanted) is Literal:
        return f"use {', '.join(word for word in get_args(wanted) if word)}"
    simple = {
        int: "write a whole number, for example 3",
        str: "write it in double quotes",
        float: "write a number, for example 0.5",
        bool: "use true or false",
        bytes: "write it in Base64",
        list: "write a list",
        dict: "write an object",
    }
    if wanted in simple:
        return simple[wanted]
    return next((told for told in map(what_is_right, get_args(wanted)) if told), "")


def structs(wanted: Any) -> Iterator[Any]:
    """Yield the structs that a type can be or contain."""
    if isinstance(wanted, msgspec.StructMeta):
        yield wanted
    for argument in get_args(wanted):
        yield from structs(argument)


def _field(wanted: Any, name: str) -> Any:
    for struct in structs(wanted):
        for field in msgspec.structs.fields(struct):
            if field.encode_name == name:
                return field.type
    return Any


def element(wanted: Any) -> Any:
    """Return the type of the items of a list or map. Any if it is not known."""
    arguments = get_args(wanted)
    match get_origin(wanted):
        case of if of is dict:
            return arguments[1]
        case of if of in (tuple, list):
            return arguments[0]
    return next((found for found in map(element, arguments) if found is not Any), Any)


def _example(wanted: Any) -> str:
    if isinstance(wanted, msgspec.StructMeta):
        fields = [field for struct in structs(wanted) for field in msgspec.structs.fields(struct)]
        shown = [field for field in fields if field.required] or fields[:1]
        return "{" + ", ".join(f'"{field.encode_name}": {_example(field.type)}' for field in shown) + "}"
    if get_origin(wanted) is Literal:
        return f'"{get_args(wanted)[0]}"'
    if wanted in (int, float):
        return "3"
    return next((_example(argument) for argument in get_args(wanted)), '"text"')
