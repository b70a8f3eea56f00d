"""What is wrong with something that a user wrote, and where."""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager

from ..errors import InvalidRequest, nearest_word
from .printable import printable

MIN_ABBREVIATION = 3
"""The minimum length of a known word, such as `env`, for it to be suggested for an unknown word that begins with it."""


class InvalidCall(InvalidRequest):
    """An invalid body. `path` is the position of the error (`$.container.replicas`), and `hint` says what to do.
    `key` is the unknown key at the end of that path, if that is the error."""

    def __init__(self, path: str, message: str, hint: str, *, key: str | None = None) -> None:
        # Both texts quote what the user has written.
        self.message = printable(message)
        super().__init__(self.message, path=path, hint=printable(hint))
        self.key = key


@contextmanager
def within(place: str) -> Iterator[None]:
    """Parse a part of a body within this block. Errors then get their path in the whole body."""
    try:
        yield
    except InvalidCall as error:
        raise InvalidCall(place + error.path.removeprefix("$"), error.message, error.hint, key=error.key) from None


def unknown(kind: str, word: object, known: Iterable[str], path: str, also: Iterable[str] = ()) -> InvalidCall:
    """Return the error for an unknown word of this `kind`: a field, key or setting. The words in `also` are known, too,
    but not worth listing."""
    name = str(word)[:100]
    words = tuple(known)
    where = "" if path == "$" else " here"
    hint = did_you_mean(name, (*words, *also), f"the {kind}s{where} are {', '.join(words)}" if words else "omit it")
    return InvalidCall(f"{path}.{name}", f"unknown {kind} {name}", hint, key=name)


def did_you_mean(word: object, known: Iterable[str], otherwise: str, *, prefix: str = "") -> str:
    """Suggest the known word that is most similar, or return the hint `otherwise` if none is similar."""
    words = tuple(known)
    abbreviations = [short for short in words if len(short) >= MIN_ABBREVIATION and str(word).startswith(short)]
    near = nearest_word(str(word), words) or max(abbreviations, key=len, default="")
    return f"did you mean {prefix}{near}?" if near else otherwise


def refuse_unknown(given: Iterable[str], known: tuple[str, ...], path: str) -> None:
    """Raise InvalidCall if one of the given fields is not known."""
    for field in given:
        if field not in known:
            raise unknown("field", field, known, path)
