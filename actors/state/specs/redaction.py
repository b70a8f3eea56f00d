"""Hides a spec's secrets and credentials in responses, and restores them when a client sends the spec back."""

from collections.abc import Iterator
from itertools import accumulate
from typing import Any

import msgspec

from ..rules import Rules
from .credentials import HIDDEN, replaced
from .service import ServiceSpec
from .texts import NEWEST_RULES, Text, texts_of, with_texts


def spec_view(spec: ServiceSpec, *, rules: int = NEWEST_RULES) -> dict[str, Any]:
    """The spec, ready for JSON. Ports always include their mode, because the default for new ports differs. `rules` are
    those in effect."""
    shown = redacted(spec, rules) if rules >= Rules.CREDENTIALS_ARE_HIDDEN else _without_secrets(spec)
    view: dict[str, Any] = msgspec.to_builtins(shown)
    if spec.reruns:
        del view["reruns"]  # No user has set it, and older command lines refuse a spec with an unknown field.
    if spec.ports:
        view["ports"] = [shown | {"mode": port.mode} for port, shown in zip(spec.ports, view["ports"], strict=True)]
    return view


def redacted(spec: ServiceSpec, rules: int = NEWEST_RULES) -> ServiceSpec:
    """A copy of the spec that hides the contents of secrets, and credentials in other texts."""
    shown = _without_secrets(spec)
    return with_texts(shown, lambda text: replaced(text.value, text.places_under(rules), lambda _: HIDDEN))


def _without_secrets(spec: ServiceSpec) -> ServiceSpec:
    if not spec.secrets:
        return spec
    shown = [msgspec.structs.replace(secret, content="", is_base64=False, is_redacted=True) for secret in spec.secrets]
    return msgspec.structs.replace(spec, secrets=tuple(shown))


def with_credentials_of(spec: ServiceSpec, before: ServiceSpec | None, rules: int = NEWEST_RULES) -> ServiceSpec:
    """The spec with the previous values of hidden credentials."""
    if before is None:
        return spec
    known = _by_key(before)
    return with_texts(spec, lambda text: "".join(_restored(text, known.get(text.key), rules)))


def _by_key(spec: ServiceSpec) -> dict[tuple[str, ...], Text]:
    return {text.key: text for text in texts_of(spec)}


def _restored(text: Text, before: Text | None, rules: int) -> list[str]:
    """Split a text at each `<hidden>`, and return its parts, alternating with the previous credentials. If the number
    of placeholders differs from the number of previous credentials, return the whole text as a single part."""
    if before is None or HIDDEN not in text.value:
        return [text.value]
    if text.value == HIDDEN and text.is_value:
        return ["", before.value, ""]
    first, *others = text.value.split(HIDDEN)
    known = [before.value[start:end] for start, end in before.inner_places(rules)]
    if len(others) != len(known) and rules >= Rules.WEBHOOKS_ARE_HIDDEN:
        return _restored(text, before, Rules.CREDENTIALS_STAY_HIDDEN)  # An older version may have exported it.
    if len(others) != len(known):
        return [text.value]
    return [first, *[part for pair in zip(known, others, strict=True) for part in pair]]


def unknown_credential(spec: ServiceSpec) -> str:
    """Return the field in which a credential is still `<hidden>` because it has no previous value, or an empty string
    if there is none."""
    return next((text.field for text in texts_of(spec) if HIDDEN in text.value), "")


def exposed_credential(spec: ServiceSpec, before: ServiceSpec | None, rules: int = NEWEST_RULES) -> str:
    """Return the field in which the spec puts a previous credential where responses would not hide it, or an empty
    string if there is none."""
    known = {} if before is None else _by_key(before)
    for text in texts_of(spec):
        parts = _restored(text, known.get(text.key), rules)
        after = text._replace(value="".join(parts))
        if len(parts) == 1 or after == known[text.key] or after.is_credential:
            continue
        if not frozenset(after.places_under(rules)).issuperset(_places_of(parts)):
            return text.field
    return ""


def _places_of(parts: list[str]) -> Iterator[tuple[int, int]]:
    """Return the start and end of each credential in the text that results from joining these parts."""
    ends = [*accumulate(map(len, parts))]
    return zip(ends[::2], ends[1::2], strict=False)


def unknown_secret(spec: ServiceSpec, before: ServiceSpec | None) -> str:
    """The target of a hidden secret that should stay unchanged but does not exist. Empty if there is none."""
    known = [] if before is None else [secret.target for secret in before.secrets]
    return next((secret.target for secret in spec.secrets if secret.is_redacted and secret.target not in known), "")


def with_secrets_of(spec: ServiceSpec, before: ServiceSpec | None) -> ServiceSpec:
    """The spec with the previous contents of hidden secrets."""
    if before is None or not any(secret.is_redacted for secret in spec.secrets):
        return spec
    known = {secret.target: secret for secret in before.secrets}
    secrets = [
        msgspec.structs.replace(
            secret,
            content=known[secret.target].content,
            is_base64=known[secret.target].is_base64,
            is_redacted=False,
        )
        if secret.is_redacted
        else secret
        for secret in spec.secrets
    ]
    return msgspec.structs.replace(spec, secrets=tuple(secrets))
