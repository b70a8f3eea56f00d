"""Reads a single Compose file if Docker Compose is not installed.

Features that need more than the file itself, its `.env` and the environment are rejected, with instructions for
installing Docker Compose.
"""

from __future__ import annotations

import os
import posixpath
from collections.abc import Mapping
from copy import deepcopy
from pathlib import Path
from typing import Any

from raftyard.actors.parsing.compose.text import note_inactive
from raftyard.actors.storage.text_files import read_text

from .binds import relative_sources
from .docker_compose import installation_advice
from .dotenv_file import parse_variables
from .file import WrongFile, read_yaml, with_variables
from .home import expand_home

_NEEDS_COMPOSE = ("extends", "env_file", "label_file")


def read_plain(
    path: Path,
    *,
    folder: Path,
    project: str,
    env_files: tuple[Path, ...],
    profiles: tuple[str, ...],
    environ: Mapping[str, str] | None = None,
) -> tuple[dict[str, Any], tuple[str, ...], dict[str, str]]:
    """The document, its variables that are not set, and its `relative_sources`, which start from `folder`. Raises
    WrongFile."""
    environ = variables_of(folder, env_files, environ)
    environ["COMPOSE_PROJECT_NAME"] = project
    given = read_yaml(path)
    if not isinstance(given, dict) or not isinstance(given.get("services") or {}, dict):
        raise WrongFile(f"{path}: expected keys such as services, and their values")
    if "include" in given:
        raise _beyond(path, "include")
    unset: dict[str, None] = {}
    document: dict[str, Any] = with_variables(given, environ, unset)
    document["name"] = project
    enabled = set(profiles) or {name.strip() for name in environ.get("COMPOSE_PROFILES", "").split(",")}
    document["services"] = {
        name: service
        for name, service in (document.get("services") or {}).items()
        if _is_enabled(service, enabled)
    }
    note_inactive(document, given.get("services") or ())
    written = deepcopy(document)
    for service in document["services"].values():
        if isinstance(service, dict):
            _resolve(service, folder, environ, path)
    for kind in ("secrets", "configs"):
        for one in (document.get(kind) or {}).values():
            if isinstance(one, dict) and isinstance(one.get("file"), str):
                one["file"] = _absolute(one["file"], folder, environ)
    return document, tuple(unset), relative_sources(document, written, folder)


def variables_of(
    folder: Path, env_files: tuple[Path, ...], environ: Mapping[str, str] | None = None
) -> dict[str, str]:
    """`environ` (default: os.environ), complemented by the `.env` of the directory or by `env_files`. Raises
    WrongFile."""
    given = dict(os.environ if environ is None else environ)
    found: dict[str, str] = {}
    for file in env_files or (folder / ".env",):
        if not env_files and not file.is_file():
            continue
        try:
            variables = parse_variables(read_text(file), str(file))
        except (OSError, UnicodeDecodeError) as error:
            raise WrongFile(f"{file}: {error}") from None
        for one in variables:
            # A value may refer to earlier variables.
            value: str = one.value if one.is_literal else with_variables(one.value, found | given, {})
            found[one.name] = value
    return found | given


def _is_enabled(service: Any, enabled: set[str]) -> bool:
    """Whether one of its profiles is enabled. An empty one is, unless others are named."""
    profiles = service.get("profiles") if isinstance(service, dict) else None
    return not profiles or "*" in enabled or not enabled.isdisjoint(map(str, profiles))


def _resolve(service: dict[str, Any], folder: Path, environ: Mapping[str, str], path: Path) -> None:
    """Insert what only this machine knows: values from the environment, and absolute paths."""
    for key in _NEEDS_COMPOSE:
        if key in service:
            raise _beyond(path, key)
    if service.get("environment"):
        service["environment"] = _environment(service["environment"], environ)
    if isinstance(service.get("volumes"), list):
        service["volumes"] = [_volume(volume, folder, environ) for volume in service["volumes"]]


def _environment(given: Any, environ: Mapping[str, str]) -> Any:
    if isinstance(given, list):
        given = {
            name: value if equals else None
            for name, equals, value in (str(item).partition("=") for item in given)
        }
    if not isinstance(given, dict):
        return given
    return {
        name: environ.get(name) if value is None else _as_go_writes(value) for name, value in given.items()
    }


def _as_go_writes(value: Any) -> Any:
    """A number as Compose passes it to a container: 1.0 is `1`."""
    if not isinstance(value, float):
        return value
    mantissa, exponent = f"{value:e}".split("e")
    if -4 <= int(exponent) < 6:
        return repr(value).removesuffix(".0")
    digits = repr(value).split("e")[0].replace(".", "").strip("-0")
    mantissa = f"{'-' if value < 0 else ''}{digits[0]}{'.' if digits[1:] else ''}{digits[1:]}"
    return f"{mantissa}e{int(exponent):+03d}"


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


def _beyond(path: Path, key: str) -> WrongFile:
    return WrongFile(f"{path}: {key} can only be read with Docker Compose; {installation_advice()}")
