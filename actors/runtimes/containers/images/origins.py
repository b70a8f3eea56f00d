"""Finds out whether an image was built or loaded on this machine, so that no registry is asked for it.

Docker's classic image store only lists a digest for an image that a registry has. Its containerd image store and Podman
list one for every image with a name.
"""

from datetime import datetime
from typing import Any

from ..client.api import EngineApi
from .names import full_name, is_built_by_compose, is_official_name, pinned_name, split

_LOCAL_ANNOTATIONS = ("config.digest", "io.containerd.image.name")
"""What BuildKit and `docker load` add to the descriptor of an image. A pull adds nothing."""


def is_made_here(api: EngineApi, reference: str, image: dict[str, Any], *, is_marked: bool) -> bool:
    """Check whether the digest of an image with this name is unknown to its registry. If in doubt, return False.
    `is_marked`: a deployment has found the image under the name of a service with `build`."""
    if not api.has_containerd_store:
        return api.is_podman and is_marked
    details = _inspect_fully(api, image)
    identity = details.get("Identity") or {}  # Since Docker 29.2. It counts a push as a pull.
    if _repository_of(reference) in [_repository_of(pull["Repository"]) for pull in identity.get("Pull") or ()]:
        return False
    annotations = (image.get("Descriptor") or {}).get("annotations") or {}
    is_annotated = any(key in annotations for key in _LOCAL_ANNOTATIONS)
    if is_marked or is_annotated or identity.get("Build") or image.get("Parent"):  # The classic builder sets a parent.
        return True
    return is_official_name(reference) and (is_built_by_compose(image) or _is_plain_build(details))


def was_pulled(api: EngineApi, reference: str, image: dict[str, Any]) -> bool:
    """Check whether an image has come from its registry, instead of having been built here and perhaps pushed."""
    if "@" not in pinned_name(reference, image) or read_tag_time_ms(api, image):
        return False
    return not is_made_here(api, reference, image, is_marked=api.is_podman and is_built_by_compose(image))


def read_tag_time_ms(api: EngineApi, image: dict[str, Any]) -> int:
    """Return when an image was last built or tagged, or 0. Only Docker's classic store reports this reliably: in the
    containerd store, pulls and our own holds also update the time."""
    return 0 if api.has_containerd_store else int(read_last_tag_s(image) * 1_000)


def read_last_tag_s(image: dict[str, Any]) -> float:
    """Return when the engine last gave an image a name, for whatever reason, or 0."""
    time = (image.get("Metadata") or {}).get("LastTagTime")
    return max(0.0, datetime.fromisoformat(time).timestamp()) if time else 0.0  # "Never" is in the year 1.


def _inspect_fully(api: EngineApi, image: dict[str, Any]) -> dict[str, Any]:
    """Inspect an image with the engine's newest API, which tells more about its origin."""
    with api.client() as client:
        url = f"{client.base_url}/v{api.newest_api}/images/{image['Id']}/json"
        answer = client.get(url, params={"manifests": "1"}, timeout=client.timeout)
        details: dict[str, Any] = answer.json() if answer.ok else {}
    return details


def _repository_of(reference: str) -> str:
    """The full name without the port of the registry, which containerd does not record."""
    registry, _, path = full_name(split(reference)[0]).partition("/")
    return f"{registry.partition(':')[0]}/{path}"


def _is_plain_build(details: dict[str, Any]) -> bool:
    """Check for the result of `docker build`: one platform with an attestation. The official images of Docker Hub have
    several platforms, or annotations."""
    manifests = details.get("Manifests") or ()
    images = [manifest for manifest in manifests if manifest.get("Kind") == "image"]
    return len(images) == 1 < len(manifests) and not images[0]["Descriptor"].get("annotations")
