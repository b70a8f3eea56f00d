"""The leader's answers about tokens and logins of registries, which contain secrets, and about what stacks hold."""

from collections.abc import Sequence

import msgspec

from ...messages import Question
from .kinds import QuestionKind, Source, Value


def _list_tokens(source: Source, _: Question) -> Value:
    return {"tokens": msgspec.to_builtins(source.state.access.tokens())}


def _list_logins(source: Source, _: Question) -> list[Value]:
    return [msgspec.to_builtins(login) for login in source.state.access.logins()]


def _list_holdings(source: Source, question: Question) -> list[Sequence[object]]:
    return [tuple(holding) for holding in source.state.access.held(question.name)]


HOLDINGS = QuestionKind("holdings", _list_holdings)
TOKENS = QuestionKind("tokens", _list_tokens)
LOGINS = QuestionKind("logins", _list_logins)
