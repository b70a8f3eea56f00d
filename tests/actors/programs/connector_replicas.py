"""Replicas as a connector is told about them."""

from __future__ import annotations

from typing import Any


def replica(name: str, address: str = "10.64.3.0", **state: Any) -> dict[str, Any]:
    return {"at": {"0": [address, "02:42:0a:40:03:00", name]}, "healthy": True} | state
