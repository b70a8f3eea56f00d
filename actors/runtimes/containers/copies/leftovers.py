"""Pools outlive their server, as named volumes do."""

from ..client.api import EngineApi
from .container import PoolContainer


def leave_pools(api: EngineApi, home: str) -> None:
    """Keep the pools of an installation mounted without its data directory, which may be deleted next."""
    container = PoolContainer(api, home, None)
    if container.find() and not api.is_remote:
        container.provide()


def describe_left_pools(api: EngineApi, home: str) -> str:
    """Tell the user where the pools of an installation are. Empty if it has none."""
    container = PoolContainer(api, home, None)
    if not container.find():
        return ""
    return (
        f"the volumes of stacks with copies stay in {container.locate_folders()[0]}, and the container "
        f"{container.name} keeps them mounted; docs/copies.md shows how to copy or delete them"
    )
