"""Finds the secrets of services, so that they can be removed from texts that leave the cluster: a replica may have
written its own password."""

import re
from base64 import b64decode
from collections.abc import Iterable, Iterator

from .credentials import HIDDEN, join_places, places_in_message, replaced
from .service import ServiceSpec
from .texts import texts_of

SHORT = 6
"""Shorter secrets are only recognized as whole words."""
CUT = 8
"""From this length on, the beginning and end of a secret are recognized without the rest."""
_LETTER = re.compile(r"\w")
_SYSTEM_ERROR = re.compile(
    r"(?<=: )(?:not a directory|is a directory|no such file or directory|file exists|directory not empty"
    r"|permission denied|operation not permitted|read-only file system|no space left on device|disk quota exceeded"
    r"|input/output error|stale file handle|device or resource busy|too many open files)(?=$|[\r.,;)'\"]| \()",
    re.IGNORECASE | re.MULTILINE,
)
"""The complete text of an error of the operating system, after the path that it is about."""
_ABOUT_SETTING = re.compile(
    r"(?<=: )(?:is|was|not|must|should|cannot|may) "
    r"(?:not|be|set|required|missing|empty|unset|undefined|invalid|found)\b"
)
"""The beginning of a sentence about a setting, as in `STRIPE_KEY: is not set`."""


def secrets_of(specs: Iterable[ServiceSpec]) -> tuple[str, ...]:
    """Return all values that responses hide in these specs, longest first. For a value with several lines, each line is
    also included separately."""
    found: dict[str, None] = {}
    for spec in specs:
        for text in _hidden(spec):
            found |= dict.fromkeys([text.strip(), *map(str.strip, text.splitlines())])
    return tuple(sorted([text for text in found if text], key=lambda text: (-len(text), text)))


def _hidden(spec: ServiceSpec) -> Iterator[str]:
    for file in spec.secrets:
        yield b64decode(file.content).decode(errors="replace") if file.is_base64 else file.content
    for text in texts_of(spec):
        for start, end in text.places:
            credential = text.value[start:end]
            yield from (credential, credential.strip("'\""))


def without_secrets(text: str, secrets: Iterable[str]) -> str:
    """The text with `<hidden>` instead of these secrets, and of what looks like a credential."""
    places = [place for secret in secrets for place in _places_of(secret, text)]
    return hidden_message(replaced(text, join_places(places), lambda _: HIDDEN))


def hidden_message(text: str) -> str:
    """Hide what looks like a credential in a message, but keep errors such as `/srv/keys: not a directory`.

    Remove known secrets first, because one could be a word of such an error. Specs use `hidden_text`, which makes no
    exception."""
    places = tuple([place for place in places_in_message(text) if not _begins_error(text, place[0])])
    return replaced(text, places, lambda _: HIDDEN)


def _begins_error(text: str, position: int) -> bool:
    return bool(_SYSTEM_ERROR.match(text, position) or _ABOUT_SETTING.match(text, position))


def _places_of(secret: str, text: str) -> Iterator[tuple[int, int]]:
    for start in _starts(secret, text):
        end = start + len(secret)
        if len(secret) >= SHORT or not (_LETTER.match(text, end) or (start and _LETTER.match(text, start - 1))):
            yield start, end
    if len(secret) > CUT:
        yield from _ends(secret, text)
        yield from _beginnings(secret, text)


def _starts(part: str, text: str) -> Iterator[int]:
    at = text.find(part)
    while at >= 0:
        yield at
        at = text.find(part, at + len(part))


def _ends(secret: str, text: str) -> Iterator[tuple[int, int]]:
    """Find the places where the end of a secret occurs, because truncated output can begin in the middle of a
    secret."""
    done = 0
    for start in _starts(secret[-CUT:], text):
        end = start + CUT
        while start > done and end - start < len(secret) and text[start - 1] == secret[start - end - 1]:
            start -= 1
        yield start, end
        done = end


def _beginnings(secret: str, text: str) -> Iterator[tuple[int, int]]:
    """Find the beginnings of a secret, because a line that is too long can be cut anywhere."""
    end = -1
    for start in _starts(secret[:CUT], text):
        if end < start:
            end = at if (at := text.find("\n", start)) >= 0 else len(text)
        if end - start < len(secret) and secret.startswith(text[start:end]):
            yield start, end
