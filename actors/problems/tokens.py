"""Announces that a token expires, before a deployment from CI finds out."""

from collections.abc import Iterable, Iterator

from ..responses import ProblemView
from ..state.values.records import TokenRecord
from .kinds import problem
from .words import span

_DAY_MS = 86_400_000
MAX_WARNING_MS = 14 * _DAY_MS


def token_problems(tokens: Iterable[TokenRecord], wall_ms: int) -> Iterator[ProblemView]:
    """Report tokens that expire soon or have just expired. A token is reported during the last third of its lifetime,
    but at most for two weeks, and for just as long after it has expired. Tokens that are valid for a day or less are
    meant to expire, so they only cause a notice."""
    for token in tokens:
        lifetime_ms, left_ms = token.expires_ms - token.created_ms, token.expires_ms - wall_ms
        if token.expires_ms and abs(left_ms) <= min(lifetime_ms // 3, MAX_WARNING_MS):
            when = f"expires in {span(left_ms / 1_000)}" if left_ms > 0 else "has expired"
            found = problem("token-expires", name=token.name, when=when)
            yield found if lifetime_ms > _DAY_MS else found | {"severity": "notice"}
