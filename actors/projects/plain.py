"""Reads Compose files if Docker Compose is not installed.

Features that need more than these files, their `.env` and the environment are rejected, with instructions for
installing Docker Compose.
"""

import os
import posixpath
from collections.abc import Mapping, Sequence
from copy import deepcopy
from pathlib import Path
from typing import Any

from ..parsing.compose.environment import resolve_environments
from ..parsing.compose.merging import merge_files
from ..parsing.compose.profiles import apply_profiles
from ..parsing.errors import InvalidCall
from ..parsing.printable import printable
from .binds import relative_sources
from .docker_compose import installation_advice
from .file import WrongFile, read_document, with_variables
from .home import expand_home

_NEEDS_COMPOSE = ("extends", "env_file", "label_file")


def read_plain(
    paths: Sequence[Path],
    *,
    folder: Path,
    profiles: Sequence[str],
    variables: Mapping[str, str],
    unset: dict[str, None],
) -> tuple[dict[str, Any], dict[str, str]]:
    """Return the merged document and its `relative_sources`, which start from `folder`. Variables that are not set are
    added to `unset`. Raises WrongFile."""
    label = ", ".join(map(str, paths))
    document: dict[str, Any] = {}
    for path in paths:
        file = read_document(path)
        given = {} if file.value is None and len(paths) > 1 else file.value
        if not isinstance(given, dict) or not isinstance(given.get("services") or {}, dict):
            raise WrongFile(f"{path}: expected keys such as services, and their values")
        if "include" in given:
            raise _beyond(str(path), "include")
        document = merge_files(document, with_variables(given, variables, unset), file.replaced)
    document |= {"name": variables["COMPOSE_PROJECT_NAME"], "services": document.get("services") or {}}
    try:
        apply_profiles(document, profiles, variables)
    except InvalidCall as error:
        raise WrongFile(f"{label}: {error.message}\n  at {printable(error.path)}\n  {error.hint}") from None
    resolve_environments(document, variables)
    written = deepcopy(document)
    for service in document["services"].values():
        if isinstance(service, dict):
            _resolve_paths(service, folder, variables, label)
    for defined in (document.get("secrets"), document.get("configs")):
        if not isinstance(defined, dict):
            continue
        for definition in defined.values():
            if isinstance(definition, dict) and isinstance(definition.get("file"), str):
                definition["file"] = _absolute(definition["file"], folder, variables)
    return document, relative_sources(document, written, folder)


def _resolve_paths(service: dict[str, Any], folder: Path, environ: Mapping[str, str], label: str) -> None:
    for key in _NEEDS_COMPOSE:
        if key in service:
            raise _beyond(label, key)
    if isinstance(service.get("volumes"), list):
        service["volumes"] = [_volume(volume, folder, environ) for volume in service["volumes"]]


def _volume(volume: Any, folder: Path, environ: Mapping[str, str]) -> Any:
    if isinstance(volume, str) and volume.startswith((".", "~")):
        source, colon, rest = volume.partition(":")
        return f"{_absolute(source, folder, environ)}{colon}{rest}"
    if isinstance(volume, dict) and volume.get("type") == "bind" and isinstance(volume.get("source"), str):
        return volume | {"source": _absolute(volume["source"], folder, environ)}
    return volume


def _absolute(source: str, folder: Path, environ: Mapping[str, str]) -> str:
    if source.startswith("/"):  # A path of the server, which gets no drive on Windows.
        return posixpath.normpath(source)
    return os.path.normpath(folder / expand_home(source, environ))


def _beyond(label: str, key: str) -> WrongFile:
    return WrongFile(f"{label}: {key} can only be read with Docker Compose; {installation_advice()}")
