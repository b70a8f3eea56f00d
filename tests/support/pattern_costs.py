"""Counts the steps of regular expressions, and makes texts on which they take many.

Python's matcher has no counter, so this one backtracks in the same order over the tree of Python's own parser.
"""

import re
from collections.abc import Iterator
from functools import cache
from itertools import islice
from random import Random
from re import _compiler, _constants as op, _parser

_LETTERS = "aA0 \n\t\0-_.:/=@$#\\\"'`{}()[],;!%*+?<>|&~^é"
_SINGLE = (op.LITERAL, op.NOT_LITERAL, op.IN, op.ANY)
_REPEATS = (op.MAX_REPEAT, op.MIN_REPEAT, op.POSSESSIVE_REPEAT)
_BOUND = 4
"""Takes the place of the upper bound in `{1,63}`, so that short texts show that the cost stops growing."""


class TooManyStepsError(Exception):
    """The limit is reached."""


class CountedPattern:
    """`how` is the method that uses it: `match`, `fullmatch`, or any other, which searches the whole text."""

    def __init__(self, pattern: re.Pattern, how: str) -> None:
        source = pattern.pattern if isinstance(pattern.pattern, str) else pattern.pattern.decode("latin-1")
        self._tree, self._how = _parser.parse(source, pattern.flags), how
        self._tests: dict[int, re.Pattern] = {}
        self._text, self._left = "", 0

    def steps(self, text: str, most: int) -> int:
        """How many it takes for this text, up to a limit."""
        self._text, self._left = text, most
        try:
            self._run(text)
        except TooManyStepsError:
            return most
        return most - self._left

    def _run(self, text: str) -> None:
        if self._how in ("match", "fullmatch"):
            any(self._how == "match" or end == len(text) for end in self._ends(self._tree.data, 0, 0))
            return
        at = 0
        while at <= len(text):
            at = max(at + 1, next(self._ends(self._tree.data, 0, at), 0))

    def _step(self, count: int = 1) -> None:
        self._left -= count
        if self._left < 0:
            raise TooManyStepsError

    def _test(self, item: tuple) -> re.Pattern:
        """Python itself decides about single characters and positions."""
        if id(item) not in self._tests:
            self._tests[id(item)] = _compiler.compile(_parser.SubPattern(self._tree.state, [item]))
        return self._tests[id(item)]

    def _ends(self, items: list, index: int, at: int) -> Iterator[int]:
        """Where the items from this index on can end, in the order in which they are tried."""
        while index < len(items) and (items[index][0] in _SINGLE or items[index][0] is op.AT):
            self._step()
            found = self._test(items[index]).match(self._text, at)
            if found is None:
                return
            index, at = index + 1, found.end()
        if index == len(items):
            yield at
            return
        for end in self._ends_of(*items[index], at):
            self._step()
            yield from self._ends(items, index + 1, end)

    def _ends_of(self, kind: object, value: tuple, at: int) -> Iterator[int]:
        if kind is op.SUBPATTERN:
            yield from self._ends(value[3].data, 0, at)
        elif kind is op.BRANCH:
            for branch in value[1]:
                yield from self._ends(branch.data, 0, at)
        elif kind in (op.ASSERT, op.ASSERT_NOT):
            start = at if value[0] > 0 else at - value[1].getwidth()[0]
            if (start >= 0 and next(self._ends(value[1].data, 0, start), None) is not None) == (kind is op.ASSERT):
                yield at
        elif kind is op.ATOMIC_GROUP:
            yield from islice(self._ends(value.data, 0, at), 1)
        elif kind is op.POSSESSIVE_REPEAT:
            yield from islice(self._repeated(*value, at, is_lazy=False), 1)
        elif kind in _REPEATS:
            yield from self._repeated(*value, at, is_lazy=kind is op.MIN_REPEAT)
        else:
            raise NotImplementedError(f"add {kind} to {__file__}")

    def _repeated(self, least: int, most: int, body: _parser.SubPattern, at: int, *, is_lazy: bool) -> Iterator[int]:
        if most < op.MAXREPEAT // 2:
            most = min(most, max(least, _BOUND))
        if not is_lazy and len(body.data) == 1 and body.data[0][0] in _SINGLE:
            test, end = self._test(body.data[0]), at
            while end - at < most and test.match(self._text, end):
                end += 1
            self._step(end - at + 1)
            yield from range(end, at + least - 1, -1)
            return
        if is_lazy and least <= 0:
            yield at
        for end in self._ends(body.data, 0, at) if most > 0 else ():
            if end > at or least > 0:
                yield from self._repeated(least - 1, most - 1, body, end, is_lazy=is_lazy)
        if not is_lazy and least <= 0:
            yield at

    def pumps(self, random: Random, count: int) -> Iterator[tuple[str, str, str]]:
        """(beginning, piece, end): a text that begins like a match, repeats a piece of it, and then goes wrong."""
        for _ in range(count):
            sample = self._sample(self._tree.data, random) or "a"
            start = random.choice((0, random.randrange(len(sample)), random.randrange(len(sample))))
            size = random.choice((1, 1, 2, random.randint(1, 16)))
            piece = sample[start : start + size] + random.choice(("", "", "", " ", "-"))
            yield sample[:start], piece, random.choice(("", "\n!", "\0", "!", " é"))

    def _sample(self, items: list, random: Random) -> str:
        parts = []
        for item in items:
            kind, value = item
            if kind is op.LITERAL:
                parts.append(chr(value))
            elif kind in _SINGLE:
                parts.append(random.choice(_fitting(self._test(item))))
            elif kind is op.SUBPATTERN:
                parts.append(self._sample(value[3].data, random))
            elif kind is op.ATOMIC_GROUP:
                parts.append(self._sample(value.data, random))
            elif kind is op.BRANCH:
                parts.append(self._sample(random.choice(value[1]).data, random))
            elif kind in _REPEATS:
                times = min(value[1], value[0] + random.randrange(3))
                parts += [self._sample(value[2].data, random) for _ in range(times)]
        return "".join(parts)


@cache
def _fitting(test: re.Pattern) -> list[str]:
    return [letter for letter in _LETTERS if test.match(letter)] or [*filter(test.match, map(chr, range(256))), "a"]


def costly_text(pattern: re.Pattern, how: str, random: Random, tries: int) -> str:
    """A text that takes more and more steps for each further repetition of a piece. Empty if none is found."""
    counted = CountedPattern(pattern, how)
    for first, piece, last in dict.fromkeys(counted.pumps(random, tries)):
        if all(_grows(counted, first, piece * repeats, last) for repeats in (2, 8, 20)):
            return f"{first!r} + {piece!r} * N + {last!r}"
    return ""


def _grows(counted: CountedPattern, first: str, pieces: str, last: str) -> bool:
    most = 200 * (len(first) + len(pieces))
    one, two, three = [counted.steps(first + pieces * times + last, most) for times in (1, 2, 3)]
    return three == most or (one < two and three - two > 1.1 * (two - one))
