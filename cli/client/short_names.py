"""In the directory of the Compose project shop, `web` means `shop_web`, unless a service has that exact name."""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path
from typing import Any

import click

from raftyard.actors.errors import NotFound, NotPermitted
from raftyard.api.calling.http_client import Answer
from raftyard.api.client import Client

from ..compose.file_names import NAMES


class ServiceArgument(click.Argument):
    """Names existing services. `with_client` passes their full names to the command."""


def expand_service_arguments(client: Client, options: dict[str, Any]) -> None:
    """Replace the short names among the arguments of the current command."""
    for parameter in click.get_current_context().command.params:
        if isinstance(parameter, ServiceArgument) and parameter.name and (given := options.get(parameter.name)):
            if isinstance(given, str):
                options[parameter.name] = full_service_name(client, given)
            else:
                options[parameter.name] = tuple([full_service_name(client, name) for name in given])


def full_service_name(client: Client, name: str) -> str:
    """Return the service that a name means here. An unknown name is returned as it is."""
    project = current_project()
    if not project or find_service(client, name):
        return name
    service = find_service(client, f"{project}_{name}")
    return service["name"] if service and service.get("stack") == project else name


def current_project() -> str:
    """Return the name of the Compose project in this directory. Empty if there is none, or it cannot be read."""
    if not _may_be_in_project():
        return ""
    from ..compose.file import WrongFile
    from ..compose.project_names import find_project_name
    from ..compose.sources import Sources

    try:
        return find_project_name(Sources())
    except (WrongFile, OSError):
        return ""


def find_service(client: Client, name: str) -> Answer | None:
    return _find(client, f"services/{name}")


def find_stack(client: Client, name: str) -> Answer | None:
    return _find(client, f"stacks/{name}")


def _find(client: Client, path: str) -> Answer | None:
    try:
        return client.ask("GET", path)
    except (NotFound, NotPermitted):  # Tokens for single stacks are not told what else exists.
        return None


def _may_be_in_project() -> bool:
    """Rule a project out without the readers of Compose files, which take longer to load than most commands run."""
    if "COMPOSE_FILE" in os.environ or "COMPOSE_PROJECT_NAME" in os.environ or "COMPOSE_ENV_FILES" in os.environ:
        return True
    with suppress(OSError):
        folders = (Path.cwd(), *Path.cwd().parents)
        return any(os.path.exists(folder / name) for folder in folders for name in (".env", *NAMES))
    return False
