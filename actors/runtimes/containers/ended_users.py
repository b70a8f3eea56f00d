"""Frees a volume from the kept containers of replicas. Engines refuse to remove a volume that any container mounts."""

from contextlib import suppress

from .client.api import EngineApi, EngineFailure, refusing
from .labels import LABEL

_ENDED = ("exited", "stopped", "dead", "removing")
MAX_REMOVAL_S = 10


def remove_ended_users(api: EngineApi, home: str, volume: str) -> None:
    """Remove this installation's ended replicas that mount a volume, unless it would still be in use afterwards."""
    with refusing(api) as client:
        users = client.containers(all=True, filters={"volume": volume})
    if not all((user["Labels"] or {}).get(f"{LABEL}home") == home and user["State"] in _ENDED for user in users):
        return
    for user in users:
        with suppress(EngineFailure):  # If the container stays, the caller finds the volume in use.
            _remove_container(api, user["Id"])


def _remove_container(api: EngineApi, id: str) -> None:
    """Remove a container, or wait until the Engine, which may have begun first, has removed it."""
    try:
        with api.client() as client:
            client.remove_container(id, v=True)
    except EngineFailure as failure:
        if "already in progress" not in str(failure):
            raise
        with api.client() as client:
            client.wait(id, timeout=MAX_REMOVAL_S, condition="removed")
