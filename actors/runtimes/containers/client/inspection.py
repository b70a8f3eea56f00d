"""Asks the engine about one container or volume, which may no longer exist."""

from collections.abc import Sequence
from typing import Any

from ...interface import EngineRefused
from .api import EngineApi, EngineFailure


def inspect_state(api: EngineApi, id: str, *, is_brief: bool = False) -> dict[str, Any] | None:
    """Ask the engine for the `State` of a container. Return None if the container no longer exists.
    is_brief: raise CallHangs instead of waiting for long."""
    details = inspect_details(api, id, is_brief=is_brief)
    return None if details is None else details["State"]


def inspect_details(api: EngineApi, id: str, *, is_brief: bool = False) -> dict[str, Any] | None:
    """Like `inspect_state`, but return all that the engine says about the container."""
    try:
        with api.client() as client:
            inspect = client.inspect_briefly if is_brief else client.inspect_container
            details: dict[str, Any] = inspect(id)
            return details
    except EngineFailure as failure:
        if failure.status == 404:
            return None
        raise EngineRefused(str(failure)) from failure


def inspect_volume(api: EngineApi, name: str) -> dict[str, Any] | None:
    """Return what the engine says about a volume, or None if it does not exist. Raises EngineFailure."""
    try:
        with api.client() as client:
            return dict(client.inspect_volume(name))
    except EngineFailure as failure:
        if failure.status != 404:
            raise
        return None


def read_words(given: str | Sequence[str] | None) -> tuple[str, ...]:
    """Return the entrypoint or the command of an image as a tuple. Podman reports a single word as a string."""
    return (given,) if isinstance(given, str) else tuple(given or ())
