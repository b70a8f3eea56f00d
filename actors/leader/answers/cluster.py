"""The leader's answers about the cluster as a whole."""

import msgspec

from ... import responses
from ...messages import Question
from ...state import views
from ...state.specs.backups import VolumeBackup
from ...state.values.cluster_backups import ClusterBackups
from ...state.values.volume_backups import SshKey
from .kinds import QuestionKind, Source, Value


class BackupFacts(msgspec.Struct, frozen=True, kw_only=True):
    """What a host needs to back up the cluster, including secrets."""

    backups: ClusterBackups | None
    of_volumes: tuple[VolumeBackup, ...]
    ssh_key: SshKey | None
    is_trial: bool
    is_empty: bool
    local_images: tuple[str, ...]
    may_create: bool = True
    """Whether it is the turn of the host in the question to create its repository."""


def _describe_state(source: Source, _: Question) -> Value:
    return views.state_view(source.state, source.address, source.cluster, source.now_ms)


def _describe_settings(source: Source, _: Question) -> responses.SettingsView:
    settings = source.state.settings()
    view: responses.SettingsView = {"preemption": settings.preemption}
    if settings.replace_after_s:
        view["replace_after_s"] = settings.replace_after_s
    return view


def _describe_backups(source: Source, question: Question) -> Value:
    """The `names` of the question are empty, or a repository and the host that asks for its turn to create it."""
    state = source.state
    facts = BackupFacts(
        backups=state.cluster_backups(),
        of_volumes=tuple([volume.settings for volume in state.volumes.backed_up()]),
        ssh_key=state.volumes.backup_key(),
        is_trial=state.is_trial(),
        is_empty=not (state.service_table() or state.clusters()),
        local_images=() if source.loop is None else source.loop.controllers.spare_images.kept,
        may_create=bool(question.names) and _ask_for_turn(source, *question.names),
    )
    return {"facts": msgspec.to_builtins(facts)}


def _ask_for_turn(source: Source, to: str, host: str) -> bool:
    return source.loop is not None and source.loop.controllers.backups.ask_for_creation(to, host)


BACKUP_FACTS = QuestionKind("cluster-backups", _describe_backups)
STATE = QuestionKind("state", _describe_state)
SETTINGS = QuestionKind("settings", _describe_settings)
PLAN = QuestionKind[Value]("plan")
COPY = QuestionKind[Value | None]("copy")
