"""The names and digests of a pinned image that a container like Compose's shows."""

from contextlib import suppress
from typing import Any

import msgspec

from ..client.api import EngineApi, EngineFailure
from ..client.sdk_internals import request
from .names import normalized_platform


class ImageIdentity(msgspec.Struct, frozen=True, kw_only=True):
    """The names and digests of an image. Only `reference` is known outside of stacks that are like Compose's."""

    reference: str = ""
    """The pinned name, which always means this image."""
    id: str = ""
    name: str = ""
    """The name in the spec, if it means this image now."""
    manifest: str = ""
    """In Docker's containerd image store, the digest of the manifest that runs. The ID may be the digest of an index
    instead."""


def identify_image(api: EngineApi, reference: str, name: str, platform: str) -> ImageIdentity:
    """Inspect a pinned image, and the `name` that it was pinned from. Raises EngineFailure."""
    with api.client() as client:
        # Engines that cannot list manifests ignore the parameter.
        params = {"manifests": 1} if api.has_containerd_store else {}
        with request(client, "GET", "/images/{}/json", reference, params=params) as answer:
            image = answer.json()
    named_id = ""
    with suppress(EngineFailure), api.client() as client:
        named_id = client.inspect_image(name)["Id"]
    return ImageIdentity(
        reference=reference,
        id=image["Id"],
        name=name if named_id == image["Id"] else "",
        manifest=_select_manifest(image, platform or api.platform),
    )


def _select_manifest(image: dict[str, Any], platform: str) -> str:
    """Return the manifest that is here for this platform, or else the only one that is here."""
    here = [entry for entry in image.get("Manifests") or () if entry["Kind"] == "image" and entry["Available"]]
    for entry in here:
        made_for = (entry.get("ImageData") or {}).get("Platform") or {}
        if f"{made_for.get('os')}/{made_for.get('architecture')}" == normalized_platform(platform):
            return str(entry["ID"])
    return str(here[0]["ID"]) if len(here) == 1 else ""
