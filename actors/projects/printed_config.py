"""Reads the YAML that `docker compose config` prints. Its JSON would omit extensions of services, such as x-raftyard.

The output needs a repair. Compose indents a text with several lines by two spaces, but does not always say so. A parser
then takes the text's own indentation for the file's, and refuses a tab at its start. Compose 2 also drops a
line break at the start of a text, which only its JSON still has.
"""

import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

import msgspec
import yaml

from ..parsing.yaml_limits import BASE_LOADER
from .binds import listed
from .file import WrongFile

_INDENT = 2
_BINARY = "tag:yaml.org,2002:binary"
"""Compose prints a text that is not UTF-8 as base64 with this tag, but would garble it in a container."""
_BEFORE_KEY = re.compile(r" *(?:[-?:] )*")
_BLOCK_HEADER = re.compile(r"\|[1-9]?(?P<chomping>[-+]?)\n")
_STATED_INDENTATION = re.compile(r" \|[1-9][-+]?\n")


def parse_config(output: str, label: str) -> Any:
    """Return the value of the output. Messages start with `label`. Raises WrongFile."""
    text = "".join(_state_indentation(without_escapes(output)))
    try:
        node = yaml.compose(text, Loader=BASE_LOADER)
    except yaml.YAMLError as error:
        raise WrongFile(f"{label}: the output of Docker Compose cannot be read: {error}") from None
    return None if node is None else _build_value(node, label, ())


def without_escapes(output: str) -> str:
    """Undo the doubling of dollar signs, which Compose applies so that its output can be read as a Compose file
    again."""
    return output.replace("$$", "$")


def may_lack_line_breaks(output: str) -> bool:
    """Check for a text that begins with a space or a line break, which is when Compose 2 states the indentation."""
    return _STATED_INDENTATION.search(output) is not None


def restore_line_breaks(value: Any, from_json: Any) -> Any:
    """Restore the leading line breaks of the strings in `value`, by comparing them with the JSON output."""
    match value, from_json:
        case dict(), dict():
            return {key: restore_line_breaks(item, from_json.get(key)) for key, item in value.items()}
        case list(), list() if len(value) == len(from_json):
            return list(map(restore_line_breaks, value, from_json, strict=True))
        case str(), str() if from_json == f"\n{value}":
            return from_json
    return value


def list_unstated_binds(document: dict[str, Any]) -> list[dict[str, Any]]:
    """List the `bind` options of mounts that lack `create_host_path`. Compose 2 omits it if it is false, and later
    versions omit it if it is true."""
    entries = [entry for service in document["services"].values() for entry in listed(service, "volumes")]
    options = [entry.get("bind") for entry in entries if isinstance(entry, dict) and entry.get("type") == "bind"]
    return [bind for bind in options if isinstance(bind, dict) and "create_host_path" not in bind]


def _state_indentation(text: str) -> Iterator[str]:
    """Yield the lines, with an indentation indicator in the header of each block scalar."""
    block_indent = ""
    for line in text.splitlines(keepends=True):
        if block_indent and (line.startswith(block_indent) or line.isspace()):
            yield line
            continue
        before_key = _BEFORE_KEY.match(line)
        column = before_key.end() if before_key else 0
        start = line.rfind("|")
        header = _BLOCK_HEADER.fullmatch(line, max(start, 0))
        if header and (start == column or line[:start].endswith(": ")):
            block_indent = " " * (column if start == column else column + _INDENT)
            yield f"{line[:start]}|{_INDENT}{header['chomping']}\n"
        else:
            block_indent = ""
            yield line


def _build_value(node: yaml.Node, label: str, path: tuple[str, ...]) -> Any:
    if isinstance(node, yaml.MappingNode):
        return {key.value: _build_value(value, label, (*path, key.value)) for key, value in node.value}
    if isinstance(node, yaml.SequenceNode):
        return [_build_value(item, label, path) for item in node.value]
    if node.tag == _BINARY:
        raise WrongFile(f"{label}: {'.'.join(path)} is not UTF-8; save the file that defines it as UTF-8")
    if isinstance(node, yaml.ScalarNode) and not node.style:
        # Numbers, booleans and null are written as in JSON. Texts that look like them have quotes.
        with suppress(msgspec.DecodeError):
            return msgspec.json.decode(node.value)
    return node.value
