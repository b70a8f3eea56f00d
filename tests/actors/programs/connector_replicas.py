"""Replicas and reports as a connector receives them."""

import json
import zlib
from typing import Any

from raftyard.actors.programs.connector.links import control_address
from raftyard.actors.programs.connector.others import Others


def replica(name: str, address: str = "10.64.3.0", **state: Any) -> dict[str, Any]:
    return {"at": {"0": [address, "02:42:0a:40:03:00", name]}, "healthy": True} | state


def hear_report(hosts: Others, number: int, *, without: str = "", **told: Any) -> None:
    """Deliver a report of the connector with this number. `without` is a field that it leaves out."""
    report = {"host": number, "replicas": [], "services": [], "every_s": 0.5, "misses": []} | told
    report.pop(without, None)
    hosts.receive(zlib.compress(json.dumps(report).encode()), control_address(number))
