"""Reads which volumes the images on this machine declare. Nothing is pulled, and no engine is required."""

import os
from collections.abc import Iterable
from contextlib import suppress

from raftyard.actors.runtimes.containers.client.api import EngineFailure
from raftyard.actors.runtimes.interface import EngineAway, EngineRefused
from raftyard.server.user_engine import user_engine


def read_image_volumes(images: Iterable[str]) -> dict[str, tuple[str, ...]]:
    """Return the paths of the volumes that each image declares. Images that the local engine lacks are left out."""
    found: dict[str, tuple[str, ...]] = {}
    with suppress(EngineAway, EngineRefused):
        engine = user_engine()
        if engine.is_remote or (engine.socket and not os.access(engine.socket, os.W_OK)):
            return found
        for image in filter(None, dict.fromkeys(images)):
            with suppress(EngineFailure), engine.client() as docker:
                found[image] = tuple(sorted((docker.inspect_image(image).get("Config") or {}).get("Volumes") or ()))
    return found
