"""Reads how Docker rotates the log of a container from its settings. Pure."""

import re
from collections.abc import Mapping
from typing import Any

from ....state.specs.containers import JSON_FILE
from ....units import NS_PER_S
from ...log_rotation import Rotation
from .frames import nanoseconds

_DEFAULTS = {JSON_FILE: {"max-size": "", "max-file": "1"}, "local": {"max-size": "20m", "max-file": "5"}}
_LINE_BYTES = {JSON_FILE: 68, "local": 26}
_SIZE = re.compile(r"(\d{1,18}(?:\.\d{1,18})?) ?([kmgtp]?)i?b?")
_MARGIN = 0.95
"""The size of the lines is only an estimate."""
_FIRST_LINE_S = 10
"""Most programs write their first line within this time."""


def read_rotation(details: Mapping[str, Any]) -> Rotation | None:
    """Return the signs of rotation for an inspected container. None if Docker does not rotate its log."""
    config = (details.get("HostConfig") or {}).get("LogConfig") or {}
    driver = config.get("Type", "")
    if driver not in _DEFAULTS:
        return None
    options = _DEFAULTS[driver] | (config.get("Config") or {})
    size = _SIZE.fullmatch(options["max-size"].lower())
    if size is None or not options["max-file"].isdecimal():
        return None
    created_ns, full_files = nanoseconds(details["Created"]), int(options["max-file"]) - 1
    if not full_files:
        # A single file is emptied, so only a late first line gives that away.
        return Rotation(begun_ns=created_ns + _FIRST_LINE_S * NS_PER_S)
    file_bytes = float(size[1]) * 1000 ** " kmgtp".index(size[2] or " ")  # Both drivers count in powers of ten.
    min_bytes = int(full_files * file_bytes * _MARGIN)
    return Rotation(min_bytes=min_bytes, line_bytes=_LINE_BYTES[driver], begun_ns=created_ns)
