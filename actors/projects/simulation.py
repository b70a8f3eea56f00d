"""Reads a Compose project as `raftyard up` does on a server, for simulations: without a client or a build."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from ..errors import InvalidRequest
from ..parsing.compose.like_compose import COMPOSE_LABELS
from .copies import has_copies
from .file import WrongFile
from .host_ties import find_tied_services, spans_hosts, tie_service
from .loader import Loaded, load
from .needs import find_needs
from .path_decisions import PathOptions
from .project_names import find_project_name
from .relative_paths import as_on_new_server, replace_relative_paths
from .server_host import ServerHost
from .services import name_images, read_specs
from .sources import Sources, project_folder, select_paths


def read_for_simulation(
    paths: Sequence[Path],
    *,
    name: str | None,
    variables: Mapping[str, str],
    profiles: Sequence[str],
    env_files: Sequence[Path],
    node: str,
) -> tuple[dict[str, Any], tuple[str, ...]]:
    """Return the document with the name of its `stack`, and notes for the user. `paths` are files, or one directory.
    Services that use the server's files or permissions are tied to `node`. Raises InvalidRequest."""
    sources = Sources(
        env_files=tuple(map(str, env_files)), profiles=tuple(profiles), variables=tuple(variables.items())
    )
    try:
        sources = select_paths(sources, paths)
        stack = name or find_project_name(sources)
        loaded = load(sources, stack)
        note, tied = use_paths_in_place(loaded, stack, project_folder(sources))
    except WrongFile as error:
        raise InvalidRequest(str(error)) from None
    for service in tied:
        tie_service(loaded.document["services"][service], [node])
    ties = f"tied to {node}, for the files or permissions of its host: {', '.join(tied)}" if tied else ""
    return loaded.document | {"stack": stack, COMPOSE_LABELS: {}}, (*loaded.warnings, *filter(None, (note, ties)))


def use_paths_in_place(loaded: Loaded, stack: str, folder: Path) -> tuple[str, list[str]]:
    """Resolve the image names and relative paths of a document as `up` does on a server. Returns a note about the
    paths, and the services that have to stay on that server. Raises WrongFile."""
    name_images(loaded.document, stack)
    services = loaded.document["services"]
    elsewhere = frozenset([name for name, service in services.items() if spans_hosts(service)])
    options = PathOptions(folder=folder, is_in_place=True, elsewhere=elsewhere, import_data=has_copies(loaded.document))
    note = replace_relative_paths(as_on_new_server, loaded.document, loaded.relative, stack, {}, options).note
    specs = read_specs(stack, loaded.document)
    return note, find_tied_services(specs, find_needs(ServerHost(), stack, specs, loaded.relative), loaded.relative)
