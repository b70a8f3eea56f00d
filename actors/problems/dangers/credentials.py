"""Compares the credentials of a service. Dangers name the places of credentials, and never their values."""

import re
from collections.abc import Iterator, Sequence
from operator import attrgetter

from ...responses import Danger
from ...state.specs.credentials import HIDDEN, names_credential, places_in
from ...state.specs.databases.files import is_database_server
from ...state.specs.service import ServiceSpec
from ...state.specs.texts import texts_of
from ..words import some
from .sides import Former, Sides

Credentials = dict[tuple[str, ...], list[str]]
"""The credentials of a spec, by the key of the text that contains them. A key begins with the name of the field."""

_NO_GUARDS = ("backups", "domains", "healthcheck", "logging", "volumes", "engine_options")
"""The fields from which removing a credential either lets nobody in, or is reported as a separate danger."""
_PASSWORD = re.compile("PASS|AUTH")
"""Matches the variables that give a database its password, such as `POSTGRES_PASSWORD` and `NEO4J_AUTH`."""
_select_fields = attrgetter(
    *_NO_GUARDS, "env", "labels", "container_labels", "command", "entrypoint", "configs", "secrets"
)


def compare_credentials(sides: Sides, old: Former, successor: str) -> Iterator[Danger]:
    """List the credentials that the `successor` of a service lacks, or that return to earlier values."""
    spec = sides.after[successor]
    if _select_fields(old.spec) == _select_fields(spec):
        return
    before, after = _list_credentials(old.spec), _list_credentials(spec)
    changed = [key for key in before | after if before.get(key) != after.get(key)]
    remaining = {value for key, values in after.items() if _is_guard(key) for value in values}
    removed = [
        key
        for key in changed
        if len(after.get(key, ())) < len(before.get(key, ())) and _is_guard(key)
        if not remaining.issuperset(before[key])  # Otherwise it has moved, for example into a secret.
    ]
    if lost := [key for key in removed if not _is_unused_addition(sides, old, key)]:
        sentence = f"{successor} loses credentials, so it may let everyone in: {_name_places(lost)}."
        yield old.danger("credential-removed", sentence)
    if not sides.proposal.is_rollback:
        return
    older = [key for key in changed if key not in removed]
    if rotated := [key for key in older if _is_rotated_password(sides, old, key)]:
        sentence = (
            f"The database {successor} returns to an earlier password: {_name_places(rotated)}. Its data is not rolled "
            "back, so if you have also changed the password inside the database, its clients cannot log in."
        )
        yield old.danger("older-password", sentence)
    if older := [key for key in older if key not in rotated]:
        sentence = f"{successor} returns to earlier credentials, which may no longer be valid: {_name_places(older)}."
        yield old.danger("older-credential", sentence)


def _is_unused_addition(sides: Sides, old: Former, key: tuple[str, ...]) -> bool:
    """Check whether a deployment that undoes itself has added this credential, and it has kept nobody out since."""
    if sides.proposal.action != "undo":
        return False
    replaced = sides.past.find_replaced(old.name)
    if replaced is not None and key in _list_credentials(replaced.spec):
        return False
    return not sides.past.has_served_clients(old.name)


def _is_rotated_password(sides: Sides, old: Former, key: tuple[str, ...]) -> bool:
    """Check whether this is a database's own password, and a release has worked with its present value."""
    if not (old.spec.standbys or is_database_server(old.spec)) or not _is_own_password(old.spec, key):
        return False
    # A deployment that undoes itself has seen a failure, even if the log has none, such as a site that cannot log in.
    proven = sides.past.list_proven(old.name, with_newest=sides.proposal.action != "undo")
    present = _list_credentials(old.spec).get(key)
    return any(_list_credentials(version.spec).get(key) == present for version in proven)


def _is_own_password(database: ServiceSpec, key: tuple[str, ...]) -> bool:
    """Tell the passwords of a database from its other credentials, such as the key of its archive."""
    place = key[0]
    if place.startswith("env."):
        return bool(_PASSWORD.search(place))
    if any(secret.target == place for secret in database.secrets):
        return any(_PASSWORD.search(name) and value.endswith(place) for name, value in database.env.items())
    return place == "command"


def _is_guard(key: tuple[str, ...]) -> bool:
    return key[0].partition(".")[0] not in _NO_GUARDS


def list_default_credentials(sides: Sides) -> Iterator[Danger]:
    """List the credentials that had an explicit value, and would now fall back to a default in the file. This includes
    services that return after `down`."""
    defaults = sides.proposal.defaults
    if not defaults:
        return
    for old in sides.list_changed():
        successor = sides.find_successor(old)
        if not successor or _select_fields(old.spec) == _select_fields(sides.after[successor]):
            continue
        before, after = _list_credentials(old.spec), _list_credentials(sides.after[successor])
        for key, values in before.items():
            changed = [value for value in after.get(key, ()) if value not in values]
            if variables := _find_defaults(changed, defaults):
                unset = f"{some(variables, 'variable')} {'are' if len(variables) > 1 else 'is'} not set"
                sentence = f"{unset}, so {_name_places([key])} of {successor} would get its default."
                yield old.danger("default-credential", sentence)


def _find_defaults(values: Sequence[str], defaults: Sequence[tuple[str, str]]) -> list[str]:
    """List the variables whose default is in one of these credentials. Several may have the same default."""
    unquoted = [value.strip("'\"") for value in values]
    found = [name for name, default in defaults if any(_has_default(value, name, default) for value in unquoted)]
    return [*dict.fromkeys(found)]


def _has_default(value: str, variable: str, default: str) -> bool:
    # The default can be the credential, a URL that contains it, or a part of it such as in `admin:${PASSWORD}`.
    if value == default or any(value == default[start:end] for start, end in places_in(default)):
        return True
    return names_credential(variable) and default in re.split(r"[\s:=@/,;]", value)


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
