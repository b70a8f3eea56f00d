"""Keeps a plan from confirming a guess of a value that its author may not see.

Before such a plan is made, each value that is not public is replaced by the stored one, so that the plan is the same
for any guess. A value without a stored counterpart gets a random mark, because a plan also compares values in different
places, for example to recognize a password that has moved, or a service that was renamed.
"""

from collections.abc import Mapping
from typing import Any

import msgspec

from ...state.specs.credentials import HIDDEN, replaced
from ...state.specs.public_fields import PUBLIC, extend_path, is_text
from ...state.specs.service import ServiceSpec, tidied
from ...state.specs.texts import with_texts

VALUES = "values"
"""The path of the warning in such a plan. Its message depends on whether the plan is for a whole spec or a patch."""
NOT_COMPARED = "this plan omits changed values of variables, commands and labels: its token may not see them"
PATCH_NOT_COMPARED = "all hidden values in this patch count as changed: its token may not see the stored ones"
_IDENTITIES = {
    **dict.fromkeys(("volumes", "secrets", "configs"), ("target",)),
    "domains": ("name", "path"),
    "backups": ("volume",),
}
"""The fields that identify an item of a list in all versions of a spec. In other lists, its position does."""
_CONTENT = ("content", "is_base64", "is_redacted")


def make_mark(random_bits: int) -> str:
    """Make a mark of 16 letters and digits, which is also valid base64, from 64 random bits."""
    return f"{random_bits:016x}"


def without_guesses(spec: ServiceSpec, stored: Mapping[str, Any], mark: str) -> ServiceSpec:
    """Return a spec that has the `stored` values instead of its own. `stored` is a spec as JSON, in which credentials
    may be hidden."""
    given = msgspec.to_builtins(_mark_credentials(spec, mark))
    return tidied(msgspec.convert(_choose_part(given, stored, "", mark), ServiceSpec))


def omit_patched(stored: Mapping[str, Any], patch: Mapping[str, Any]) -> dict[str, Any]:
    """Return a spec as JSON without the parts that a patch sets, so that these count as changed."""
    kept = {key: part for key, part in stored.items() if key not in patch}
    for key, part in patch.items():
        if isinstance(part, Mapping) and isinstance(stored.get(key), Mapping):
            kept[key] = omit_patched(stored[key], part)
    return kept


def _choose_part(given: Any, stored: Any, path: str, mark: str) -> Any:
    """Choose the part of the spec at `path`. `stored` is None if the stored spec lacks it."""
    if is_text(given):
        return _choose_text(given, stored, path, mark)
    if isinstance(given, list | tuple):
        counterparts = _find_counterparts(given, stored or (), path)
        return [_choose_part(item, other, path, mark) for item, other in zip(given, counterparts, strict=True)]
    if not isinstance(given, Mapping):
        return given
    if stored and path in ("secrets", "configs"):
        settings = {key: value for key, value in given.items() if key not in _CONTENT}
        return settings | {key: stored[key] for key in _CONTENT if key in stored}
    known = stored or {}
    return {key: _choose_part(item, known.get(key), extend_path(path, key), mark) for key, item in given.items()}


def _choose_text(given: Any, stored: Any, path: str, mark: str) -> Any:
    if path in PUBLIC:
        # An address, such as a repository, can contain a login.
        return stored if isinstance(stored, str) and HIDDEN in stored else given
    if stored is not None:
        return stored
    if given == HIDDEN:
        return given  # It stands for the stored value.
    return given + mark if isinstance(given, str) else [*given, mark]


def _find_counterparts(given: Any, stored: Any, path: str) -> list[Any]:
    """Return the stored item, or None, for each item of a list."""
    fields = _IDENTITIES.get(path)

    def identify(position: int, item: Any) -> object:
        return position if fields is None else tuple([item.get(field) for field in fields])

    known = {identify(position, item): item for position, item in enumerate(stored)}
    return [known.get(identify(position, item)) for position, item in enumerate(given)]


def _mark_credentials(spec: ServiceSpec, mark: str) -> ServiceSpec:
    """Put the mark into each credential within a text, because dangers compare these without the text around them."""

    def mark_credential(credential: str) -> str:
        if HIDDEN in credential:
            return credential if credential == HIDDEN else mark + credential
        return credential[:-1] + mark + credential[-1:]  # The last character may be a quote.

    secrets = [file if file.is_redacted else msgspec.structs.replace(file, content=mark) for file in spec.secrets]
    marked = msgspec.structs.replace(spec, secrets=tuple(secrets))
    return with_texts(marked, lambda text: replaced(text.value, text.places, mark_credential))
