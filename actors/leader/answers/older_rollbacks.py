"""Previews a rollback while a host has rules without releases (`state/older_rollbacks/`)."""

from __future__ import annotations

from typing import cast, final

from ... import responses
from ...messages import Question
from ...problems.dangers import list_dangers
from ...scheduling.preview.plan_requests import StackPlanRequest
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
    stack = source.state.stack(question.name or "")
    keeps = [record.name for record in stack.services if record.name not in preview.removed] if stack else []
    deployment = StackPlanRequest(name=question.name or "", services=tuple(preview.specs.items()), keeps=tuple(keeps))
    dangers = [danger for danger in list_dangers(source.state, deployment) if danger["kind"] != "service-removed"]
    view = cast(RollbackPreview, preview._asdict() | {"specs": specs})
    if dangers:
        view["dangers"] = dangers
    return view


STACK_ROLLBACK = QuestionKind("stack-rollback", _preview_stack_rollback)
