"""Keeps a replica from starting while a path that must exist is missing, usually because its disk is not mounted.

The engines cannot be relied on for this. Podman creates every missing path, and so does Docker for a mount with an
SELinux label, or for a container that was created before its mount had the setting.
"""

from __future__ import annotations

from collections.abc import Callable

from ...causes.kinds import Cause, PathMissing, WaitsForVolumeList
from ...runtimes.interface import DesiredReplica, RuntimeVolumes
from ...state.specs.preparation import select_required
from ..engine_messages import CallResult
from ..runtime_calls import RuntimeCalls


def check_paths_exist(calls: RuntimeCalls, wanted: DesiredReplica, then: Callable[[Cause | None], None]) -> None:
    """Look for the paths that a replica requires. `then` receives the reason to wait, if there is one."""

    def checked(result: CallResult[tuple[str, ...]]) -> None:
        if result.problem:
            then(WaitsForVolumeList(result.reason))
        elif result.value:
            then(PathMissing(path=result.value[0], node=wanted.node))
        else:
            then(None)

    paths = tuple([mount.source for mount in select_required(wanted.spec.volumes)])
    if paths:
        calls.run(RuntimeVolumes.find_missing, paths, lane="read", then=checked)
    else:
        then(None)


def check_destination(calls: RuntimeCalls, path: str, then: Callable[[str], None]) -> None:
    """Look for a required directory before a restore or a move writes to it. `then` receives the problem, if any."""

    def checked(result: CallResult[tuple[str, ...]]) -> None:
        if result.problem:
            then(result.reason)
        elif result.value:
            then(f"the directory {path} does not exist; mount its disk, or create the directory")
        else:
            then("")

    calls.run(RuntimeVolumes.find_missing, (path,), lane="read", then=checked)
