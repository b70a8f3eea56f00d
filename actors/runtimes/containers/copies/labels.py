"""Recognises the volumes that point into pools."""

from collections.abc import Mapping
from typing import Any

POOL = "raftyard.pool"
"""The label of a *pointer*: a volume of the engine that binds a directory of a pool. Its value is `HOME/POOL`."""


def is_pointer(volume: Mapping[str, Any]) -> bool:
    return POOL in (volume.get("Labels") or {})
