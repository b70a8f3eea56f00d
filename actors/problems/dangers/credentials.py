"""Compares the credentials of a service. Dangers name the places of credentials, and never their values."""

from __future__ import annotations

from collections.abc import Iterator
from operator import attrgetter

from ...responses import Danger
from ...state.specs.credentials import HIDDEN
from ...state.specs.service import ServiceSpec
from ...state.specs.texts import texts_of
from .sides import Former, Sides

Credentials = dict[tuple[str, ...], list[str]]
"""By the key of their text, which begins with its field."""

_NO_GUARDS = ("backups", "domains", "healthcheck", "logging", "volumes", "engine_options")
"""Removing a credential from these fields lets nobody in, or is a danger of its own."""
_select_fields = attrgetter(
    *_NO_GUARDS, "env", "labels", "container_labels", "command", "entrypoint", "configs", "secrets"
)


def compare_credentials(sides: Sides, old: Former, successor: str) -> Iterator[Danger]:
    """List the credentials that the `successor` of a service lacks, and those that go back to earlier values."""
    spec = sides.after[successor]
    if _select_fields(old.spec) == _select_fields(spec):
        return
    before, after = _list_credentials(old.spec), _list_credentials(spec)
    changed = [key for key in before | after if before.get(key) != after.get(key)]
    remaining = {value for values in after.values() for value in values}
    removed = [
        key
        for key in changed
        if len(after.get(key, ())) < len(before.get(key, ())) and key[0].partition(".")[0] not in _NO_GUARDS
        if not remaining.issuperset(before[key])  # Otherwise it has moved, for example into a secret.
    ]
    if removed:
        sentence = f"{successor} loses credentials, so it may let everyone in: {_name_places(removed)}."
        yield old.danger("credential-removed", sentence)
    older = [key for key in changed if key not in removed]
    if older and sides.proposal.is_rollback:
        sentence = f"{successor} returns to earlier credentials, which may no longer be valid: {_name_places(older)}."
        yield old.danger("older-credential", sentence)


def _list_credentials(spec: ServiceSpec) -> Credentials:
    credentials: Credentials = {}
    for text in texts_of(spec):
        values = [text.value[start:end] for start, end in text.places]
        if not text.is_credential:
            values += [HIDDEN] * text.value.count(HIDDEN)  # Each of them stands for a stored credential.
        if values:
            credentials[text.key] = values
    return credentials | {(secret.target,): [secret.content] for secret in spec.secrets}


def _name_places(keys: list[tuple[str, ...]]) -> str:
    return ", ".join(dict.fromkeys(key[0].removeprefix("env.") for key in keys))
