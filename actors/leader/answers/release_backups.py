"""Describes the backups before releases, and the commands that restore them."""

from collections.abc import Iterable, Mapping

from ...errors import command_line
from ...responses import ReleaseBackupView
from ...rollouts.facts import BackupFacts, RolloutFacts
from ...state.releases.backup_choice import list_failed_releases, list_undone_releases
from ...state.releases.plans import Rollback
from ...state.tables.releases import Subject, subject_of
from ...state.values.releases import Release, ReleaseBackup
from ..volumes.release_backups import is_progressing
from .kinds import Source


def describe_backups(source: Source, release: Release) -> list[ReleaseBackupView]:
    return [_describe_backup(source, release.number, backup) for backup in release.backups]


def describe_rollback_backups(source: Source, rollback: Rollback) -> list[ReleaseBackupView]:
    """Describe the backups from before the releases that a rollback undoes."""
    command = rollback.command
    history = source.state.release_history(subject_of(command.stack, command.service))
    if history is None or not command.release or not any(release.backups for release in history.releases):
        return []
    if not command.stack and source.state.service(command.service) is None:
        return []
    timeline = source.state.read_releases(command.stack, "" if command.stack else command.service)
    services = [*timeline.versions] if command.is_whole_stack else [spec.name for spec in command.services]
    breaking = [release for release in timeline.releases if release.number in rollback.repaired.values()]
    return _describe_undoing(source, [*breaking, *list_undone_releases(timeline, command.release, services)])


def add_backup_facts(
    source: Source,
    services: Mapping[str, RolloutFacts | None],
    changes: Mapping[str, tuple[int, int]],
    *,
    with_undoing: bool,
) -> None:
    """Add the backups of each stack to the facts of one of its services. `changes` has the version and the log index of
    each service's change."""
    first: dict[Subject, str] = {}
    for name, facts in services.items():
        if facts is None or first.setdefault(subject_of(facts["service"].get("stack", ""), name), name) != name:
            continue
        if backups := _gather_backup_facts(source, name, changes[name][1], with_undoing=with_undoing):
            facts["backups"] = backups


def _gather_backup_facts(source: Source, name: str, log_index: int, *, with_undoing: bool) -> BackupFacts | None:
    """Describe the backups that concern the change of a service at `log_index`. An index of 0 stands for the last
    change."""
    stack = source.state.service_table().known(name).stack
    subject = subject_of(stack, name)
    history = source.state.release_history(subject)
    if history is None or not any(release.backups for release in history.releases):
        return None
    newest, wait = history.releases[-1], source.state.backup_waits.get(subject)
    is_own = log_index in (0, newest.origin.index)
    lacks_backup = source.state.lacks_release_backup(subject)
    facts = BackupFacts(own=describe_backups(source, newest) if is_own or wait or lacks_backup else [], undoing=[])
    if wait is not None and source.loop is not None:
        stalls = source.loop.controllers.backups.find_stalls()
        for view in facts["own"]:
            if view["state"] in ("due", "running"):
                view["is_progressing"] = is_progressing(source.state, view["volume"], stalls)
    if lacks_backup:
        facts["has_failed_release"] = True
    if with_undoing and newest.restores is None:
        timeline = source.state.read_releases(stack, "" if stack else name)
        # Repeating a failed deployment makes no release.
        if is_own or timeline.judge_release(newest) != "worked":
            facts["undoing"] = _describe_undoing(source, list_failed_releases(timeline))
        if lacks_backup:  # This release has damaged nothing, but an earlier one may have.
            facts["undoing"] = [backup for backup in facts["undoing"] if backup["release"] != newest.number]
    return facts


def _describe_undoing(source: Source, undone: Iterable[Release]) -> list[ReleaseBackupView]:
    return [_describe_backup(source, *chosen) for chosen in source.state.choose_undoing_backups(undone)]


def _describe_backup(source: Source, release: int, backup: ReleaseBackup) -> ReleaseBackupView:
    view = ReleaseBackupView(volume=backup.volume, release=release, state=backup.state)
    if backup.problem:
        view["problem"] = backup.problem
    if backup.snapshot:
        view["id"] = backup.snapshot
        view["command"] = command_line("volume", "restore", backup.volume, backup.snapshot, cluster=source.cluster)
    if backup.snapshot and source.loop is not None:
        view["age_s"] = max(0, source.loop.term.wall_ms() - backup.time_ms) // 1_000
    return view
