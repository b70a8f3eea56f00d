"""Previews a rollback while a host has rules without releases (`state/older_rollbacks/`)."""

from __future__ import annotations

from typing import cast, final

from ... import responses
from ...messages import Question
from ...problems.dangers.comparison import list_dangers
from ...problems.dangers.consent import list_risks
from ...problems.dangers.proposals import Proposal
from ...state.specs.redaction import spec_view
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


STACK_ROLLBACK = QuestionKind("stack-rollback", _preview_stack_rollback)
