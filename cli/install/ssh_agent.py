"""Finds the SSH agent of the user who has called sudo, which removes SSH_AUTH_SOCK from the environment."""

import os
import stat
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

VARIABLE = "SSH_AUTH_SOCK"


def agent_variable(environment: Mapping[str, str], parent: int, processes: Path = Path("/proc")) -> dict[str, str]:
    """Return the variable that ssh needs to find the caller's agent, or an empty dict. It is read from the sudo
    process, which still has the caller's environment.

    `parent` is the ID of this process's parent. The socket is only used if it belongs to the caller.
    """
    if VARIABLE in environment or not environment.get("SUDO_UID", "").isdecimal():
        return {}
    with suppress(OSError, ValueError):
        while parent > 1:
            folder = processes / str(parent)
            name, _, fields = (folder / "stat").read_text(errors="replace").partition("(")[2].rpartition(")")
            if name in ("sudo", "sudo-rs") and (socket := _agent_in((folder / "environ").read_bytes())):
                found = os.stat(socket)
                is_callers = stat.S_ISSOCK(found.st_mode) and found.st_uid == int(environment["SUDO_UID"])
                return {VARIABLE: socket} if is_callers else {}
            parent = int(fields.split()[1])
    return {}


def _agent_in(environment: bytes) -> str:
    variables = [os.fsdecode(entry).partition("=") for entry in environment.split(b"\0")]
    return next((value for name, _, value in variables if name == VARIABLE), "")
