"""The logins with which all hosts pull images. Only cluster 0 has any."""

import msgspec

DOCKER_HUB = "docker.io"


class RegistryLogin(msgspec.Struct, frozen=True, kw_only=True):
    """The credentials for a registry (a host, perhaps with a port). `index` is the log entry that stored them."""

    registry: str
    username: str
    password: str
    index: int = 0


def registry_of(image: str) -> str:
    """Return the registry in the name of an image, by Docker's rules."""
    first, slash, _ = image.partition("/")
    is_host = slash and ("." in first or ":" in first or first == "localhost")
    return first.lower() if is_host and first != f"index.{DOCKER_HUB}" else DOCKER_HUB
