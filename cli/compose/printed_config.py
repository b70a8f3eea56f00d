"""Reads the YAML that `docker compose config` prints. Its JSON would omit extensions of services, such as x-raftyard.

The output needs a repair. Compose indents a text with several lines by two spaces, but does not always say so. A parser
then takes the text's own indentation for that of the file, and refuses a tab at its start.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

import msgspec
import yaml

from raftyard.actors.parsing.yaml_limits import BASE_LOADER

from .file import WrongFile

_INDENT = 2
_BEFORE_KEY = re.compile(r" *(?:[-?:] )*")
_BLOCK_HEADER = re.compile(r"\|[1-9]?(?P<chomping>[-+]?)\n")


def parse_config(output: str, label: str) -> Any:
    """Return the value of the output. Messages start with `label`. Raises WrongFile."""
    # Compose doubles every dollar sign, so that its output can be read again.
    text = "".join(_state_indentation(output.replace("$$", "$")))
    try:
        node = yaml.compose(text, Loader=BASE_LOADER)
    except yaml.YAMLError as error:
        raise WrongFile(f"{label}: the output of Docker Compose cannot be read: {error}") from None
    return None if node is None else _build_value(node)


def _state_indentation(text: str) -> Iterator[str]:
    """Yield the lines, with an indentation indicator in the header of each block scalar."""
    block_indent = ""
    for line in text.splitlines(keepends=True):
        if block_indent and (line.startswith(block_indent) or line.isspace()):
            yield line
            continue
        before_key = _BEFORE_KEY.match(line)
        column, start = before_key.end() if before_key else 0, line.rfind("|")
        header = _BLOCK_HEADER.fullmatch(line, max(start, 0))
        if header and (start == column or line[:start].endswith(": ")):
            block_indent = " " * (column if start == column else column + _INDENT)
            yield f"{line[:start]}|{_INDENT}{header['chomping']}\n"
        else:
            block_indent = ""
            yield line


def _build_value(node: yaml.Node) -> Any:
    if isinstance(node, yaml.MappingNode):
        return {key.value: _build_value(value) for key, value in node.value}
    if isinstance(node, yaml.SequenceNode):
        return [_build_value(item) for item in node.value]
    if isinstance(node, yaml.ScalarNode) and not node.style:
        # Numbers, booleans and null are written as in JSON. Texts that look like them have quotes.
        with suppress(msgspec.DecodeError):
            return msgspec.json.decode(node.value)
    return node.value
