"""Shows the server's errors and warnings about a document with the names of the user's files."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING

from raftyard.actors.errors import InvalidRequest
from raftyard.actors.parsing.compose.extensions import describe_wrong_extensions, is_wrong_extension
from raftyard.actors.parsing.compose.jobs import JOBS
from raftyard.actors.parsing.printable import printable
from raftyard.actors.projects.lines import located
from raftyard.actors.projects.sources import Sources

from ..errors import failed_by
from ..wrapping import echo_wrapped

if TYPE_CHECKING:
    from raftyard.actors.responses import StackWarning

_OF_SERVICE = re.compile(r"services\.(?P<service>[^.]+)\.(?P<key>.+?)(?:\[\d+\].*)?", re.DOTALL)
_MAX_SHOWN = 20
_EXPLAINED = (".docker_networks", ".labels", ".ports")
"""The keys that decide who reaches a service."""
_OF_ROUTERS = "traefik.http.routers."
"""The prefix of Traefik's router labels, which can leave a service without a domain."""


@contextmanager
def naming(label: str, sources: Sources | None = None) -> Iterator[None]:
    """Add the names of the files to the errors that the server reports, and the line if there are `sources`."""
    try:
        yield
    except InvalidRequest as error:
        raise failed_by(error, label if sources is None else located(sources, error.path)) from None


def echo_note(note: str) -> None:
    echo_wrapped(f"raftyard: {note}", err=True)


def echo_warnings(warnings: list[StackWarning], label: str, tell: Callable[[str], None] = echo_note) -> None:
    """Print each invalid `x-raftyard` entry with its reason. The other warnings are passed to `tell`, most of them
    combined in one line."""
    messages = [(warning["path"], warning["message"]) for warning in warnings]
    for line in describe_wrong_extensions(messages)[:_MAX_SHOWN]:
        echo_note(f"{label}: {printable(line)}")
    for path, why in messages:
        if _is_explained(path):
            tell(printable(f"{label}: {path.removeprefix('$.')} is {why}"))
    unexplained = [warning for warning in warnings if not _is_explained(warning["path"])]
    if others := [warning for warning in unexplained if not is_wrong_extension(warning["path"])]:
        tell(printable(_describe_warnings(others, label)))


def _is_explained(path: str) -> bool:
    return path.endswith(_EXPLAINED) or path.startswith(JOBS) or _OF_ROUTERS in path


def _describe_warnings(warnings: list[StackWarning], label: str) -> str:
    """Return one line that lists everything in the files that has no effect. `--json` includes the reasons."""
    places: dict[str, list[str]] = {}
    for warning in warnings:
        path = warning["path"].removeprefix("$.")
        if of_service := _OF_SERVICE.fullmatch(path):
            places.setdefault(of_service["key"], []).append(of_service["service"])
        else:
            places.setdefault(path, [])
    keys = [f"{key} ({', '.join(dict.fromkeys(names))})" if names else key for key, names in places.items()]
    more = f" and {len(keys) - _MAX_SHOWN} more" if len(keys) > _MAX_SHOWN else ""
    return f"{label}: ignored: {', '.join(keys[:_MAX_SHOWN])}{more}"
