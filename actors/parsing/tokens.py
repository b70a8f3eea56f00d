"""A new token, read from its JSON body: its name, what it may do, and for how long."""

import re
from typing import Annotated, NamedTuple

import msgspec

from ..units import NS_PER_MS, duration_ns
from .errors import InvalidCall
from .wrong_types import converted

ADMIN = "admin"
RIGHTS = ("read", "exec", ADMIN)
LONGEST_MS = 100 * 365 * 86_400_000
DEPLOY = "deploy:"
_STACK = re.compile(r"(?:[A-Za-z0-9][\w.-]*/)?[\w.:@-]+", re.ASCII)
_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.@-]{0,62}", re.ASCII)


class TokenBody(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A new token: `{"name": "ci", "rights": ["deploy:shop"], "expires": "90d"}`."""

    name: Annotated[str, msgspec.Meta(max_length=63)]
    rights: Annotated[tuple[str, ...], msgspec.Meta(min_length=1, max_length=100)]
    """`read`: send all GET requests that show no secrets. `deploy:STACK`, or `deploy:CLUSTER/STACK` unless it is in
    cluster 0: deploy a stack, and read what concerns it. `exec`: run commands in all replicas. `admin`: everything."""
    expires: str = ""
    """The time for which it is valid, such as `90d`. Empty: until it is removed."""


class NewToken(NamedTuple):
    """A valid request for a token. valid_ms: 0 = until it is removed."""

    name: str
    rights: tuple[str, ...]
    valid_ms: int


def read_token(body: object) -> NewToken:
    """Read the request from a decoded JSON body. Raises InvalidCall."""
    wanted = converted(body, TokenBody, '{"name": "viewer", "rights": ["read"]}')
    if not _NAME.fullmatch(wanted.name):
        hint = "use 1 to 63 letters, digits, - _ . and @, starting with a letter or digit"
        raise InvalidCall("$.name", f"{wanted.name!r} cannot be the name of a token", hint)
    if wanted.name == ADMIN:
        raise InvalidCall("$.name", "admin is the name of the server's own token", "choose another name")
    for i, right in enumerate(wanted.rights):
        if right not in RIGHTS and not (right.startswith(DEPLOY) and _STACK.fullmatch(right.removeprefix(DEPLOY))):
            hint = f"use {', '.join(RIGHTS)}, or deploy:STACK"
            raise InvalidCall(f"$.rights[{i}]", f"there is no right {right[:100]!r}", hint)
    return NewToken(wanted.name, tuple(dict.fromkeys(wanted.rights)), _valid_ms(wanted.expires))


def _valid_ms(text: str) -> int:
    if not text:
        return 0
    valid_ns = duration_ns(text)
    if valid_ns is None:
        raise InvalidCall("$.expires", f"{text[:100]!r} is not a duration", "use for example 90d")
    valid_ms = valid_ns // NS_PER_MS
    if not 1_000 <= valid_ms <= LONGEST_MS:
        raise InvalidCall("$.expires", f"{text} is out of range", "use one second to a hundred years")
    return valid_ms
