"""Chooses the logins with which images are pulled."""

from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from ....state.values.registry_logins import DOCKER_HUB, RegistryLogin
from ..client.sdk import sdk
from ..client.sdk_internals import request

_CHECK_S = 35.0


class Login(NamedTuple):
    """One way to ask a registry. `name` is for users, and `problem` says why its credentials cannot be read."""

    name: str = ""
    credentials: dict[str, Any] | None = None
    problem: str = ""


def list_logins(image: str, logins: Mapping[str, RegistryLogin]) -> Iterator[Login]:
    """Yield the logins to try: the cluster's, the user's on this machine, and then none, because some registries deny
    even public images to an expired token. Without any, Podman uses what `podman login` has stored."""
    auth = sdk("docker.auth")
    registry, _ = auth.resolve_repository_name(image)
    if (stored := logins.get(registry)) is not None:
        credentials = {"username": stored.username, "password": stored.password}
        yield Login(f"the cluster's login to {registry} as {stored.username}", credentials)
    name = f"the host's own login to {registry}"
    try:
        own = auth.load_config().resolve_authconfig(registry)  # For each pull, because tokens expire within hours.
    except sdk("docker.errors").DockerException as error:
        yield Login(name, problem=str(error))
    else:
        if own:
            yield Login(name, own)
    yield Login()


def check_login(client: Any, login: RegistryLogin) -> None:
    """Verify a login by having the engine ask the registry. The SDK's own method is avoided, because it would keep
    using the login for this client."""
    address = "https://index.docker.io/v1/" if login.registry == DOCKER_HUB else login.registry
    body = {"username": login.username, "password": login.password, "serveraddress": address}
    try:
        with request(client, "POST", "/auth", json=body, timeout=_CHECK_S):
            return
    except sdk("docker.errors").APIError as error:
        # Podman can be configured to pull from registries without TLS, but never checks logins there.
        if "HTTP response to HTTPS client" not in str(error):
            raise
