"""Applies our limits to the files of a project before Docker Compose reads them, because it has none of its own."""

import os
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from ..parsing.compose.variables import ExpandsTooFar, WrongVariable, with_variables
from ..parsing.yaml_limits import BASE_LOADER, BeyondLimit, YamlLimits
from ..storage.text_files import decoded
from .dotenv_file import variables_of
from .file import TooLarge, WrongFile, read_bytes, read_standard_input
from .sources import Sources, compose_files, project_folder, project_name, variable_files

_VARIABLE_FILES = ("env_file", "label_file")
"""The keys of a service whose files Compose reads like `.env`."""


class _File(NamedTuple):
    """A file, or None for standard input, with the directory of its relative paths and the values of its variables."""

    path: Path | None
    folder: Path
    variables: Mapping[str, str]


def check_limits(sources: Sources, stack: str) -> None:
    """Raise TooLarge if a project's file, or a file that it refers to, exceeds a limit. Other mistakes are left for
    Compose to report."""
    folder = project_folder(sources)
    environment = sources.environment() | {"COMPOSE_PROJECT_NAME": project_name(stack)}
    variables = _add_variables(environment, folder, variable_files(sources))
    paths: list[Path | None] = [*compose_files(sources), *[None] * ("-" in sources.files)]
    waiting = [_File(path, folder, variables) for path in paths]
    seen = set()
    while waiting:
        file = waiting.pop()
        key = (file.path and file.path.resolve(), file.folder.resolve())
        if key not in seen and (file.path is None or file.path.is_file()):
            seen.add(key)
            for document in _check_file(file):
                _check_variable_files(document, file)
                waiting += (*_list_included(document, file), *_list_extended(document, file))


def _check_file(file: _File) -> list[Any]:
    """Check a file against the limits, and return its documents with their variables replaced. The result is empty if
    the file cannot refer to other files."""
    label = file.path or "-"
    documents = []
    try:
        text = decoded(read_bytes(file.path) if file.path else read_standard_input(), "replace")
        YamlLimits().check_text(text)
        if any(word in text for word in ("$", "include", "extends", *_VARIABLE_FILES)):
            documents = [_build_value(node) for node in yaml.compose_all(text, Loader=BASE_LOADER)]
        return [with_variables(document, file.variables, {}) for document in documents]
    except BeyondLimit as error:
        raise TooLarge(f"{label}:{error.place[0]}:{error.place[1]}: {error}") from None
    except ExpandsTooFar as error:
        raise TooLarge(f"{label}: {error}") from None
    except OSError, yaml.YAMLError, WrongVariable:
        return documents


def _build_value(node: yaml.Node) -> Any:
    """Convert a node to texts, lists and mappings. Unlike our own reader, this accepts whatever Compose might."""
    if isinstance(node, yaml.SequenceNode):
        return [_build_value(item) for item in node.value]
    if not isinstance(node, yaml.MappingNode):
        return node.value
    own = {key.value: _build_value(value) for key, value in node.value if isinstance(key, yaml.ScalarNode)}
    merged = [source for source in _as_list(own.pop("<<", None)) if isinstance(source, dict)]
    return {key: value for source in (*reversed(merged), own) for key, value in source.items()}


def _check_variable_files(document: Any, file: _File) -> None:
    """Check the files from which services get their variables and labels. A file may refer to earlier ones."""
    file_lists = [
        tuple(_list_expanded_files(service.get(key), file.folder))
        for service in _list_services(document)
        for key in _VARIABLE_FILES
    ]
    for paths in dict.fromkeys(filter(None, file_lists)):
        unset: dict[str, None] = {}
        _add_variables(file.variables, file.folder, paths, unset)
        if unset:
            # The service's `environment`, or a file that another Compose file adds, may give these a value.
            _add_variables({**file.variables, **dict.fromkeys(unset, "?")}, file.folder, paths)


def _list_expanded_files(entries: Any, folder: Path) -> Iterator[Path]:
    """Yield the files of an `env_file` that exist, and in which Compose replaces variables."""
    for entry in _as_list(entries):
        options = entry if isinstance(entry, dict) else {"path": entry}
        if isinstance(options.get("path"), str) and options.get("format") != "raw":
            path = folder / os.path.expanduser(options["path"])
            if os.path.isfile(path):
                yield path


def _list_services(document: Any) -> list[dict[str, Any]]:
    services = document.get("services") if isinstance(document, dict) else None
    if not isinstance(services, dict):
        return []
    return [service for service in services.values() if isinstance(service, dict)]


def _list_included(document: Any, file: _File) -> Iterator[_File]:
    if not isinstance(document, dict):
        return
    for entry in _as_list(document.get("include")):
        include = entry if isinstance(entry, dict) else {"path": entry}
        paths, folders, env_files = (
            [file.folder / path for path in _as_list(include.get(key)) if isinstance(path, str)]
            for key in ("path", "project_directory", "env_file")
        )
        if paths:
            folder = folders[0] if folders else paths[0].parent
            variables = _add_variables(file.variables, folder, env_files)
            yield from (_File(path, folder, variables) for path in paths)


def _list_extended(document: Any, file: _File) -> Iterator[_File]:
    for service in _list_services(document):
        match service:
            case {"extends": {"file": str(path)}}:
                yield _File(file.folder / path, (file.folder / path).parent, file.variables)


def _add_variables(
    known: Mapping[str, str], folder: Path, env_files: Sequence[Path], unset: dict[str, None] | None = None
) -> Mapping[str, str]:
    try:
        return variables_of(folder, tuple(env_files), known, unset)
    except TooLarge:
        raise
    except WrongFile:
        return known


def _as_list(value: Any) -> list[Any]:
    if isinstance(value, list):
        return value
    return [value] if value else []
