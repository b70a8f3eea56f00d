"""The directories of this machine in which containers have their data. Raftyard's own user often cannot read them, so
helper containers access them."""

import time
from pathlib import Path

from ....programs.mirror.directories import fingerprint
from ...host_directories import CopyJournals, unreadable
from ...interface import EngineRefused
from ...mirror_program import SOURCE, directory_command
from ..client.api import EngineApi, EngineFailure
from ..helper_containers import HelperContainers, HelperExit, machine_program, machine_python

JOURNAL = "/var/journal"
"""Where a helper container has the journal of a copy."""
_LABEL = "raftyard.directory"
_REMEMBERED_S = 30.0
"""How long the answer of a helper container is used."""


class HostDirectories:
    """Accesses the host's directories through helper containers. `folder` holds the journals of copies."""

    def __init__(self, api: EngineApi, home: str, folder: Path) -> None:
        self._api = api
        self._home = home
        self._helpers = HelperContainers(api, _LABEL, home)
        self._remembered: dict[str, tuple[float, str]] = {}
        self.journals = CopyJournals(folder)

    def fingerprint(self, path: str) -> str:
        """See `RuntimeVolumes.fingerprint`. Containers on other machines cannot mount directories."""
        try:
            return "" if self._api.is_remote else fingerprint(path)
        except PermissionError:
            return self._fingerprint_as_root(path)
        except OSError:
            return unreadable(self._home)

    def _fingerprint_as_root(self, path: str) -> str:
        until_s, found = self._remembered.get(path, (0.0, ""))
        if time.monotonic() >= until_s:
            try:
                # The engine would create the directory if it were mounted itself.
                code, output = self._run("fingerprint", path, ("/:/data:ro",), ("DAC_READ_SEARCH", "SYS_CHROOT"))
                found = unreadable(self._home) if code else output.strip()
            except EngineFailure:
                found = unreadable(self._home)
            self._remembered[path] = time.monotonic() + _REMEMBERED_S, found
        return found

    def discard(self, path: str, journal: Path) -> None:
        """Remove what the copy with this journal has written."""
        binds = f"{path}:/data", f"{journal}:{JOURNAL}"
        code, output = self._run("discard", JOURNAL, binds, ("DAC_OVERRIDE", "FOWNER"))
        if code:
            raise EngineRefused(output.strip())

    def _run(self, action: str, argument: str, binds: tuple[str, ...], capabilities: tuple[str, ...]) -> HelperExit:
        self._helpers.clear()
        words = directory_command(machine_python(), action, "/data", argument)
        binds += (f"{SOURCE}:/raftyard:ro",)
        return self._helpers.run(machine_program(words, binds=binds, capabilities=capabilities, network="none"))
