"""The small files in which a connector leaves what its successor has to know."""

from __future__ import annotations

import json
import os
from contextlib import suppress
from typing import Any


def read_json(file: str) -> Any:
    """Read a JSON file. Raises OSError or ValueError."""
    with open(file, "rb") as stored:
        return json.load(stored)


def store_json(file: str, value: object) -> None:
    """Write a JSON file. Errors are ignored, because a full disk must not keep the connector from forwarding."""
    with suppress(OSError):
        with open(f"{file}.new", "w", encoding="utf-8") as new:
            json.dump(value, new)
        os.replace(new.name, file)
