"""Previews a rollback while some host's rules are too old to record releases (`state/older_rollbacks/`)."""

from __future__ import annotations

from typing import cast, final

import msgspec

from ... import responses
from ...messages import Question
from ...problems.dangers.comparison import list_dangers
from ...problems.dangers.consent import list_risks
from ...problems.dangers.proposals import Proposal
from ...state.forks import fork
from ...state.specs.redaction import spec_view
from ...state.values.commands import RollBackService
from ...state.values.records import Refused
from .kinds import QuestionKind, Source
from .releases import RollbackRefusal


@final
class RollbackPreview(responses.StackRollback):
    """What a rollback would do, and the specs that it would deploy."""

    specs: dict[str, responses.Spec]


def _preview_stack_rollback(source: Source, question: Question) -> RollbackPreview | RollbackRefusal:
    try:
        preview = source.state.preview_rollback(question.name or "")
    except Refused as refusal:
        return {"code": refusal.outcome.code, "reason": refusal.outcome.reason}
    specs = {name: spec_view(spec, rules=source.state.rules) for name, spec in preview.specs.items()}
    proposal = Proposal(
        stack=question.name or "",
        action="rollback",
        specs=preview.specs,
        removes=frozenset(preview.removed),
        keeps_replicas=frozenset(preview.specs),
    )
    view = cast(RollbackPreview, preview._asdict() | {"specs": specs})
    if dangers := list_dangers(source.state, proposal):
        view["dangers"] = dangers
    if risks := list_risks(dangers):
        view["risks"] = risks
    return view


def _list_service_dangers(source: Source, question: Question) -> list[responses.Danger]:
    """List the dangers of the RollBackService command that is encoded in the question's `name`. The command is applied
    to a copy of the state, because nothing else reveals which version it restores."""
    command = msgspec.json.decode(question.name or "", type=RollBackService)
    copy = fork(source.state)
    copy.apply(copy.applied_index + 1, 0, command)
    restored = copy.service_table().find(command.name)
    if restored is None:
        return []  # The command itself will be refused.
    proposal = Proposal(
        stack=restored.stack,
        service=restored.name,
        action="rollback",
        specs={restored.name: restored.spec},
        images={restored.name: restored.next_image},
    )
    return list_dangers(source.state, proposal)


SERVICE_ROLLBACK = QuestionKind("service-rollback", _list_service_dangers)
STACK_ROLLBACK = QuestionKind("stack-rollback", _preview_stack_rollback)
