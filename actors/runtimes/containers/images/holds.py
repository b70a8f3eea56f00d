"""Keeps the images of services in Docker's containerd image store, whatever happens to their names.

That store only finds an image through a name. When BuildKit gives the name to a new image, the previous one is gone,
even if a container uses it. So each image that a service uses gets a tag of Raftyard's: a hold.
"""

import logging
from collections.abc import Collection
from typing import Any

from ..client.api import EngineApi, EngineFailure
from .engine_calls import remove_image
from .records import ImageRecords

REPOSITORY = "raftyard-kept"
"""The repository of holds. The image's own repository is not used, because `docker push --all-tags` would publish the
hold."""

_logger = logging.getLogger("raftyard")


class ImageHolds:
    """Adds and removes holds. Does nothing in other image stores, because they keep an image that has lost its name."""

    def __init__(self, api: EngineApi, records: ImageRecords) -> None:
        self._api = api
        self._records = records

    def hold(self, id: str, pinned: str) -> None:
        """Keep the image with this ID for as long as `pinned` is needed. Replicas can start even if this fails."""
        if not self._api.has_containerd_store:
            return
        try:
            self._records.add_hold(id, pinned)  # First, so that a crash leaves no tag that is never removed.
            with self._api.client() as client:
                client.tag(id, REPOSITORY, _tag_of(id))
        except (EngineFailure, OSError) as error:
            _logger.warning("image cannot be kept for rollbacks image=%s reason=%s", pinned, error)

    def release_others(self, needed: Collection[str]) -> set[str]:
        """Release the images that are not needed by their ID or pinned name, and return the IDs of the others.
        The engine removes an image with its last name, and refuses this while a container uses it."""
        held = set()
        for id, names in self._records.holds().items():
            if any(name in needed for name in (id, *names)):
                held.add(id)
            elif remove_image(self._api, f"{REPOSITORY}:{_tag_of(id)}"):
                self._records.remove_hold(id)
        return held


def without_holds(image: dict[str, Any]) -> dict[str, Any]:
    """Describe an inspected image with only the names that its users have given to it."""
    own = f"{REPOSITORY}:", f"{REPOSITORY}@"
    return image | {
        key: [name for name in image.get(key) or () if not name.startswith(own)] for key in ("RepoTags", "RepoDigests")
    }


def _tag_of(id: str) -> str:
    return id.removeprefix("sha256:")[:12]
