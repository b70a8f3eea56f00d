"""`raftyard restore --from`: a cluster comes back on one empty server.

This only writes the state and the settings. The server then restores the volumes, also if the command is interrupted.
"""

import os
import sys
import time
from pathlib import Path

import click
from msgspec.structs import replace

from raftyard.actors.parsing.backups import repository_faults
from raftyard.actors.parsing.printable import printable
from raftyard.actors.portable.machine import IS_LINUX
from raftyard.actors.problems.words import counted, span
from raftyard.actors.projects.needs import Need
from raftyard.actors.replicas.desired_replicas import key_cluster
from raftyard.actors.state import ClusterState
from raftyard.actors.state.recovery import continue_backups, move_repository, prepare_new_machine
from raftyard.actors.state.specs.backups import VolumeBackup
from raftyard.actors.state.specs.credentials import hidden_text
from raftyard.actors.state.specs.directories import contains
from raftyard.actors.state.values.cluster_backups import NAME, ClusterBackups
from raftyard.actors.state.values.volume_backups import Snapshot
from raftyard.server.archive import ClusterArchive

from ..errors import Failed, Invalid
from . import new_server
from .credentials import ask_password, given_password, storage_variables
from .download import download_archive
from .gaps import list_gaps
from .host_access import find_former_permissions, tie_to_new_host
from .hosts import Copy, Replay, as_copy, in_one_process
from .progress import follow_recovery


def restore_cluster(
    repository: str, data: Path | None, *, backup: str | None, trial: bool, password_stdin: bool, is_sure: bool
) -> None:
    """Restore into the installed server, or into the directory `data`. Raises Failed."""
    if not IS_LINUX:
        raise Failed("`raftyard restore --from` needs Linux; run it on your server")
    if data is None:
        new_server.check_is_empty()
    password = given_password(reads_stdin=password_stdin) or ask_password()
    access = VolumeBackup(volume=NAME, to=repository, password=password, env=storage_variables(repository))
    for fault in repository_faults(access, "$"):
        raise Invalid(f"{fault.message}; {fault.hint}")
    snapshot, archive = download_archive(access, backup, is_trial=trial)
    now_ms = time.time_ns() // 1_000_000
    copies = prepare_copies(archive, snapshot, access, now_ms, is_trial=trial)
    states = {home.spec.cluster: Replay(log).state for home, log in copies}
    _print_contents(archive, snapshot, states, now_ms)
    if not access.is_in(archive.backups.to):
        click.echo(f"This repository replaces {hidden_text(archive.backups.to)}; change that in your Compose files.")
    needs = list_permissions(archive, copies)
    for need in needs:
        click.echo(printable(f"Stack {need.permission.stack} keeps its permission for {need.text}."))
    if trial:
        _name_processes(states)
    _confirm(is_trial=trial, is_sure=is_sure)
    permissions = [need.permission for need in needs]
    if all(permission.name != repository for permission in permissions):
        archive = replace(archive, settings=_allow_repository(archive.settings, repository))
    if data is None:
        new_server.replace_installed(archive, copies, permissions)
        follow_recovery(states, is_trial=trial)
    else:
        new_server.fill_directory(archive, copies, permissions, data)


def prepare_copies(
    archive: ClusterArchive, snapshot: Snapshot, access: VolumeBackup, now_ms: int, *, is_trial: bool
) -> list[Copy]:
    """Convert a backup to the data of a new server, which reaches the repository with `access`."""
    settings = replace(archive.backups, to=access.to, password=access.password, env=access.env)
    backups = ClusterBackups(settings=settings, newest=replace(snapshot, history=""), tried_ms=now_ms)

    def prepare(cluster: str, state: ClusterState) -> None:
        if cluster == "0":
            continue_backups(state, backups, archive.ssh_key)
        move_repository(state, archive.backups.to, settings)
        tie_to_new_host(state)
        prepare_new_machine(state, now_ms, is_trial=is_trial)

    return in_one_process([as_copy(state, archive.port) for state in archive.states], prepare)


def list_permissions(archive: ClusterArchive, copies: list[Copy]) -> list[Need]:
    """List the permissions that the stacks in these prepared copies get on the new server."""
    originals = {state.cluster: Replay(as_copy(state)[1]).state for state in archive.states}
    needs: list[Need] = []
    for home, log in copies:
        key = key_cluster(home.spec.cluster, home.spec.version)
        needs += find_former_permissions(key, originals[home.spec.cluster], Replay(log).state, archive.settings)
    return needs


def _print_contents(archive: ClusterArchive, snapshot: Snapshot, states: dict[str, ClusterState], now_ms: int) -> None:
    services = [service for state in states.values() for service in state.service_table()]
    names = ", ".join(dict.fromkeys([service.stack or service.name for service in services]))
    age = span(max(0, now_ms - snapshot.time_ms) / 1_000)
    click.echo(f"Backup {snapshot.id} is {age} old, and has {counted(len(services), 'service')}: {names or 'none'}.")
    if gaps := [f"{gap.what}: {gap.remedy}" for gap in list_gaps(states, archive.local_images)]:
        click.echo("\n- ".join(["These have no backup, and cannot be brought back:", *gaps]))


def _name_processes(states: dict[str, ClusterState]) -> None:
    records = [(state, service.record()) for state in states.values() for service in state.service_table()]
    if names := [record.name for state, record in records if state.runtime_of(record) == "process"]:
        click.echo(f"These processes stay stopped, because they could reach the outside: {', '.join(names)}.")
        click.echo("To run one with its real secrets anyway, use `raftyard start NAME`.")


def _confirm(*, is_trial: bool, is_sure: bool) -> None:
    click.echo(
        "A trial makes no backups, runs no schedules and sends no notifications. Its containers cannot reach the "
        "outside, and volumes in the network are read-only."
        if is_trial
        else "This server continues the backups and notifications. If the original still runs, use --trial instead."
        "\nAny data that it has under the name of a restored volume is backed up, and then replaced."
    )
    if not is_sure and sys.stdin.isatty():
        click.confirm("Restore it?", abort=True)


def _allow_repository(settings: dict[str, str], repository: str) -> dict[str, str]:
    """If the repository is a directory, add it to ALLOW_MOUNTS, because it may be mounted at a different path than
    before."""
    allowed = [path for path in settings.get("ALLOW_MOUNTS", "").split(os.pathsep) if path]
    if not repository.startswith("/") or any(contains(path, repository) for path in allowed):
        return settings
    return settings | {"ALLOW_MOUNTS": os.pathsep.join([*allowed, repository])}
