"""With which login images are pulled."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ....state.values.registry_logins import DOCKER_HUB, RegistryLogin
from ...interface import EngineRefused
from ..client.sdk import sdk
from ..client.sdk_internals import request

_CHECK_S = 35.0


def login_for(name: str, logins: Mapping[str, RegistryLogin]) -> dict[str, Any] | None:
    """The credentials for the image's registry: those of the cluster, or else the user's on this machine, which are
    read again for each pull because tokens expire within hours. None if there are none: instead of an empty login,
    Podman uses that of `podman login`."""
    auth = sdk("docker.auth")
    registry, _ = auth.resolve_repository_name(name)
    if registry in logins:
        return {"username": logins[registry].username, "password": logins[registry].password}
    try:
        return auth.load_config().resolve_authconfig(registry) or None
    except sdk("docker.errors").DockerException as error:
        raise EngineRefused(f"the credentials for {registry} cannot be read: {error}") from error


def check_login(client: Any, login: RegistryLogin) -> None:
    """Have the engine ask the registry. The SDK's own method would also use the login for this client from then on."""
    address = "https://index.docker.io/v1/" if login.registry == DOCKER_HUB else login.registry
    body = {"username": login.username, "password": login.password, "serveraddress": address}
    try:
        with request(client, "POST", "/auth", json=body, timeout=_CHECK_S):
            return
    except sdk("docker.errors").APIError as error:
        # Podman can be configured to pull from registries without TLS, but never checks logins there.
        if "HTTP response to HTTPS client" not in str(error):
            raise
