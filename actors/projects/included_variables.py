"""Finds what `docker compose config` omits of included files: their variables for secrets, and their extensions."""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

from ..parsing.compose.extensions import OURS, explain_extension
from .binds import listed
from .file import WrongFile, read_yaml
from .sources import Sources, compose_files, project_folder


def included_variable_files(sources: Sources) -> Iterator[tuple[tuple[str, ...], list[tuple[str, str]]]]:
    """Yield the variable files of each direct `include`, with the kind and name of its secrets and configs."""
    folder = project_folder(sources)
    for include in _list_includes(sources):
        files = _resolve_paths(folder, include.get("path"))
        directories = _resolve_paths(folder, include.get("project_directory")) or [file.parent for file in files[:1]]
        variables = _resolve_paths(folder, include.get("env_file")) or [path / ".env" for path in directories]
        documents = [_read_mapping(file) for file in files]
        defined = [(kind, name) for top in documents for kind in ("secrets", "configs") for name in top.get(kind) or ()]
        if existing := tuple(str(file) for file in variables if file.is_file()):
            yield existing, defined


def check_included_settings(sources: Sources) -> None:
    """Raise WrongFile if a directly included file has a top-level `x-raftyard`."""
    for file in list_included_files(sources):
        if _read_mapping(file).get(OURS):
            raise WrongFile(f"{file}: its top-level x-raftyard is not included; write it in {sources.label}")


def notes_on_included_extensions(sources: Sources) -> Iterator[str]:
    """Warn of a misspelt top-level `x-raftyard` in a directly included file, which the server never sees."""
    for file in list_included_files(sources):
        for key in map(str, _read_mapping(file)):
            if key != OURS and (why := explain_extension(key, is_top_level=True)):
                yield f"{key[:100]} in {file.name} is ignored: {why} It belongs in {sources.label}"


def list_included_files(sources: Sources) -> list[Path]:
    folder = project_folder(sources)
    return [file for include in _list_includes(sources) for file in _resolve_paths(folder, include.get("path"))]


def _list_includes(sources: Sources) -> list[dict[str, Any]]:
    files = [file for file in compose_files(sources) if file.is_file() and _may_include(file)]
    entries = [entry for file in files for entry in listed(_read_mapping(file), "include")]
    return [entry if isinstance(entry, dict) else {"path": entry} for entry in entries]


def _resolve_paths(folder: Path, given: Any) -> list[Path]:
    return [folder / str(path) for path in (given if isinstance(given, list) else [given]) if path]


def _may_include(file: Path) -> bool:
    """Check whether the file contains the word `include`, without parsing it. The file may be in UTF-16."""
    return b"include" in file.read_bytes().replace(b"\0", b"")


def _read_mapping(file: Path) -> dict[str, Any]:
    """Read an included file, or return an empty mapping if it is not a readable local file. The variables of such files
    are reported as not set."""
    with suppress(WrongFile):
        if isinstance(document := read_yaml(file), dict):
            return document
    return {}
