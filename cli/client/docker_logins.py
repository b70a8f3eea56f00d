"""The user's own registry logins, and how they are passed on to a cluster."""

import os
from collections.abc import Iterator
from pathlib import Path

import click

from raftyard.actors.projects.home import find_sudo_home
from raftyard.actors.runtimes.containers.client.sdk import sdk
from raftyard.actors.state.values.registry_logins import RegistryLogin
from raftyard.api.client import Client

from ..errors import Failed

CHECKS_S = 50.0
"""The timeout for adding a login, which a registry may be slow to check."""


def find_docker_login(registry: str) -> RegistryLogin | None:
    """Return what `docker login` or `podman login` has stored, also in a credential helper. Raises Failed."""
    for file in filter(os.path.isfile, _list_config_files()):
        try:
            found = sdk("docker.auth").load_config(str(file)).resolve_authconfig(registry) or {}
        except sdk("docker.errors").DockerException, AttributeError, KeyError, TypeError, ValueError:
            # The message of the SDK could contain the password.
            raise Failed(f"your login for {registry} cannot be read; check {file} and its credential helper") from None
        username, password = (found.get(key) or found.get(key.title()) for key in ("username", "password"))
        if username and password:
            return RegistryLogin(registry=registry, username=username, password=password)
    return None


def _list_config_files() -> Iterator[Path]:
    """Yield Docker's configuration files. Under sudo, root's file comes first, and then the calling user's."""
    yield Path(os.environ.get("DOCKER_CONFIG") or Path.home() / ".docker", "config.json")
    if home := find_sudo_home():
        yield Path(home, ".docker", "config.json")
    if file := os.environ.get("REGISTRY_AUTH_FILE"):
        yield Path(file)
    if folder := os.environ.get("XDG_RUNTIME_DIR"):
        yield Path(folder, "containers", "auth.json")


def send_login(client: Client, login: RegistryLogin, *, err: bool = False) -> None:
    """Log all hosts in, and say so. Raises Conflict if the registry refuses the login."""
    body = {"registry": login.registry, "username": login.username, "password": login.password}
    added = client.ask_server("POST", "registries", body, timeout_s=CHECKS_S)
    click.echo(f"all hosts are logged in to {added['name']} as {added['username']}", err=err)
