"""The leader's answers about the cluster as a whole."""

from __future__ import annotations

from ... import responses
from ...messages import Question
from ...state import views
from .kinds import QuestionKind, Source, Value


def _describe_state(source: Source, _: Question) -> Value:
    return views.state_view(source.state, source.address, source.cluster, source.now_ms)


def _describe_settings(source: Source, _: Question) -> responses.SettingsView:
    settings = source.state.settings()
    view: responses.SettingsView = {"preemption": settings.preemption}
    if settings.replace_after_s:
        view["replace_after_s"] = settings.replace_after_s
    return view


STATE = QuestionKind("state", _describe_state)
SETTINGS = QuestionKind("settings", _describe_settings)
PLAN = QuestionKind[Value]("plan")
COPY = QuestionKind[Value | None]("copy")
