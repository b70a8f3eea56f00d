"""Writes results to responses as JSON."""

from typing import Any

import falcon
import msgspec
from falcon import Response

_encode = msgspec.json.Encoder().encode


def answer(resp: Response, value: Any, status: str = falcon.HTTP_200, location: str | None = None) -> None:
    """Send `value` as JSON. The final newline keeps the shell's prompt on a line of its own after curl."""
    resp.status = status
    resp.data = _encode(value) + b"\n"
    if location is not None:
        resp.location = location
