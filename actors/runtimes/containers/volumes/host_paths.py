"""Looks at the paths that containers mount, without creating them.

The server's user often may not enter the directories above such a path. A helper container then looks instead. It
mounts the whole machine, because an engine would create the path if it were mounted itself.
"""

import os
import time

from ..client.api import EngineApi
from ..helper_containers import HelperContainers, HelperExit, machine_program

_LABEL = "raftyard.path"
_LOOK_AGAIN_S = 5.0
"""How long a path counts as missing after a helper container has not found it."""


class HostPaths:
    """Examines the paths of this machine. Its methods raise EngineFailure if a helper cannot run."""

    def __init__(self, api: EngineApi, home: str) -> None:
        self._helpers = HelperContainers(api, _LABEL, home)
        self._missing_until_s: dict[str, float] = {}

    def exists(self, path: str) -> bool:
        try:
            os.stat(path)
        except PermissionError:
            return self._exists_for_root(path)
        except OSError:
            return False  # A network drive that has lost its connection is missing, too.
        return True

    def _exists_for_root(self, path: str) -> bool:
        if time.monotonic() < self._missing_until_s.get(path, 0.0):
            return False
        if self._run_as_root("test", "-e", path).code == 0:
            return True
        self._missing_until_s[path] = time.monotonic() + _LOOK_AGAIN_S
        return False

    def is_empty_directory(self, path: str) -> bool:
        try:
            with os.scandir(path) as entries:
                return next(entries, None) is None
        except PermissionError:
            found = self._run_as_root("find", "-H", path, "-maxdepth", "0", "-type", "d", "-empty")
            return found.code == 0 and bool(found.output)
        except OSError:
            return False

    def _run_as_root(self, *command: str) -> HelperExit:
        self._helpers.clear()
        body = machine_program(
            ("chroot", "/data", *command),
            binds=("/:/data:ro",),
            capabilities=("DAC_READ_SEARCH", "SYS_CHROOT"),
            network="none",
        )
        return self._helpers.run(body)
