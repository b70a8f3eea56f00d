"""Names, digests and contents of images, as engines report them."""

from hashlib import sha256
from typing import Any

import msgspec


def with_tag(image: str) -> str:
    """Add `:latest` to a name without a tag. Names with a tag or digest, and IDs, are returned unchanged."""
    if image.startswith("sha256:") or "@" in image or ":" in image.rpartition("/")[2]:
        return image
    return f"{image}:latest"


def split(reference: str) -> tuple[str, str]:
    """The name, and the digest or the tag."""
    name, digest = reference.split("@") if "@" in reference else (reference, "")
    if ":" in name.rpartition("/")[2]:
        name, _, tag = name.rpartition(":")
        return name, digest or tag
    return name, digest


def full_name(name: str) -> str:
    """Expand an image name: `redis`, `docker.io/redis` and `index.docker.io/library/redis` all become
    `docker.io/library/redis`."""
    first, _, rest = name.partition("/")
    is_registry = "." in first or ":" in first or first == "localhost" or first != first.lower()
    if not rest or not is_registry:
        first, rest = "docker.io", name
    elif first == "index.docker.io":
        first = "docker.io"
    return f"{first}/{rest}" if first != "docker.io" or "/" in rest else f"docker.io/library/{rest}"


def is_official_name(reference: str) -> bool:
    """Check for a name such as `shop-web`, which belongs to Docker Hub's official images. Users cannot push to it."""
    return full_name(split(reference)[0]).startswith("docker.io/library/")


def pinned_name(reference: str, image: dict[str, Any]) -> str:
    """The digest of the image in the requested registry, or its ID if no registry has it."""
    name = full_name(split(reference)[0])
    for digest in image.get("RepoDigests") or ():
        if full_name(digest.split("@")[0]) == name:
            return str(digest)
    return str(image["Id"])


def tags_of(image: dict[str, Any]) -> tuple[str, ...]:
    """The names with a tag. Docker's containerd image store also lists `name@sha256:…` as a tag."""
    return tuple([tag for tag in image.get("RepoTags") or () if tag != "<none>:<none>" and "@" not in tag])


def is_named(image: dict[str, Any]) -> bool:
    """Whether the image has any name besides its ID."""
    return bool(tags_of(image)) or any(not name.startswith("<none>") for name in image.get("RepoDigests") or ())


def has_other_names(reference: str, image: dict[str, Any]) -> bool:
    """Whether the image has names in other repositories, so that it was probably there before."""
    own = full_name(split(reference)[0])
    names = [*tags_of(image), *(image.get("RepoDigests") or ())]
    return any(full_name(split(name)[0]) != own for name in names)


def digests_of(image: dict[str, Any]) -> frozenset[str]:
    """All digests by which the image is known, without names."""
    return frozenset([str(image["Id"]), *(name.split("@")[-1] for name in image.get("RepoDigests") or ())])


def is_in_containerd(image: dict[str, Any]) -> bool:
    """Check whether the image is in Docker's containerd image store."""
    return "Descriptor" in image or any(name.endswith(f"@{image['Id']}") for name in image.get("RepoDigests") or ())


def content_of(image: dict[str, Any]) -> str:
    """Return a digest that is equal for images that produce identical containers.

    This is the ID, except in Docker's containerd image store, where the ID names an index. The index also
    contains an attestation, which differs with every build.
    """
    id = str(image["Id"])
    layers = (image.get("RootFS") or {}).get("Layers")
    if not is_in_containerd(image) or not layers:
        return id
    parts = [image.get("Os"), image.get("Architecture"), image.get("Config"), layers]
    return f"sha256:{sha256(msgspec.json.encode(parts, order='sorted')).hexdigest()}"


def build_mark(image: dict[str, Any]) -> int:
    """Return the number that a deployment sets as `force_update` of the service for which it has built this image."""
    return int(content_of(image).removeprefix("sha256:")[:12], 16)


def normalized_platform(platform: str) -> str:
    """`linux/aarch64` and `linux/arm64/v8` are `linux/arm64`."""
    os, slash, rest = platform.partition("/")
    name = rest.partition("/")[0]
    arch = {"x86_64": "amd64", "aarch64": "arm64", "armv6l": "arm", "armv7l": "arm", "i686": "386"}.get(name, name)
    return f"{os}{slash}{arch}"


def is_for(image: dict[str, Any], platform: str) -> bool:
    """Whether the platform of an image matches one such as `linux/arm64`, as far as both are specified."""
    os, _, arch = normalized_platform(platform).partition("/")
    has_os, has_arch = image.get("Os"), image.get("Architecture")
    return has_os in (None, os or has_os) and has_arch in (None, arch or has_arch)


def is_built_by_compose(image: dict[str, Any]) -> bool:
    """Whether Docker Compose has built it, as it does for `raftyard stack deploy`."""
    labels = (image.get("Config") or {}).get("Labels") or {}
    return any(name.startswith("com.docker.compose.") for name in labels)
