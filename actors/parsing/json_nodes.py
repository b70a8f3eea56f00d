"""JSON as the nodes of a YAML document, with their positions.

PyYAML reads most JSON, but not the pairs of escapes that stand for an emoji, long keys, or some control characters.
"""

import re
from collections.abc import Iterator

import msgspec
import yaml

_TOKEN = re.compile(r'"[^"\\]*(?:\\.[^"\\]*)*"|[\[\]{}\n]|[\w.+-]+')
_CORE = "tag:yaml.org,2002:"
_TAGS = {"true": "bool", "false": "bool", "null": "null"}

_Token = tuple[str, yaml.Mark, yaml.Mark]


def json_node(text: str) -> yaml.Node | None:
    """Parse a JSON object into YAML nodes, or return None for any other text. Raises RecursionError."""
    if not text.lstrip().startswith("{"):
        return None
    try:
        msgspec.json.decode(text)
    except msgspec.DecodeError, UnicodeError:
        return None
    tokens = _tokens(text)
    return _node(next(tokens), tokens)


def _tokens(text: str) -> Iterator[_Token]:
    """Yield the tokens of a text, each with its start and end. Commas and colons are skipped, because the text is known
    to be valid."""
    line = line_start = 0
    for found in _TOKEN.finditer(text):
        if found[0] == "\n":
            line, line_start = line + 1, found.end()
        else:
            start, end = (yaml.Mark("", at, line, at - line_start, None, 0) for at in found.span())
            yield found[0], start, end


def _node(first: _Token, tokens: Iterator[_Token]) -> yaml.Node:
    word, start, end = first
    if word.startswith('"'):
        return yaml.ScalarNode(f"{_CORE}str", msgspec.json.decode(word), start, end, '"')
    if word not in ("{", "["):
        return yaml.ScalarNode(_CORE + _TAGS.get(word, "float"), word, start, end)
    items = []
    while (token := next(tokens))[0] not in ("}", "]"):
        items.append(_node(token, tokens))
    if word == "[":
        return yaml.SequenceNode(f"{_CORE}seq", items, start, token[2])
    return yaml.MappingNode(f"{_CORE}map", list(zip(items[::2], items[1::2], strict=True)), start, token[2])
