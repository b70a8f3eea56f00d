"""What notifications must not contain, and receivers that cannot be reached."""

from collections.abc import Iterator

import msgspec

from ...messages import Question
from ...problems.kinds import problem
from ...problems.words import sentence
from ...responses import ProblemView
from ...state.machine import ClusterState
from ...state.specs.secrets_in_text import secrets_of
from ...state.tables.versions import earlier_specs
from .kinds import QuestionKind, Source, Value

MAX_EARLIER_VERSIONS = 2
"""How many earlier versions of a service are searched for secrets."""


def receiver_problems(state: ClusterState) -> Iterator[ProblemView]:
    """Report the receivers that have not answered for some time, and are still being tried."""
    notifying = state.notifying()
    for receiver in notifying.receivers:
        is_tried = receiver.is_heartbeat or any(receiver.name in waits.receivers for waits in notifying.waiting)
        if receiver.problem and is_tried:
            yield problem("receiver-away", receiver=receiver.name, reason=sentence(receiver.problem))


def _describe_notifications(source: Source, _: Question) -> Value:
    value: Value = msgspec.to_builtins(source.state.notifying())
    return value


def _list_secrets(source: Source, question: Question) -> tuple[str, ...]:
    """List the secrets of the named services and of their earlier versions, because the last output may predate a
    rollback."""
    records = [record for name in question.names if (record := source.state.service(name)) is not None]
    earlier = [spec for record in records for spec in [*earlier_specs(record).values()][-MAX_EARLIER_VERSIONS:]]
    return secrets_of([*[record.spec for record in records], *earlier])


NOTIFYING = QuestionKind("notifying", _describe_notifications)
SECRETS = QuestionKind("secrets", _list_secrets)
