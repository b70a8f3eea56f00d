"""Inserts seccomp profiles into a Compose document, because engines take their text and cannot read files of the
user."""

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from .file import WrongFile
from .home import expand_home
lazy from ..state.specs.containers import security_option


def add_profiles(document: dict[str, Any], folder: Path, environ: Mapping[str, str]) -> None:
    """Replace the file names in `security_opt` with the profiles that the files contain. The names are relative to
    `folder`. Raises WrongFile."""
    for name, service in document["services"].items():
        options = service.get("security_opt") if isinstance(service, dict) else None
        if isinstance(options, list):
            service["security_opt"] = [_with_profile(option, folder, environ, str(name)) for option in options]


def _with_profile(option: Any, folder: Path, environ: Mapping[str, str], service: str) -> Any:
    name, value = security_option(str(option))
    if name != "seccomp" or value in ("", "unconfined", "builtin") or value.startswith("{"):
        return option
    path = folder / expand_home(value, environ)
    try:
        profile = json.loads(path.read_bytes())
    except OSError as error:
        raise WrongFile(f"services.{service}.security_opt: {path} cannot be read: {error.strerror}") from None
    except ValueError as error:
        raise WrongFile(f"services.{service}.security_opt: {path} is not JSON: {error}") from None
    if not isinstance(profile, dict):
        raise WrongFile(f"services.{service}.security_opt: {path} is not a seccomp profile")
    return f"seccomp={json.dumps(profile, separators=(',', ':'))}"
