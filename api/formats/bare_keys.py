"""JSON whose keys may lack their quotes, as in the original's example of a service call: `{replicas: 10}`.

Everything else stays strict. A YAML parser would accept such keys, too, but misread values such as `010` and `no`.
"""

import re
from contextlib import suppress
from itertools import accumulate
from typing import Any

import msgspec

# Strings are matched so that their contents are skipped. One that never ends takes the rest, and is read only once.
_STRING_OR_KEY = re.compile(r'"(?:[^"\\]++|\\.)*+"?|[{,]\s*+(?P<key>[A-Za-z_]\w*+)\s*+:', re.ASCII | re.DOTALL)
_POSITION = re.compile(r"(?<=\(byte )\d+(?=\)$)")


def decode_with_bare_keys(text: str) -> Any:
    """Decode JSON with or without quotes around its keys. Raises msgspec.DecodeError, with the position in `text`."""
    with suppress(msgspec.DecodeError):
        return msgspec.json.decode(text)
    edges = [edge for found in _STRING_OR_KEY.finditer(text) if found["key"] for edge in found.span("key")]
    pieces = [text[start:end] for start, end in zip([0, *edges], [*edges, len(text)], strict=True)]

    def without_added_quotes(position: re.Match[str]) -> str:
        byte = int(position[0])
        ends_of_quotes = accumulate(len(piece.encode()) + 1 for piece in pieces[:-1])
        return str(byte - sum(end <= byte for end in ends_of_quotes))

    try:
        return msgspec.json.decode('"'.join(pieces))
    except msgspec.DecodeError as error:
        raise msgspec.DecodeError(_POSITION.sub(without_added_quotes, str(error))) from None
