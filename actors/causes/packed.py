"""Encodes causes as tagged values. An encoded cause is sent in an optional field beside its text, which is shown
if the kind is unknown.

The names of a kind and of its fields are the format: a released kind keeps them, and only gains fields with defaults.
"""

from functools import cache
from typing import Any

import msgspec

from . import kinds
from .kinds import Cause, Quote
from .stored import decode_any, decode_inner

MAX_PACKED_BYTES = 4_096
"""Longer causes only travel as text. This also limits how deep another host can nest them."""


def pack_cause(cause: Cause) -> bytes:
    """Encode a cause with its kind and its fields. The result is empty if it would be too long."""
    packed = msgspec.json.encode(_to_plain(cause))
    return packed if len(packed) <= MAX_PACKED_BYTES else b""


def unpack_cause(packed: bytes, text: str) -> Cause:
    """Decode a packed cause. Read its text instead if stored data lacks the value, or a newer version has written
    a kind that is unknown here."""
    if not packed or len(packed) > MAX_PACKED_BYTES:
        return decode_any(text)
    try:
        return _from_plain(msgspec.json.decode(packed))
    except msgspec.DecodeError, KeyError, TypeError, RecursionError:
        return decode_any(text)


def _to_plain(cause: Cause) -> dict[str, Any]:
    values = msgspec.structs.asdict(cause)
    fields = {name: _to_plain(value) if isinstance(value, Cause) else value for name, value in values.items()}
    return {"kind": type(cause).__name__, "fields": fields}


def _from_plain(plain: Any) -> Cause:
    """Rebuild a cause, ignoring the fields that a newer version has added."""
    kind, sent = _find_kind(plain["kind"]), plain["fields"]
    return kind(**{name: _read_field(sent[name], wanted) for name, wanted in _field_types(kind) if name in sent})


def _read_field(value: Any, wanted: Any) -> object:
    if wanted is not Cause:
        return msgspec.convert(value, wanted)
    inner = _from_plain(value)
    # Engines report their refusals as stored texts, which other causes quote.
    return decode_inner(inner.text) if isinstance(inner, Quote) else inner


def _find_kind(name: str) -> type[Cause]:
    """Look a kind up. Raises KeyError if it is unknown, or only a base class without a sentence."""
    kind = vars(kinds)[name]
    if not isinstance(kind, type) or not issubclass(kind, Cause):
        raise KeyError(name)
    if not hasattr(kind, "sentence") and kind.__str__ is Cause.__str__:
        raise KeyError(name)
    return kind


@cache
def _field_types(kind: type[Cause]) -> list[tuple[str, Any]]:
    return [(field.name, field.type) for field in msgspec.structs.fields(kind)]
