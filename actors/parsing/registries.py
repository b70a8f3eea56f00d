"""The login of a registry. Errors do not contain the password."""

import re

from ..state.values.registry_logins import DOCKER_HUB, RegistryLogin
from .errors import InvalidCall

LONGEST = 10_000
"""The maximum number of characters of a password, which can be a cloud provider's key in JSON."""
_DOCKER_HUB = ("", DOCKER_HUB, "index.docker.io", "registry-1.docker.io", "registry.hub.docker.com")
_REGISTRY = re.compile(r"[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?(:[0-9]{1,5})?|\[[0-9a-f:]+\](:[0-9]{1,5})?", re.ASCII)


def read_registry(registry: str) -> str:
    """Return the host of a registry, even if it is given as a URL, as in Docker's configuration. Raises InvalidCall."""
    host = registry.strip().partition("://")[2] or registry.strip()
    host = host.partition("/")[0].lower()
    if host in _DOCKER_HUB:
        return DOCKER_HUB
    if not _REGISTRY.fullmatch(host):
        hint = "use its host as in the names of images, for example ghcr.io or registry.example.com:5000"
        raise InvalidCall("$.registry", f"{registry[:100]!r} is not a registry", hint)
    return host


def read_login(registry: str, username: str, password: str) -> RegistryLogin:
    """Validate the login of a registry. Raises InvalidCall."""
    if not username or len(username) > 255 or ":" in username or not username.isprintable():
        raise InvalidCall("$.username", "this is not a username", "use 1 to 255 characters without a colon")
    if not password or len(password) > LONGEST:
        raise InvalidCall("$.password", "this is not a password", f"use 1 to {LONGEST:,} characters")
    return RegistryLogin(registry=read_registry(registry), username=username, password=password)
