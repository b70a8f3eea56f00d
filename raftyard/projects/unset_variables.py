"""Refuses a deployment that would empty a value in use because a variable is not set.

Compose does not say where a variable ends up. So the files are read again with a marker in each unset variable, and the
deployed specs show whether there is a value in the place of a marker.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

import msgspec

from raftyard.actors.errors import InvalidRequest, NotFound
from raftyard.actors.parsing.compose.profiles import active_services
from raftyard.actors.parsing.errors import InvalidCall
from raftyard.actors.parsing.printable import printable
from raftyard.actors.projects.dotenv_file import variables_of
from raftyard.actors.projects.emptied_values import (
    has_only_lost_words,
    make_marker,
    variables_that_explain,
    variables_with_values,
)
from raftyard.actors.projects.file import WrongFile
from raftyard.actors.projects.loader import Loaded
from raftyard.actors.projects.services import name_images
from raftyard.actors.projects.sources import Sources, compose_files, project_folder, variable_files
from raftyard.api.client import Client
lazy from raftyard.actors.parsing.compose.document import read_stack
lazy from raftyard.actors.state.specs.credentials import HIDDEN

from .server_facts import DeployedServices
from .service_choice import ServiceChoice, load_chosen

MAX_SHOWN = 20
_OPTIONAL = re.compile(r"\$\{([A-Za-z_]\w{0,200}):?(?:-\}|\+)")
"""`${NAME:-}` and `${NAME:+text}`, which are empty without a warning."""

_REFERENCE = re.compile(r"\$\$|\$\{?([A-Za-z_]\w{0,200})")

Text = tuple[str, str, str]
"""A service, a field such as `env.MODE`, and its value."""
Place = tuple[str, ...]
"""A service, and the path of a value in its spec."""


def check_unset_variables(
    client: Client, sources: Sources, stack: str, deployed: DeployedServices, loaded: Loaded, choice: ServiceChoice
) -> None:
    """Raise InvalidRequest if the deployed stack has a value where an unset variable would leave none."""
    unset = sorted({*loaded.unset, *_find_silently_unset(sources, loaded.document)})
    if not unset:
        return
    name_images(loaded.document, stack)
    if not deployed:
        return  # Nothing is in use yet.
    try:
        planned = client.ask("POST", "plan", {"stack": {"name": stack, "document": loaded.document}})
    except NotFound, InvalidRequest:
        return  # The deployment itself explains what is invalid.
    changes = {
        (service["name"], change["field"]): change for service in planned["services"] for change in service["changes"]
    }
    if all(map(_is_routine, changes.values())) and not planned["services_not_shown"]:
        return
    before = dict(_flatten({service["name"]: service["spec"] for service in deployed.values()}))
    emptied: dict[tuple[str, str], list[str]] = {}
    after = _read_texts(stack, loaded.document) or {}
    for names, marked in _mark_variables(sources, stack, choice, unset):
        if marked is None:
            # These variables are only valid as a path or a number, for example, so any lost value may be theirs.
            for field, change in changes.items():
                if change["after"] is not None and has_only_lost_words(str(change["before"]), str(change["after"])):
                    emptied.setdefault(field, [name for name in names if name in loaded.unset])
            continue
        for place, pattern in marked.items():
            field = place[0], ".".join(place[1:])
            if _is_kept_credential(place, changes):
                continue
            if lost := _find_lost(pattern, before.get(place, ""), after.get(place, ""), is_changed=field in changes):
                emptied[field] = [names[number] for number in lost]
    _refuse_emptied(sources, {field: names for field, names in emptied.items() if names})


def find_lost_variables(
    sources: Sources, stack: str, document: dict[str, Any], texts: Sequence[Text]
) -> dict[Text, list[str]]:
    """For each of these texts, which differ from the document, find the variables that gave it part of its old value,
    but have no value now. This includes variables with a default, such as `${PASSWORD:-example}`."""
    empty = _find_empty(sources, stack) if texts else []
    if not empty:
        return {}
    choice = ServiceChoice(tuple(active_services(document)), with_dependencies=False)
    after = _by_field(_read_texts(stack, document) or {})
    lost: dict[Text, list[str]] = {}
    for names, marked in _mark_variables(sources, stack, choice, empty):
        patterns = _by_field(marked or {})
        for text in texts:
            before = text[2]
            now = after.get(text[:2], "")
            pattern = patterns.get(text[:2], "")
            numbers = variables_that_explain(pattern, before) or set(_find_lost(pattern, before, now, is_changed=True))
            if marked is None and has_only_lost_words(before, now):
                numbers = set(range(len(names)))
            lost.setdefault(text, []).extend(names[number] for number in sorted(numbers))
    return lost


def _by_field(texts: Mapping[Place, str]) -> dict[tuple[str, str], str]:
    return {(place[0], ".".join(place[1:])): text for place, text in texts.items()}


def _find_empty(sources: Sources, stack: str) -> list[str]:
    """List the variables that the files use, and that have no value."""
    names: set[str] = set()
    with suppress(OSError, WrongFile):
        env_files = tuple(variable_files(sources))
        for file in (*compose_files(sources), *env_files):
            names.update(filter(None, _REFERENCE.findall(file.read_text("utf-8", "replace"))))
        known = variables_of(project_folder(sources), env_files, sources.environment())
        names = {name for name in names if not known.get(name) and not name.startswith("COMPOSE_")}
        names.update(load_chosen(sources, stack, ServiceChoice()).unset)
    return sorted(names)


def _find_silently_unset(sources: Sources, document: dict[str, Any]) -> set[str]:
    """Find the unset variables that Compose does not report: optional ones, and variables that are only passed on."""
    names: set[str] = set()
    for service in document["services"].values():
        if isinstance(service, dict) and isinstance(service.get("environment"), dict):
            names.update(str(name) for name, value in service["environment"].items() if value is None)
    with suppress(OSError, WrongFile):
        texts = [file.read_text("utf-8", "replace") for file in compose_files(sources)]
        if optional := {name for text in texts for name in _OPTIONAL.findall(text)}:
            known = variables_of(project_folder(sources), tuple(variable_files(sources)), sources.environment())
            names.update(optional.difference(known))
    return names


def _is_kept_credential(place: Place, changes: Mapping[tuple[str, str], Any]) -> bool:
    """Check whether `place` is a backup credential that the server keeps although its variable is unset. If it
    does not keep it, its plan shows the change."""
    if place[1] != "backups" or place[3] not in ("password", "env", "to"):
        return False
    change = changes.get((place[0], "backups"))
    return change is None or _list_access(change["before"]) == _list_access(change["after"])


def _list_access(backups: Any) -> list[Any]:
    return [(backup["to"], backup.get("password"), backup.get("env")) for backup in backups or ()]


def _is_routine(change: Mapping[str, Any]) -> bool:
    """Check for a change that empties nothing, so that an ordinary release does not read its files twice."""
    if change["field"] == "image":
        return not has_only_lost_words(change["before"], change["after"])
    return change["field"] == "replicas" or not change["before"]


def _mark_variables(
    sources: Sources, stack: str, choice: ServiceChoice, names: Sequence[str]
) -> Iterator[tuple[Sequence[str], dict[Place, str] | None]]:
    """Read the files again with a marker in each of these variables. Yields groups of variables, each with the
    resulting texts of the stack, or with None if the markers make the files invalid. An invalid group is split in half
    where possible."""
    texts = None
    can_reread = "-" not in sources.files
    if can_reread:
        markers = tuple((name, make_marker(number)) for number, name in enumerate(names))
        with suppress(WrongFile):
            loaded = load_chosen(sources._replace(variables=sources.variables + markers), stack, choice)
            texts = _read_texts(stack, loaded.document)
    if texts is not None or len(names) == 1 or not can_reread:
        yield names, texts
        return
    yield from _mark_variables(sources, stack, choice, names[: len(names) // 2])
    yield from _mark_variables(sources, stack, choice, names[len(names) // 2 :])


def _read_texts(stack: str, document: dict[str, Any]) -> dict[Place, str] | None:
    """Return the texts in the specs of a document, or None if it is invalid."""
    name_images(document, stack)
    try:
        return dict(_flatten(msgspec.to_builtins(dict(read_stack(stack, document).services))))
    except InvalidCall:
        return None


def _flatten(value: Any, place: Place = ()) -> Iterator[tuple[Place, str]]:
    """Yield the texts in a JSON value. The words of a command are one text."""
    if isinstance(value, str):
        yield place, value
    elif isinstance(value, dict):
        for key, item in value.items():
            yield from _flatten(item, (*place, key))
    elif isinstance(value, list | tuple):
        if not all(isinstance(item, dict) for item in value):
            yield place, " ".join(map(str, value))
            return
        for number, item in enumerate(value):
            yield from _flatten(item, (*place, item["target"] if isinstance(item.get("target"), str) else str(number)))


def _find_lost(pattern: str, before: str, after: str, *, is_changed: bool) -> list[int]:
    """Return the numbers of the markers in `pattern` that have a value in `before`, but not in `after`. If the old
    value is hidden, all that is known is whether it has changed."""
    if before == HIDDEN:
        before = pattern if is_changed or not after else after
    return sorted(variables_with_values(pattern, before) - variables_with_values(pattern, after))


def _refuse_emptied(sources: Sources, emptied: Mapping[tuple[str, str], list[str]]) -> None:
    if not emptied:
        return
    lines = [f"{', '.join(names)}: used in {field} of {service}" for (service, field), names in emptied.items()]
    if len(lines) > MAX_SHOWN:
        lines[MAX_SHOWN:] = [f"and {len(lines) - MAX_SHOWN} more"]
    example = next(iter(emptied.values()))[0]
    what = f"{sources.label}: variables that are not set would empty values in use, so nothing was changed"
    advice = f"Set them in .env or in the environment. To empty a value on purpose, set it to nothing: {example}="
    raise InvalidRequest("\n  ".join(map(printable, (what, *lines, advice))))
