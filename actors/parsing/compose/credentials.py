"""Hides the credentials in the text of a Compose file, so that anybody may read it and it can still be deployed."""

import json
import re
from collections.abc import Iterable, Mapping

from ...state.specs.credentials import HIDDEN, hidden_text, hidden_values, names_credential
from ...state.specs.redaction import redacted, with_credentials_of
from ...state.specs.secrets_in_text import secrets_of
from ...state.specs.service import ServiceSpec
from ..errors import InvalidCall
from ..yaml_document import Scalar, scalars_of
from .document import read_stack

_COMMENT = re.compile(r"((?:^|\s)#[\s#-]*)(\S.*)")
_VARIABLE = re.compile(r"\$(?:\w+|\{\w+(?::?\?[^}]*)?\})")
"""Matches a variable without a default value, which therefore contains no credential."""
_SIGNS = str.maketrans(dict.fromkeys("\"'[]{},", " "))


def hide_variables(variables: Mapping[str, str], specs: Iterable[ServiceSpec]) -> dict[str, str]:
    """Hide the variables that are named like a credential, or whose value is one in these specs."""
    credentials = frozenset(secrets_of(specs))
    return {name: HIDDEN if value in credentials else value for name, value in hidden_values(variables).items()}


def without_credentials(
    text: str,
    stack: str,
    specs: Mapping[str, ServiceSpec],
    variables: Mapping[str, str] | None = None,
) -> str:
    """Return the text with `<hidden>` in place of credentials. Returns an empty string if deploying that text again,
    with these variables, would change the `specs` of its services."""
    parts = []
    at = 0
    before = ""
    for scalar in scalars_of(text):
        parts.append(_between(text[at : scalar.start]))
        hidden = _hidden(scalar, before)
        at = scalar.end
        before = "" if scalar.key else scalar.value
        if hidden == scalar.value:
            parts.append(text[scalar.start : at])
        else:
            parts += [json.dumps(hidden, ensure_ascii=False), "\n" if scalar.is_block else ""]
    shown = "".join((*parts, _between(text[at:])))
    try:
        again = dict(read_stack(stack, shown, variables).services)
    except InvalidCall:
        return ""
    is_same = again.keys() == specs.keys() and all(
        with_credentials_of(again[name], spec) == spec and redacted(again[name]) == again[name]
        for name, spec in specs.items()
    )
    return shown if is_same else ""


def _between(text: str) -> str:
    """Hide the credentials in the text between two values. Its comments may contain values that are not used at the
    moment."""
    return _COMMENT.sub(lambda found: found[1] + _hidden_comment(found[2]), text)


def _hidden_comment(text: str) -> str:
    """Hide the credentials in a comment. A comment can also be a piece of JSON, or a command as a list; if such a
    comment has credentials, all of it is hidden."""
    hidden = _hidden_line(text)
    words = hidden.translate(_SIGNS)
    return hidden if hidden_text(words) == words else HIDDEN


def _hidden(scalar: Scalar, before: str) -> str:
    """Hide a value by the same rules as responses do: by its key or, in a list, by the name before `=` or the option
    before it."""
    if scalar.key:
        hidden = hidden_values({scalar.key: scalar.value})[scalar.key]
    elif before.startswith("-") and "=" not in before and names_credential(before) and scalar.value[:1] != "-":
        hidden = HIDDEN
    else:
        hidden = _hidden_line(scalar.value)
    hides_only_variables = re.fullmatch(_VARIABLE.pattern.join(map(re.escape, hidden.split(HIDDEN))), scalar.value)
    return scalar.value if hides_only_variables else hidden


def _hidden_line(text: str) -> str:
    """Hide the credentials in a line. It becomes `NAME=<hidden>` if the name suggests a credential."""
    found = re.match(r"([\w.-]+)(\s*[=:]\s*)(.+)", text, re.DOTALL)
    if found is None:
        return hidden_text(text)
    return found[1] + found[2] + hidden_values({found[1]: found[3]})[found[1]]
