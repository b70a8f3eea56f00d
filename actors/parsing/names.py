"""Checks the names of services, and of services that are clusters."""

import re

from ..state.specs.bounds import MAX_NAME
from ..state.specs.service import NestedCluster
from .errors import InvalidCall

_NAME = re.compile(r"[^\s/?#%\x00-\x1f\x7f]+")
_CLUSTER_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_-]{0,62}")


def service_name(name: str, path: str) -> str:
    """Return a name if it is valid for a service. Raises InvalidCall."""
    if len(name) > MAX_NAME:
        raise InvalidCall(path, f"the name has {len(name)} characters", f"use at most {MAX_NAME}")
    if not _NAME.fullmatch(name) or name in (".", ".."):
        raise InvalidCall(path, f"{name!r} cannot be used in a URL", "use letters, digits, - _ . : @ without spaces")
    return name


def check_new_name(name: str, path: str) -> None:
    """Check the name of a service or stack that does not exist yet. Raises InvalidCall."""
    if is_like_option(name):
        raise InvalidCall(path, f"the name {name} would be taken for an option", "do not begin it with -")


def is_like_option(name: str) -> bool:
    """Check whether commands would read a name as an option. Only services and stacks that already have such a name may
    use it."""
    return name.startswith("-")


def check_cluster(name: str, replicas: int, cluster: NestedCluster, slots: int, path: str, reserved_at: str) -> None:
    """Check that a service with this name can be such a cluster. Raises InvalidCall."""
    if name and not _CLUSTER_NAME.fullmatch(name):
        raise InvalidCall(
            path, f"{name[:100]!r} cannot be the last part of a cluster's id", "use up to 63 letters, digits, - and _"
        )
    if replicas < 1:
        raise InvalidCall(
            f"{path}.replicas", "a cluster needs at least one node", "DELETE the service to end its cluster"
        )
    if cluster.capacity > slots:
        message = f"a node of {cluster.capacity} slots does not fit the {slots} that its replica reserves"
        raise InvalidCall(f"{path}.cluster.capacity", message, f"reserve {cluster.capacity} at {reserved_at}")
