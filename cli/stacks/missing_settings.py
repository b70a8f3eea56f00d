"""Prints the lines that a project's files lack to give the same ports and networks on another server."""

from collections.abc import Mapping
from typing import Any

lazy import yaml

from raftyard.actors.parsing.printable import printable


def describe_missing_settings(missing: Mapping[str, Any]) -> str:
    """Write the server's override file with one line for each service. It must be printed without wrapping."""
    lines = ["to get the same ports and networks on another server, add this to your Compose file:"]
    if "x-raftyard" in missing:
        lines.append(f"x-raftyard: {_write_inline(missing['x-raftyard'])}")
    if "services" in missing:
        lines.append("services:")
        lines += [f"  {_write_inline({name: keys})[1:-1]}" for name, keys in missing["services"].items()]
    return "\n  ".join(map(printable, lines))


def _write_inline(value: object) -> str:
    text: str = yaml.safe_dump(value, default_flow_style=True, sort_keys=False, width=float("inf"))
    return text.strip().replace("$", "$$")
