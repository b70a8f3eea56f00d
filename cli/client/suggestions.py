"""Completes the names of a project, and says which name a mistyped one may have meant."""

from collections.abc import Iterable
from contextlib import suppress

import click

from raftyard.actors.errors import NotFound, RaftyardError, UnknownService, nearest_word
from raftyard.actors.projects.file import WrongFile, read_yaml
from raftyard.actors.projects.project_names import find_project_name
from raftyard.actors.projects.sources import Sources, compose_files
from raftyard.api.calling.explanations import find_meant_names
from raftyard.api.client import Client

from ..errors import Failed
from .lookups import find_stack
from .stated_project import stated_project

MAX_NAMES = 10


def find_project(context: click.Context) -> str:
    """Return the project that the options of a command select, or the one in this directory. Empty if there is none."""
    with suppress(WrongFile, OSError, Failed), context.scope(cleanup=False):
        return str(context.params.get("project") or stated_project() or find_project_name(_find_sources(context)))
    return ""


def _find_sources(context: click.Context) -> Sources:
    files = [file for file in context.params.get("files") or () if file != "-"]
    return Sources(files=tuple(files), project_directory=context.params.get("project_directory") or "")


def list_short_names(names: Iterable[str], project: str) -> list[str]:
    """Return `web` for `shop_web`, for those names that belong to the project."""
    return [name.removeprefix(f"{project}_") for name in names if project and name.startswith(f"{project}_")]


def list_stack_services(client: Client, project: str) -> list[str]:
    """List the full names of a project's deployed services, which a token for that stack may read, too."""
    stack = find_stack(client, project) if project else None
    return [service["name"] for service in stack["services"]] if stack else []


def list_declared_services(context: click.Context) -> list[str]:
    """List the services in the project's files, which need not be deployed."""
    names: list[str] = []
    with suppress(WrongFile, OSError):
        for file in compose_files(_find_sources(context)):
            match read_yaml(file):
                case {"services": dict(services)}:
                    names += map(str, services)
    return list(dict.fromkeys(names))


def suggest_name(client: Client, error: NotFound) -> NotFound:
    """Return the error for an unknown service or stack with the name that was probably meant."""
    kind = "services" if isinstance(error, UnknownService) else "stacks"
    name = error.request_path.partition(f"/{kind}/")[2].partition("/")[0]
    if name:
        with suppress(RaftyardError):  # For example, a token for single stacks may not list all.
            return _suggest_in_project(client, error, name) or _suggest_in_cluster(client, error, kind, name)
    return error


def _suggest_in_project(client: Client, error: NotFound, name: str) -> NotFound | None:
    context = click.get_current_context()
    project = find_project(context) if isinstance(error, UnknownService) else ""
    known, short = list_short_names(list_stack_services(client, project), project), name.removeprefix(f"{project}_")
    if not known or short in known:
        return None
    if near := nearest_word(short, known):
        return UnknownService(f"{project} has no service {short}. Did you mean {near}?")
    more = ", …" if len(known) > MAX_NAMES else ""
    return UnknownService(f"{project} has no service {short}", hint=f"it has {', '.join(known[:MAX_NAMES])}{more}")


def _suggest_in_cluster(client: Client, error: NotFound, kind: str, name: str) -> NotFound:
    known = [item["name"] for item in client.all(kind)["results"]]
    near = find_meant_names(name, known)
    return type(error)(str(error), hint=f"did you mean {near}?") if near and name not in known else error
