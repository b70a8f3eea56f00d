"""Parses single values in Compose's notation: sizes, durations, commands, `KEY=value` pairs.

Each function receives a value and its path in the document, and raises InvalidCall for invalid values.
"""

import math
import re
import shlex
from collections.abc import Mapping
from typing import Any

from ...units import NS_PER_S, duration_ns
from ..errors import InvalidCall

_BYTES = re.compile(r"(\d+(?:\.\d+)?)\s*(b|[kmgt]i?b?)?", re.ASCII | re.IGNORECASE)
_POWERS = {"b": 0, "k": 1, "m": 2, "g": 3, "t": 4}
_MIB = 1 << 20
_LONGEST = 50
"""The maximum length of a number, size or duration."""
_LARGEST = 1e15
BOOLEANS = dict.fromkeys(("true", "yes", "y", "on"), True) | dict.fromkeys(("false", "no", "n", "off"), False)
"""The values of variables that Docker Compose accepts as booleans."""
FILE_DIRECTORIES = {"secrets": "/run/secrets", "configs": "/"}
NOT_FOR_FILES = ("template_driver", "driver", "driver_opts")
"""The keys of secrets and configs that only Swarm has."""
MOST_ITEMS = 5_000
MOST_PORTS = 1_000
_PORTS = re.compile(r"(\d{1,5})(?:-(\d{1,5}))?", re.ASCII)


def kind_of(value: object) -> str:
    """Describe a value for error messages."""
    match value:
        case None:
            return "nothing"
        case bool():
            return "true" if value else "false"
        case int() | float():
            is_long = isinstance(value, int) and abs(value) > _LARGEST
            return "a number that large" if is_long else f"the number {value}"
        case str():
            return f"the string {value[:40]!r}"
        case list() | tuple():
            return "a list"
        case _:
            return "an object"


def text(value: object, path: str) -> str:
    """Read a value that has to be text, and not another type that looks like text."""
    if isinstance(value, str):
        return value
    raise InvalidCall(path, f"expected a string, got {kind_of(value)}", "write it in quotes")


def plain(value: object, path: str) -> str:
    """Read a value as text, even if YAML has made it a number or a boolean."""
    match value:
        case None:
            return ""
        case bool():
            return "true" if value else "false"
        case int() | float() | str():
            return str(value)
    raise InvalidCall(path, f"expected a string, got {kind_of(value)}", "write one value in quotes")


def boolean(value: object, path: str) -> bool:
    """Read a boolean, which may be a text because it comes from a variable."""
    if isinstance(value, bool):
        return value
    if isinstance(value, str) and value.lower() in BOOLEANS:
        return BOOLEANS[value.lower()]
    raise InvalidCall(path, f"expected true or false, got {kind_of(value)}", "write true or false")


def items(value: object, path: str) -> list[Any]:
    if isinstance(value, list | tuple):
        if len(value) > MOST_ITEMS:
            raise InvalidCall(path, f"{len(value)} items", f"write at most {MOST_ITEMS}")
        return list(value)
    raise InvalidCall(path, f"expected a list, got {kind_of(value)}", "write one item per line, each after a dash")


def texts(value: object, path: str) -> list[str]:
    """Read a list of texts. A single text is accepted as a list."""
    if isinstance(value, str):
        return [value]
    return [plain(item, f"{path}[{i}]") for i, item in enumerate(items(value or [], path))]


def whole(value: object, path: str) -> int:
    """Read an integer, which may be a text because it comes from a variable."""
    if isinstance(value, int) and not isinstance(value, bool):
        return value
    if isinstance(value, str) and value.isascii() and value.isdigit() and len(value) <= 18:
        return int(value)
    raise InvalidCall(path, f"expected a whole number, got {kind_of(value)}", "for example 3")


def signed(value: object, path: str) -> int:
    """Read an integer that may be negative."""
    if isinstance(value, str) and value.startswith("-") and value[1:].isdigit():
        return -whole(value[1:], path)
    return whole(value, path)


