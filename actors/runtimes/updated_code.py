"""Notices that a daemon runs a program or library that the system's package manager has replaced."""

import logging
import os
import time
from collections.abc import Callable
from pathlib import Path

CHECK_S = 30.0
_DELETED = " (deleted)"
_SYSTEM = ("/usr/", "/lib/", "/lib64/", "/opt/")
_log = logging.getLogger("raftyard.updates")


def find_replaced_code(pid: int) -> list[str]:
    """List the files whose code a process runs, although they were replaced or removed. Empty if this is unknown."""
    try:
        return replaced_code_in(os.fsdecode(Path(f"/proc/{pid}/maps").read_bytes()))
    except OSError:
        return []


def replaced_code_in(maps: str) -> list[str]:
    """Parse `/proc/PID/maps`. Just-in-time compilers also run deleted files, but only temporary ones."""
    rows = [line.removesuffix(_DELETED).split(maxsplit=5) for line in maps.split("\n") if line.endswith(_DELETED)]
    paths = sorted({row[-1] for row in rows if "x" in row[1]})
    return [path for path in paths if path.startswith(_SYSTEM) or os.path.isfile(path)]


class UpdateWatch:
    """Decides when the daemon `name` hands over to a new process. The first check is immediate."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._due_s = 0.0
        self._failure = ""

    def renew_if_outdated(self, pid: int, renew: Callable[[], str]) -> None:
        """Call `renew` if the process runs outdated code. `renew` returns why the process could not be replaced, or an
        empty string."""
        if time.monotonic() < self._due_s:
            return
        if files := find_replaced_code(pid):
            failure = renew()
            if not failure:
                _log.info("%s was replaced after an update file=%s", self._name, files[0])
            elif failure != self._failure:
                _log.warning("%s keeps running outdated code file=%s reason=%s", self._name, files[0], failure)
            self._failure = failure
        self._due_s = time.monotonic() + CHECK_S
