"""Adds details to errors for Python programmers: the service, the field, and the name that was probably meant. The
command line finds these in its own arguments and files."""

from collections.abc import Iterator
from contextlib import contextmanager, suppress

from raftyard.actors.errors import (
    InvalidRequest,
    NotFound,
    RaftyardError,
    UnknownService,
    UnknownStack,
    nearest_word,
)

from .http_client import PAGE, HttpClient

MAX_NAMES_SHOWN = 10
_NOUNS = {"services": "service", "stacks": "stack", "nodes": "node"}


@contextmanager
def explaining_errors(client: HttpClient, path: str) -> Iterator[None]:
    """Improve the errors of a request to a path such as `services/web`."""
    kind, name, *_ = *path.split("/"), ""
    try:
        yield
    except InvalidRequest as error:
        if client.explains_errors:
            _name_place(error, f"{_NOUNS[kind]} {name}" if name and kind in _NOUNS else "")
        raise
    except (UnknownService, UnknownStack) as error:
        if client.explains_errors and kind in ("services", "stacks"):
            with suppress(RaftyardError):  # For example, a token for single stacks may not list them.
                _suggest_names(error, kind, name, [x["name"] for x in client.ask("GET", kind, limit=PAGE)["results"]])
        raise


def _name_place(error: InvalidRequest, subject: str) -> None:
    fields = [path.removeprefix("$").removeprefix(".") for path in error.path.split(", ")]
    if place := ", ".join(filter(None, (subject, *fields))):
        error.args = (f"{place}: {error}",)


def find_meant_names(name: str, known: list[str]) -> str:
    """Return `shop_web or blog_web` for `web`, or else the most similar name. Empty if there is none."""
    in_stacks = [other for other in known if other.endswith(f"_{name}")][:MAX_NAMES_SHOWN]
    return " or ".join(in_stacks) or nearest_word(name, known)


def _suggest_names(error: NotFound, kind: str, name: str, known: list[str]) -> None:
    if name in known:  # The error is about something else that the request names.
        return
    if near := find_meant_names(name, known):
        error.hint = f"did you mean {near}?"
    elif known:
        more = ", …" if len(known) > MAX_NAMES_SHOWN else ""
        error.hint = f"the {kind} are {', '.join(known[:MAX_NAMES_SHOWN])}{more}"
    else:
        error.hint = f"the cluster has no {kind}"
    error.__notes__ = [error.hint]
