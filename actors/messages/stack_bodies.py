"""Reads the arguments of `deploy` and `update`, which are the same for clients and simulations."""

import os
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from ..errors import InvalidRequest

StrPath = str | os.PathLike[str]


def list_paths(paths: StrPath | Sequence[StrPath]) -> list[str]:
    """Accept one path as well as several."""
    return [os.fspath(path) for path in ([paths] if isinstance(paths, str | os.PathLike) else paths)]


def format_variables(variables: Mapping[str, object] | None) -> dict[str, str]:
    """Convert the values of variables to texts, as the server does."""
    texts = {}
    for name, value in (variables or {}).items():
        if value is None:
            texts[name] = ""
        elif isinstance(value, bool):
            texts[name] = str(value).lower()
        else:
            texts[name] = str(value)
    return texts


def name_stack(document: Mapping[str, Any], name: str | None, env_files: Sequence[str]) -> str:
    """Check the arguments for a decoded document, and return the name of its stack. Raises InvalidRequest."""
    if env_files:
        raise InvalidRequest("env_files only apply to files", hint="pass variables, or the path of a Compose file")
    if not isinstance(stack := name or document.get("stack"), str):
        raise InvalidRequest("'stack' is missing: the name of the stack", path="$.stack", hint='pass name="shop"')
    return stack


def make_stack_body(
    document: Mapping[str, Any], variables: Mapping[str, object] | None = None, profiles: Sequence[str] = ()
) -> dict[str, Any]:
    """Build the request body for a stack, in a form in which the server applies profiles. Without `variables`, dollar
    signs in the document are ordinary text. The key `stack` is left out."""
    body = {key: value for key, value in document.items() if key != "stack"}
    if "document" not in body:
        if variables is None and not _has_profiles(body):
            return body  # The server takes a bare document as it is.
        body = {"document": _escape_dollars(body) if variables is None else body}
    beside = {"variables": format_variables(variables), "profiles": list(profiles)}
    return body | {key: value for key, value in beside.items() if value}


def _has_profiles(document: Mapping[str, Any]) -> bool:
    services = document.get("services")
    given = services.values() if isinstance(services, Mapping) else ()
    return any(isinstance(service, Mapping) and service.get("profiles") for service in given)


def _escape_dollars(value: Any) -> Any:
    if isinstance(value, Mapping):
        return {key: _escape_dollars(item) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return [_escape_dollars(item) for item in value]
    return value.replace("$", "$$") if isinstance(value, str) else value


def describe_namesakes(verb: str, name: str, services: Iterable[Mapping[str, Any]]) -> str | None:
    """Return a warning if the new service `name` may be a mistake for one of `services`, such as `web` for the stack's
    service `shop_web`. Otherwise, return None."""
    meant = [
        service["name"]
        for service in services
        if "stack" in service and service["name"] == f"{service['stack']}_{name}"
    ]
    if not meant:
        return None
    return f"{verb} creates the new service {name}; to change the service of a stack, write {' or '.join(meant)}"
