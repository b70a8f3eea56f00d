"""Inserts the contents of secrets and configs into a Compose document, because the cluster cannot read the user's
files."""

import base64
import os
import posixpath
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple

from ..parsing.compose.pre_start import list_steps
from ..parsing.compose.values import FILE_DIRECTORIES, NOT_FOR_FILES
from .file import WrongFile

MAX_BYTES = 500_000
"""The size limit of secrets and configs, as in Docker. Larger files belong in a volume or an image."""


class CopiedFile(NamedTuple):
    """A file that Compose mounts at `target`, and of which a deployment sends a copy. kind: secrets or configs."""

    service: str
    kind: str
    name: str
    path: str
    target: str


def list_copied_files(document: dict[str, Any]) -> tuple[CopiedFile, ...]:
    """List the secrets and configs that come from files. `add_contents` removes their paths."""
    files = []
    for kind, directory in FILE_DIRECTORIES.items():
        defined = document.get(kind)
        if not isinstance(defined, dict):
            continue
        for name, service in document["services"].items():
            for entry in _entries(service, kind):
                given = defined.get(entry["source"])
                if isinstance(given, dict) and "file" in given and "content" not in given:
                    target = posixpath.join(directory, str(entry.get("target") or entry["source"]))
                    files.append(CopiedFile(str(name), kind, entry["source"], str(given["file"]), target))
    return tuple(files)


def variables_in(document: dict[str, Any]) -> tuple[str, ...]:
    """List the names of the variables that secrets and configs are made of."""
    defined = [definition for kind in ("secrets", "configs") for definition in (document.get(kind) or {}).values()]
    named = [str(entry["environment"]) for entry in defined if isinstance(entry, dict) and "environment" in entry]
    return tuple(dict.fromkeys(named))


def add_contents(document: dict[str, Any], variables: Mapping[str, str | None]) -> None:
    """Add the `content` of every secret and config that a service uses. `variables` come from the environment and
    `.env`. Raises WrongFile."""
    services = [service for service in document["services"].values() if isinstance(service, dict)]
    services += [step for service in services for step in list_steps(service)]
    for kind in ("secrets", "configs"):
        defined = document.get(kind)
        if not isinstance(defined, dict):
            continue
        entries = [entry for service in services for entry in _entries(service, kind)]
        for name in dict.fromkeys([entry["source"] for entry in entries]):
            given = defined.get(name)
            if not isinstance(given, dict) or "content" in given:
                continue
            reported = {key: given[key] for key in NOT_FOR_FILES if key in given}
            if "file" in given:
                path = Path(str(given["file"]))
                defined[name] = {**reported, **definition_of(_read(path, name, kind))}
                if os.access(path, os.X_OK):  # A script has to remain executable.
                    for entry in [entry for entry in entries if entry["source"] == name]:
                        entry.setdefault("mode", 0o555)
            elif "environment" in given:
                value = variables.get(str(given["environment"]))
                if value is None:
                    raise WrongFile(
                        f"{kind}.{name}: {given['environment']} is not set; set it in the environment or in .env"
                    )
                defined[name] = {**reported, **definition_of(value.encode())}


def add_included_contents(
    document: dict[str, Any], defined: list[tuple[str, str]], variables: Mapping[str, str | None]
) -> None:
    """Add the `content` of the secrets and configs that an included file has `defined` with its own variables."""
    for kind, name in defined:
        definition = (document.get(kind) or {}).get(name) or {}
        if (value := variables.get(definition.get("environment", ""))) is not None:
            del definition["environment"]
            definition["content"] = value


def _entries(service: Any, kind: str) -> list[dict[str, Any]]:
    """List the references of a service to secrets or configs, in the long form."""
    if not isinstance(service, dict) or not isinstance(service.get(kind), list):
        return []
    service[kind] = [{"source": entry} if isinstance(entry, str) else entry for entry in service[kind]]
    return [entry for entry in service[kind] if isinstance(entry, dict) and isinstance(entry.get("source"), str)]


def _read(path: Path, name: str, kind: str) -> bytes:
    try:
        content = path.read_bytes()
    except OSError as error:
        raise WrongFile(f"{kind}.{name}: {path} cannot be read: {error.strerror}") from None
    if len(content) > MAX_BYTES:
        raise WrongFile(f"{kind}.{name}: {path} has more than {MAX_BYTES:,} bytes; mount it as a volume")
    return content


def definition_of(content: bytes) -> Mapping[str, Any]:
    """Define a secret or config with this content."""
    try:
        return {"content": content.decode()}
    except UnicodeDecodeError:
        return {"content": base64.b64encode(content).decode(), "x-raftyard": {"is_base64": True}}
