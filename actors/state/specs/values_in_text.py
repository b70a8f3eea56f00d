"""Removes a service's values from what its engine, checks and hooks report, because every token can read that.

An engine quotes the command that it cannot start, and a failing check may repeat its arguments. Administrators get the
same reasons, so ordinary words, paths and addresses stay, without which these would explain nothing.
"""

import re
from functools import lru_cache

import msgspec

from .credentials import HIDDEN, join_places, replaced
from .public_fields import PUBLIC, list_texts
from .service import ServiceSpec

MIN_LENGTH = 8
"""Shorter values occur in messages by chance."""
_SEPARATORS = re.compile(r"""[:=@/,;&?()'"]""")
_ORDINARY = re.compile(
    r"""
    [A-Za-z]{1,15}(?:\.[a-z]{2,3})?     # localhost, manage.py
    | --[a-z-]+                         # --no-verbose
    | (?:\d{1,3}\.){3}\d{1,3}
    | \.?(?:/[A-Za-z_.-]{0,24}\d?)+     # /api/v1/health
    """,
    re.VERBOSE,
)
_PROGRAM = re.compile(r"(?:CMD |CMD-SHELL )?(?P<name>[a-z_./-]{1,40}(?:\d[\d.]{0,4})?)(?= |\Z)")
_COMMANDS = ("command", "entrypoint", "test", "before")


def without_values(message: str, spec: ServiceSpec) -> str:
    """Return a message with `<hidden>` in place of the values that a read token does not get, and of their parts."""
    texts = [*list_texts(msgspec.to_builtins(spec))]
    public = "\0".join([text for path, text in texts if path in PUBLIC])
    places = []
    for path, text in texts:
        if path in PUBLIC:
            continue
        for piece in _list_pieces(_without_program(path, text)):
            if piece in message and piece not in public:
                places += [found.span() for found in re.finditer(re.escape(piece), message)]
    return replaced(message, join_places(places), lambda _: HIDDEN)


def _without_program(path: str, text: str) -> str:
    """Remove the name of the program from a command, because the most common error is that it does not exist."""
    program = _PROGRAM.match(text) if path.rpartition(".")[2] in _COMMANDS else None
    return text if program is None else text[program.end() :]


@lru_cache(256)
def _list_pieces(text: str) -> tuple[str, ...]:
    """List the words of a text and their parts, such as the password in a URL, if they could be credentials. The result
    is cached, because a config can be long, and a check can fail every second."""
    pieces = []
    for word in dict.fromkeys(text.split()):
        if _ORDINARY.fullmatch(word):
            continue
        parts = word, *_SEPARATORS.split(word)
        pieces += [part for part in parts if len(part) >= MIN_LENGTH and not _ORDINARY.fullmatch(part)]
    return tuple(dict.fromkeys(pieces))
