"""The leader's answers about volumes and their backups."""

from ... import responses
from ...messages import Question
from ...standbys.view import Condition
from ...state.specs.volumes import slot_with
from ..volumes.backup_views import add_backup_summaries, backups_view
from ..volumes.views import lost_with, stopped_with, volume_names, volume_view
from .copies import pool_views
from .kinds import QuestionKind, Source, select_page
from .standbys import database_condition, database_conditions

LAST_STANDBYS = "last-standbys"
"""With this `name`, `LOSSES` lists the databases that would stop, instead of volumes."""


def _list_volumes(source: Source, question: Question) -> responses.VolumeList:
    listed = select_page(volume_names(source.state), question, str)
    return {"metadata": listed["metadata"], "results": _summarize_volumes(source, listed["results"])}


def _describe_volume(source: Source, question: Question) -> responses.VolumeSummary | None:
    name = question.name or ""
    return _summarize_volumes(source, [name])[0] if name in volume_names(source.state) else None


def _summarize_volumes(source: Source, names: list[str]) -> list[responses.VolumeSummary]:
    state, loop = source.state, source.loop
    moves = None if loop is None else loop.controllers.moves
    users = state.volumes.users(names)
    views = [volume_view(state, name, users[name], source.address, moves) for name in names]
    pools = pool_views(state, loop)
    for view in views:
        if pools and (pool := state.volume_table().pool_with(view["name"])) is not None:
            view["pool"] = pools[pool.stack]
        if state.volumes.has_vanished(view["name"], source.cluster):
            _mark_copies_missing(view)
        if (kept_ms := state.volumes.kept_for_ms(view["name"], source.now_ms)) is not None:
            view["removed_service"] = slot_with(view["name"])[0]
            if not state.volumes.has_lasting_volumes(view["removed_service"]):
                view["kept_for_s"] = kept_ms // 1_000
    if loop is not None:
        add_backup_summaries(state, views, loop.term.wall_ms(), loop.controllers.backups.stuck_jobs())
    for database in database_conditions(state, loop).values():
        _unmark_foreign_copies([view for view in views if view["name"] == database.volume], database)
    return views


def _mark_copies_missing(view: responses.VolumeSummary) -> None:
    view["where"] = "missing"
    for copy in view["copies"]:
        if copy["data"] == "current":
            copy["is_missing"] = True


def _unmark_foreign_copies(views: list[responses.VolumeSummary], database: Condition) -> None:
    """Remove `is_standby` from copies that have the volume's name, but the data of another database."""
    foreign = [member.node for member in database.members if member.trouble == "foreign"]
    for copy in [copy for view in views for copy in view["copies"]]:
        if any(node in foreign for node in copy["nodes"]):
            copy.pop("is_standby", None)


def _list_losses(source: Source, question: Question) -> list[str] | None:
    if question.name == LAST_STANDBYS:
        databases = [database_condition(source.state, source.loop, name) for name in source.state.database_table()]
        return stopped_with(source.state, filter(None, databases), question.names)
    return lost_with(source.state, question.names)


def _list_backups(source: Source, question: Question) -> responses.VolumeBackups | None:
    loop, name = source.loop, question.name or ""
    if loop is None:
        return backups_view(source.state, name, None, {})
    return backups_view(source.state, name, loop.term.wall_ms(), loop.controllers.backups.stuck_jobs())


VOLUMES = QuestionKind("volumes", _list_volumes)
VOLUME = QuestionKind("volume", _describe_volume)
LOSSES = QuestionKind("losses", _list_losses)
BACKUPS = QuestionKind("volume-backups", _list_backups)
