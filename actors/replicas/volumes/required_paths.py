"""Keeps a replica from starting while a path that must exist is missing, usually because its disk is not mounted.

The engines cannot be relied on for this. Podman creates every missing path, and so does Docker for a mount with an
SELinux label, or for a container that was created before its mount had the setting.
"""

from collections.abc import Callable
from functools import partial
from typing import NamedTuple

from ...causes.kinds import Cause, PathMissing, WaitsForVolumeList
from ...runtimes.interface import DesiredReplica, RuntimeVolumes
from ...state.specs.preparation import select_required
from ..engine_messages import CallResult
from ..replica_table import ReplicaTable
from ..runtime_calls import RuntimeCalls


class _Attempt(NamedTuple):
    """One attempt to deploy a version, with the paths that it requires."""

    cluster: str
    service: str
    version: int
    number: int
    paths: tuple[str, ...]


def check_paths_exist(calls: RuntimeCalls, wanted: DesiredReplica, then: Callable[[Cause | None], None]) -> None:
    """Look for the paths that a replica requires. `then` receives the reason to wait, if there is one."""

    def checked(result: CallResult[tuple[str, ...]]) -> None:
        if result.problem:
            then(WaitsForVolumeList(result.reason))
        elif result.value:
            then(PathMissing(path=result.value[0], node=wanted.node))
        else:
            then(None)

    if paths := _list_paths(wanted):
        calls.run(RuntimeVolumes.find_missing, paths, lane="read", then=checked)
    else:
        then(None)


class UpcomingPaths:
    """Looks for the paths of the versions that will run here soon, so that no replica is stopped for a successor that
    cannot start. `report` is called when a result has changed."""

    def __init__(self, table: ReplicaTable, calls: RuntimeCalls, report: Callable[[], None]) -> None:
        self._table = table
        self._calls = calls
        self._report = report
        self._missing: dict[_Attempt, tuple[str, ...]] = {}
        self._checking: set[_Attempt] = set()

    def check_upcoming(self) -> None:
        """Look for the paths that have not been found yet."""
        upcoming = [_attempt_of(replica) for replica in self._table.upcoming()]
        self._missing = {attempt: paths for attempt, paths in self._missing.items() if attempt in upcoming}
        for attempt in upcoming:
            if self._missing.get(attempt, attempt.paths) and attempt not in self._checking:
                self._checking.add(attempt)
                self._calls.run(
                    RuntimeVolumes.find_missing, attempt.paths, lane="read", then=partial(self._note, attempt)
                )

    def _note(self, attempt: _Attempt, result: CallResult[tuple[str, ...]]) -> None:
        self._checking.discard(attempt)
        if not result.problem and self._missing.get(attempt) != result.value:
            self._missing[attempt] = result.value
            self._report()

    def find_missing(self, replica: DesiredReplica) -> tuple[str, ...] | None:
        """Return the missing paths of an upcoming replica, or None until they are known."""
        attempt = _attempt_of(replica)
        return self._missing.get(attempt) if attempt.paths else ()


def _attempt_of(replica: DesiredReplica) -> _Attempt:
    paths = () if replica.is_spare else _list_paths(replica)
    return _Attempt(replica.key.cluster, replica.service, replica.version, replica.attempt, paths)


def _list_paths(replica: DesiredReplica) -> tuple[str, ...]:
    return tuple([mount.source for mount in select_required(replica.spec.volumes)])


def look_for_directory(calls: RuntimeCalls, path: str, then: Callable[[str], None]) -> None:
    """Look for a required directory before a backup, restore or move uses it. `then` receives the problem, if any."""

    def checked(result: CallResult[tuple[str, ...]]) -> None:
        if result.problem:
            then(result.reason)
        elif result.value:
            then(f"the directory {path} does not exist; mount its disk, or create the directory")
        else:
            then("")

    calls.run(RuntimeVolumes.find_missing, (path,), lane="read", then=checked)
