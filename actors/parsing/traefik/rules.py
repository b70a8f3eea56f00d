"""The rule of a router, such as Host(`a.example.com`) && PathPrefix(`/api`), as the places that it matches."""

import re
from typing import NamedTuple

from ...state.specs.domains import wildcard_of
from ..domains import MOST_DOMAINS, can_be_served

_LONGEST = 10_000
_DEEPEST = 10
_TOKEN = re.compile(r'`[^`]*+`|"[^"]*+"|\w++|&&|\|\||\S')
_ANY_LABEL = re.compile(r"\^?(?:\{\w++(?::[^{}]++)?\}|(?:\.|\\w|\[[^\]]++\])[+*])\\?\.([a-z0-9.\\-]++)\$?")
"""`{sub:[a-z]+}.example.com` of Traefik 2, or `^.+\\.example\\.com$` of Traefik 3."""


class Place(NamedTuple):
    """A domain and a path as in the rule. Empty: any."""

    name: str = ""
    path: str = ""
    is_exact: bool = False

    def covers(self, other: Place) -> bool:
        """Whether it matches all requests for the other place. Traefik compares prefixes character by character."""
        if not self.has_name(other.name):
            return False
        return other.is_exact and self.path == other.path if self.is_exact else other.path.startswith(self.path)

    def has_name(self, name: str) -> bool:
        return self.name in (name, wildcard_of(name))


class _Unknown(Exception):
    """The rule matches on something that a domain cannot express."""


def places_of(rule: str) -> tuple[Place, ...] | None:
    """Return the places that a rule matches, or None if domains cannot match the same requests."""
    if len(rule) > _LONGEST:
        return None
    tokens = _TOKEN.findall(rule)[::-1]
    try:
        places = _any_of(tokens, 0)
    except _Unknown, IndexError:
        return None
    is_known = not tokens and all(can_be_served(place.name, place.path.rstrip("/")) for place in places)
    return tuple(dict.fromkeys(places)) if is_known else None


def names_in(rule: str) -> tuple[str, ...]:
    """Return the domains to which a rule is limited, even if it is not fully understood. Empty if it may match other
    domains."""
    tokens = _TOKEN.findall(rule[: _LONGEST + 1])
    depth = 0
    names = []
    is_limited = False
    for before, token in zip(["", *tokens], [*tokens, "||"], strict=True):
        if token == "||" and not depth:
            if not is_limited:
                return ()
            is_limited = False
        depth += (token == "(") - (token == ")")
        is_limited = is_limited or (token.lower() == "host" and before != "!" and not depth)
        if token[0] in '`"':
            names.append(token[1:-1].lower())
    return () if depth or len(rule) > _LONGEST or "*" in "".join(names) else tuple(names)


# The following functions take what they read from the end of `tokens`.


def _any_of(tokens: list[str], depth: int) -> list[Place]:
    places = _all_of(tokens, depth)
    while _takes(tokens, "||"):
        places += _all_of(tokens, depth)
    return places


def _all_of(tokens: list[str], depth: int) -> list[Place]:
    places = _matcher(tokens, depth)
    while _takes(tokens, "&&"):
        others = _matcher(tokens, depth)
        if len(places) * len(others) > MOST_DOMAINS:
            raise _Unknown
        places = [_both(place, other) for place in places for other in others]
    return places


def _both(one: Place, other: Place) -> Place:
    if (one.name and other.name) or (one.path and other.path):
        raise _Unknown
    return Place(one.name or other.name, one.path or other.path, one.is_exact or other.is_exact)


def _matcher(tokens: list[str], depth: int) -> list[Place]:
    if depth < _DEEPEST and _takes(tokens, "("):
        places = _any_of(tokens, depth + 1)
    else:
        kind = tokens.pop().lower()
        if not _takes(tokens, "("):
            raise _Unknown
        places = [_place(kind, tokens.pop())]
        while _takes(tokens, ","):
            places.append(_place(kind, tokens.pop()))
    if not _takes(tokens, ")"):
        raise _Unknown
    return places


def _place(kind: str, quoted: str) -> Place:
    text = quoted[1:-1]
    if quoted[0] not in '`"' or not text:
        raise _Unknown
    if kind == "host":
        return Place(name=text.lower())
    if kind == "hostregexp" and (found := _ANY_LABEL.fullmatch(text)):
        return Place(name="*." + found[1].replace("\\.", "."))
    if kind in ("pathprefix", "path"):
        return Place(path=text, is_exact=kind == "path")
    raise _Unknown


def _takes(tokens: list[str], token: str) -> bool:
    return bool(tokens and tokens[-1] == token and tokens.pop())
