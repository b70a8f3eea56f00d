"""In the directory of the Compose project shop, `web` means `shop_web`, unless a service has that exact name. The same
applies to volumes."""

from typing import Any

import click

from raftyard.api.client import Client

from .lookups import current_project, find_service
from .stated_project import stated_project
lazy from .volume_names import full_volume_name


class ShortNames(click.Argument):
    """An argument that names existing things, and accepts their short names. `with_client` passes the full names to the
    command."""

    def expand_name(self, client: Client, name: str) -> str:
        """Return the full name."""
        raise NotImplementedError


class ServiceArgument(ShortNames):
    """Names services."""

    def expand_name(self, client: Client, name: str) -> str:
        return full_service_name(client, name)


class VolumeArgument(ShortNames):
    """Names volumes."""

    def expand_name(self, client: Client, name: str) -> str:
        stated = stated_project()
        return full_volume_name(client, name, stated or current_project(), is_stated=bool(stated))


def expand_short_names(client: Client, options: dict[str, Any]) -> None:
    """Replace the short names among the arguments of the current command."""
    for parameter in click.get_current_context().command.params:
        if isinstance(parameter, ShortNames) and parameter.name and (given := options.get(parameter.name)):
            if isinstance(given, str):
                options[parameter.name] = parameter.expand_name(client, given)
            else:
                options[parameter.name] = tuple([parameter.expand_name(client, name) for name in given])


def full_service_name(client: Client, name: str) -> str:
    """Return the service that a name means here. An unknown name is returned as it is."""
    if stated := stated_project():
        return name_in_project(stated, name)
    project = current_project()
    if not project or find_service(client, name):
        return name
    service = find_service(client, f"{project}_{name}")
    return service["name"] if service and service.get("stack") == project else name


def name_in_project(project: str, name: str) -> str:
    """Return the full name of a service of this project."""
    return name if name.startswith(f"{project}_") else f"{project}_{name}"
