"""The names that networks and their replicas have once a network has a successor (`networks/successors.py`)."""

import re
from collections.abc import Iterable

_NAME = re.compile(r"(.+)--\d+\.\d+\.\d+\.\d+")
ON_THIS_HOST = ".on-this-host"


def original_name(network: str) -> str:
    """The name that a network has on all hosts."""
    found = _NAME.fullmatch(network)
    return network if found is None else found[1]


def names_for_older(network: str, names: Iterable[str]) -> list[str]:
    """Return the names under which replicas that are still in the original network find a replica in its successor. The
    engine resolves these names; other replicas ask the connector."""
    return [] if network == original_name(network) else [f"{name}{ON_THIS_HOST}" for name in names]