def number(value: object, path: str) -> float:
    """Read a number. If it is written as text, it must not be negative."""
    if isinstance(value, int | float) and not isinstance(value, bool):
        if not abs(value) <= _LARGEST:  # This also catches NaN.
            raise InvalidCall(path, f"{kind_of(value)} is out of range", "for example 0.5")
        return value
    if isinstance(value, str) and len(value) <= _LONGEST and re.fullmatch(r"(\d*\.)?\d+", value, re.ASCII):
        return float(value)
    raise InvalidCall(path, f"expected a number, got {kind_of(value)}", "for example 0.5")


def milli(value: object, path: str) -> int:
    """Read a number such as `"0.5"` as thousandths, for example of a core."""
    return round(number(value, path) * 1_000)


def mib(value: object, path: str) -> int:
    """Read a size, and round it up to whole MiB."""
    return -(-byte_count(value, path) // _MIB)


def byte_count(value: object, path: str) -> int:
    """Read a size such as `512M`, `1.5g`, `512MiB` or a number of bytes."""
    size = str(value).strip() if isinstance(value, int | str) and value is not True else ""
    found = _BYTES.fullmatch(size) if len(size) <= _LONGEST else None
    if found is None:
        raise InvalidCall(path, f"{kind_of(value)} is not a valid size", "write for example 512M or 2g")
    return math.ceil(float(found[1]) * (1 << 10 * _POWERS[(found[2] or "b")[0].lower()]))


def seconds(value: object, path: str) -> float:
    """Read a duration such as `1m30s` or `500ms`."""
    found = duration_ns(value) if isinstance(value, str) and len(value) <= _LONGEST else None
    if found is not None:
        return found / NS_PER_S
    if value in (0, "0") and not isinstance(value, bool):
        return 0.0
    hint = f"add a unit: {value}s" if isinstance(value, int | float) else "write for example 10s or 1m30s"
    raise InvalidCall(path, f"{kind_of(value)} is not a valid duration", hint)


def command(value: object, path: str) -> list[str]:
    """Read a command, which is a list, or a text that is split as a shell would split it."""
    if value is None:
        return []
    if isinstance(value, str):
        try:
            return shlex.split(value)
        except ValueError as error:
            raise InvalidCall(path, f"the command cannot be read: {error}", "write it as a list") from None
    return [plain(word, f"{path}[{i}]") for i, word in enumerate(items(value, path))]


def pairs(value: object, path: str, example: str) -> dict[str, str]:
    """Read `KEY: value` pairs, or a list of `KEY=value`. A key without a value has an empty one."""
    return {key: text or "" for key, text in optional_pairs(value, path, example).items()}


def sorted_pairs(value: object, path: str) -> dict[str, str]:
    """Read labels or options in the order of their names, so that equal specs have equal bytes."""
    return dict(sorted(pairs(value, path, "name=value").items()))


def mac_address(value: object, path: str) -> str:
    """Read a MAC address, in the spelling that engines report."""
    return text(value, path).lower().replace("-", ":")


def optional_pairs(value: object, path: str, example: str) -> dict[str, str | None]:
    """Read `KEY: value` pairs, or a list of `KEY=value`. A key without a value has None."""
    if value is None:
        return {}
    if isinstance(value, Mapping):
        return {str(key): None if item is None else plain(item, f"{path}.{key}") for key, item in value.items()}
    found: dict[str, str | None] = {}
    for i, item in enumerate(items(value, path)):
        key, equals, rest = text(item, f"{path}[{i}]").partition("=")
        if not key:
            raise InvalidCall(f"{path}[{i}]", "the name is missing", f"write {example}")
        found[key] = rest if equals else None
    return found


def port_range(value: str, path: str) -> range:
    """Read a port such as `80`, or a range such as `8000-8010`."""
    found = _PORTS.fullmatch(value)
    if found is None:
        raise InvalidCall(path, f"{value[:40]!r} is not a valid port", 'use 1 to 65535, for example "8080:80"')
    low, high = int(found[1]), int(found[2] or found[1])
    if high < low:
        raise InvalidCall(path, f"the range {value} ends before it begins", f"write {high}-{low}")
    if high - low >= MOST_PORTS:
        message = f"{value} has {high - low + 1} ports"
        raise InvalidCall(path, message, f"publish at most {MOST_PORTS} in a range")
    return range(low, high + 1)


def is_off(value: object) -> bool:
    """Whether a setting that is on by default is turned off."""
    return value is False or (isinstance(value, str) and BOOLEANS.get(value.lower()) is False)
