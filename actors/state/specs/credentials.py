"""Recognizes credentials in the texts of a spec, which responses hide even from administrators.

Secrets are the right place for passwords, but most images also read them from variables, and Compose files put them
into commands. A hidden credential can be sent back, and then keeps its value. So what counts as a credential decides
what log entries mean, and a change needs new rules (`state/rules.py`).
"""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import lru_cache

from .secret_addresses import find_secret_addresses

HIDDEN = "<hidden>"
"""Stands for a credential."""
Places = tuple[tuple[int, int], ...]
"""The start and the end of each credential in a text, in order."""
_NameCheck = Callable[[str], bool]

_LONG = 2_000

_ANYWHERE = re.compile("password|passwd|passphrase|secret|token|credential|api_?key|private_?key")
_AS_WORD = frozenset({"pass", "pwd", "pw", "key", "keys", "apikey"})
_AT_END = re.compile(r"(?:pass|pwd|auth|salt|pepper|dsn|[^a-z]pin)$")
_HARMLESS = re.compile(
    r"(?:^|[^a-z0-9])(?:public_?key|file|path|dir|directory|name|prefix|header|type|policy|algorithm|length|size|count|"
    r"ttl|lifetime|expiry|expires|expiration|timeout|interval|seconds|minutes|hours|days|enabled|required)$"
)
"""The ends of names such as POSTGRES_PASSWORD_FILE and TOKEN_TTL."""
_PLAIN = frozenset({"", "0", "1", "true", "false", "yes", "no", "on", "off", "none", "null"})
_ITSELF = re.compile(
    r"""
    -----BEGIN\ [A-Z\ ]*PRIVATE\ KEY.*
    | \b(?: gh[pousr]_ | github_pat_ | glpat- | sk-(?=\w{16}) | [sr]k_(?:live|test)_ | xox[abeprs]- )[\w-]+
    | \beyJ(?:(?!-eyJ)[\w-])+\.eyJ[\w.-]+
    | \$(?: apr1 | 2[abxy] | 5 | 6 | argon2\w* | scrypt )\$[^\s\0,;'"]+
    | (?i:\b(?:bearer|basic))\ +[\w+/=.~-]{8,}
    """,
    re.VERBOSE | re.DOTALL,
)
"""Texts that are credentials, whatever their name is."""
_URL = re.compile(r"://(?P<user>[^\s\0/:@]*)(?::(?P<password>[^\s\0]*))?@")
_GIVEN = re.compile(r"(?<![\w.-])(?=-|[\w.-]+[ ]*[=:])(?P<name>[\w.-]+)(?P<sign>[ ]*[=:][ ]*|\0|\s+)")
"""`--password x`, `password=x`, but not `the password is`."""
_ARGUMENT = re.compile(r"[^\0]+")
_QUOTED = re.compile(r"""'[^'\0]*'|"[^"\0]*\"""")
_UNQUOTED = re.compile(r"""[^\s\0,;&'"]*""")
_LINE = re.compile(r"^[ \t]*(?P<name>[\w.-]+)[ \t]+(?P<value>[^\s\0]+)[ \t]*$", re.MULTILINE)
"""A setting in a file such as redis.conf."""
_OPTIONS = (
    (re.compile("mysql|mariadb"), re.compile(r"[\s\0]-p(?P<value>[^\s\0]+)")),
    (re.compile("redis|valkey"), re.compile(r"[\s\0]-a[\s\0]+(?P<value>[^\s\0]+)")),
)
"""Programs whose password options cannot be recognized by name, each with the pattern of its option."""


@lru_cache(4096)
def names_credential(name: str) -> bool:
    """Whether this is the name of a variable, option or label that contains a credential."""
    low = re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "_", name).lower().replace("-", "_").replace(".", "_")
    if _HARMLESS.search(low):
        return False
    return bool(_ANYWHERE.search(low) or _AT_END.search(low)) or not _AS_WORD.isdisjoint(low.split("_"))


def is_credential(name: str, value: str) -> bool:
    """Whether the whole value of this variable or label is a credential."""
    return names_credential(name) and value.lower() not in _PLAIN


