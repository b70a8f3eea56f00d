"""Sends signals to processes started by the engine's exec. The engine's API has no call for this."""

import os
import signal
from contextlib import suppress

from ....portable.files import read_or_empty
from ...process_table import session_members
from ..client.api import EngineApi, EngineFailure
from .exit_codes import poll_command

_SEND_INSIDE = 'for p in /proc/[0-9]*; do grep -q "$1" $p/environ 2>/dev/null && kill -$0 ${p#/proc/}; done'
_STARTS_WITHIN_S = 5.0


def send_to_exec(api: EngineApi, container: str, exec_id: str, number: int, mark: str = "") -> None:
    """Send a signal to a command's process and its children. They all have `mark` in their environment, so a shell in
    the container can find them if this program cannot signal them directly."""
    try:
        pid = _wait_for_pid(api, exec_id)
    except EngineFailure:
        return
    if pid and not _send(container, pid, number) and mark:
        words = ["sh", "-c", _SEND_INSIDE, signal.Signals(number).name.removeprefix("SIG"), mark]
        with suppress(EngineFailure), api.client() as client:  # The image may have no shell.
            client.exec_start(client.exec_create(container, words, user="0")["Id"])


def _wait_for_pid(api: EngineApi, exec_id: str) -> int:
    """Return the process ID of a command, or 0 if it has not started. Docker may deliver the first output before it
    knows the process ID."""
    for state in poll_command(api, exec_id, _STARTS_WITHIN_S):
        if state.get("Pid") or state["ExitCode"] is not None:
            return int(state.get("Pid") or 0)
    return 0


def _send(container: str, pid: int, number: int) -> bool:
    """Signal the container's processes in the session of `pid`, and return whether that worked for any. If the engine
    runs on another machine, `pid` belongs to an unrelated process here."""
    members = [member for member in session_members(pid) if container in read_or_empty(f"/proc/{member}/cgroup")]
    try:
        for member in members:
            with suppress(ProcessLookupError):
                os.kill(member, number)
    except PermissionError:  # This program may use the engine without being root.
        return False
    return bool(members)