def hidden_values(values: Mapping[str, str]) -> dict[str, str]:
    """Hide the credentials in variables or labels."""
    return {name: HIDDEN if is_credential(name, value) else hidden_text(value, name) for name, value in values.items()}


def hidden_text(text: str, name: str = "") -> str:
    """Hide the credentials in a text, which may be the value of a variable with this name."""
    return replaced(text, places_in(text, name), lambda _: HIDDEN)


def replaced(text: str, places: Places, change: Callable[[str], str]) -> str:
    """Return the text with each of these places replaced by the result of `change`."""
    parts, at = [], 0
    for start, end in places:
        parts += [text[at:start], change(text[start:end])]
        at = end
    return "".join((*parts, text[at:]))


def places_in(text: str, name: str = "", *, with_addresses: bool = True) -> Places:
    """Where credentials are in a text, whose words may be separated by \\0. The time is linear in its length, and the
    result is remembered. Older rules do not count secret addresses."""
    return (_of_long_text if len(text) > _LONG else _of_short_text)(text, name, with_addresses)


def _places(text: str, name: str, with_addresses: bool, is_telling: _NameCheck = names_credential) -> Places:
    places, end = [], 0
    for start, stop in sorted({*_found(text, is_telling)}):
        if start >= end and text[start:stop] != HIDDEN:
            places.append((start, stop))
            end = stop
    addresses = find_secret_addresses(text, name) if with_addresses else ()
    visible = [(start, stop) for start, stop in addresses if text[start:stop] != HIDDEN]
    return join_places([*places, *visible]) if visible else tuple(places)


def places_in_message(text: str) -> Places:
    """Where credentials are in the output of a program, in which `KeyError: 'HOST'` is no setting."""
    return _places(text, "", True, lambda name: names_credential(name) and not name.endswith(("Error", "Exception")))


def join_places(places: Iterable[tuple[int, int]]) -> Places:
    """Merge places that overlap or touch."""
    joined: list[tuple[int, int]] = []
    for start, end in sorted(places):
        if joined and start <= joined[-1][1]:
            joined[-1] = joined[-1][0], max(end, joined[-1][1])
        else:
            joined.append((start, end))
    return tuple(joined)


# Separate caches, so that many variables do not displace the few files that take long.
_of_long_text, _of_short_text = lru_cache(256)(_places), lru_cache(8_192)(_places)


def _found(text: str, is_telling: _NameCheck) -> Iterator[tuple[int, int]]:
    yield from (found.span() for found in _ITSELF.finditer(text))
    for part in re.finditer(r"://[^\s\0]*", text):
        # Up to the last @. Otherwise, every URL without one would be compared with the whole rest of a long line.
        for found in _URL.finditer(text, part.start(), text.rfind("@", *part.span()) + 1):
            if found["password"]:
                yield found.span("password")
            elif found["password"] is None and len(found["user"]) >= 16:
                yield found.span("user")  # Tokens need no name.
    yield from _named_values(text, is_telling)
    yield from (found.span("value") for found in _LINE.finditer(text) if is_telling(found["name"]))
    for program, option in _OPTIONS:
        if program.search(text):
            for found in option.finditer(text):
                if not found["value"].strip("'\"").startswith("$"):
                    yield found.span("value")


def _named_values(text: str, is_telling: _NameCheck) -> Iterator[tuple[int, int]]:
    word_end = 0
    for found in _GIVEN.finditer(text):
        if not is_telling(found["name"].strip("-")):
            continue
        at = found.end()
        value = (_ARGUMENT if found["sign"] == "\0" else _QUOTED).match(text, at)
        if value is not None:
            if not value[0].strip("'\"").startswith(("$", "-")):
                yield value.span()
            continue
        # All values in `key=key=key=…` have the same end, which is only searched for once.
        if at >= word_end and (word := _UNQUOTED.match(text, at)):
            word_end = word.end()
        if at < word_end and text[at] not in "$-":
            yield at, word_end
