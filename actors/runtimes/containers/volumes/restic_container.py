"""The helper container in which restic runs, with as much of this machine as it needs to behave as in a shell."""

import os
import shutil
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from ....state.specs.directories import is_directory
from ...interface import BackupTask
from ...restic.commands import TRANSFER, count_transferred
from ...restic.nested import NESTED, NestedVolume
from ...restic.repository import environment
from ..attached_program import PYTHON
from ..client.api import EngineApi
from ..commands.background import BackgroundCommand
from ..helper_containers import list_python_binds, machine_program, machine_python

DATA = "/data"
SOURCE = "/source"
"""Where the volume is if DATA is its local copy."""
_NESTED_SOURCES = "/sources"
REPOSITORY = "/raftyard"
_CAPABILITIES = ("CHOWN", "DAC_OVERRIDE", "DAC_READ_SEARCH", "FOWNER", "FSETID", "KILL", "MKNOD", "SETFCAP")
_TO_WATCH = ("SYS_ADMIN", "LEASE")
"""The capabilities of `programs/mirror/watcher.py`."""
_PATH = "/opt/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin"
_EVERYWHERE = ("/etc/passwd", "/etc/ssl")
_OF_DISTRIBUTIONS = ("/etc/pki", "/etc/ca-certificates", "/var/lib/ca-certificates", "/etc/crypto-policies")
"""Directories that the symbolic links in /etc/ssl and /etc/ssh point to."""
_PROXIES = ("HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "http_proxy", "https_proxy", "no_proxy")
_CERTIFICATES = ("SSL_CERT_FILE", "SSL_CERT_DIR", "RESTIC_CACERT")
_STOP_S = 3.0


def locate_nested(volume: NestedVolume, *, has_copy: bool) -> str:
    """Return where the container has an anonymous volume below the task's volume."""
    return _NESTED_SOURCES + volume.directory if has_copy else volume.directory


def body_for(
    task: BackupTask, nested: Mapping[NestedVolume, str], *, is_remote: bool, has_copy: bool
) -> dict[str, Any]:
    """A container that waits for commands. `nested`: the names of the anonymous volumes below the task's volume.
    `is_remote`: the engine is on another machine, whose files are unknown. `has_copy`: DATA and NESTED are anonymous
    volumes for a local copy, which are removed with the container."""
    to = task.settings.to
    is_folder = to.startswith("/")
    # The cache can be large, so it is not in memory.
    variables = environment(task, REPOSITORY if is_folder else to) | {"PATH": _PATH, "RESTIC_CACHE_DIR": "/var/cache"}
    variables |= {"HOME": "/root", "PRIVATE": "/run", "SCRATCH": "/var/cache", "TMPDIR": "/var/cache"}
    binds = [f"{to}:{REPOSITORY}"] if is_folder else _for_network(task, variables, is_remote=is_remote)
    restic = None if is_remote else shutil.which("restic")
    if restic is not None and not Path(restic).resolve().is_relative_to("/usr"):
        binds.append(f"{Path(restic).resolve()}:/opt/bin/restic:ro")
    if task.kind in ("backup", "restore"):
        # Without `nocopy`, an empty volume would get the owner and mode of the image's directory.
        access = "ro" if task.kind == "backup" else "rw"
        options = [access, *(() if is_directory(task.volume) else ("nocopy",))]
        binds.append(f"{task.volume}:{SOURCE if has_copy else DATA}:{','.join(options)}")
        for volume, name in nested.items():
            binds.append(f"{name}:{locate_nested(volume, has_copy=has_copy)}:{access},nocopy")
    variables["PYTHON"] = PYTHON if is_remote else machine_python()
    if task.kind in ("backup", "restore") and not is_remote:
        binds += list_python_binds()
    command = ("sleep", f"{2 * TRANSFER.total_s:.0f}")
    capabilities = (*_CAPABILITIES, *_TO_WATCH) if has_copy else _CAPABILITIES
    body = machine_program(command, binds=binds, capabilities=capabilities, network="host")
    body["Env"] = [f"{name}={value}" for name, value in variables.items()]
    body["Volumes"] = {"/var/cache": {}, DATA: {}, NESTED: {}} if has_copy else {"/var/cache": {}}
    body["HostConfig"]["Tmpfs"] = {"/run": "exec", "/root": "mode=700"}
    return body


def _for_network(task: BackupTask, variables: dict[str, str], *, is_remote: bool) -> list[str]:
    """Return the mounts needed to reach a remote repository, and add the related settings to `variables`."""
    files = [*_EVERYWHERE, *(("/etc/ssh",) if task.settings.is_sftp else ())]
    if not is_remote:
        variables |= {name: os.environ[name] for name in (*_PROXIES, *_CERTIFICATES) if os.environ.get(name)}
        own = [path for name in _CERTIFICATES for path in variables.get(name, "").split(":")]
        files += _OF_DISTRIBUTIONS
        files += [path for path in own if path.startswith("/") and not path.startswith(("/usr/", *files))]
    binds = [f"{file}:{file}:ro" for file in dict.fromkeys(files) if Path(file).exists()]
    keys = Path("~/.ssh").expanduser()
    if task.settings.is_sftp and keys.is_dir():
        # OpenSSH refuses files of another user, so they are copied. Its settings may still name the originals.
        variables["USER_SSH"] = "/mnt/ssh"
        binds += [f"{keys}:/mnt/ssh:ro", *(() if keys.is_relative_to("/root") else (f"{keys}:{keys}:ro",))]
    return binds


class ResticCommand(BackgroundCommand):
    """Implements `Command`. Stopping it also stops the watcher of a local copy, the only other one in its container."""

    def __init__(
        self, api: EngineApi, container: str, words: Sequence[str], variables: Mapping[str, str], folder: str
    ) -> None:
        super().__init__(api, container, words, variables)
        self._folder = folder

    @property
    def errors(self) -> str:
        """The error output, with the repository's path in the container replaced by its path on the machine, which
        users know."""
        return super().errors.replace(REPOSITORY, self._folder) if self._folder else super().errors

    def stop(self) -> str:
        errors = self.errors
        for name in ("INT", "KILL"):
            self._shell(f"kill -{name} -1")
            if self.wait(_STOP_S) is not None:
                break
        return errors

    def transferred(self) -> int | None:
        return count_transferred(self._shell("cat /proc/[0-9]*/io 2>/dev/null"))

    def _shell(self, script: str) -> str:
        result = BackgroundCommand(self.api, self.container, ("sh", "-c", script), {}).wait(10 * _STOP_S)
        return "" if result is None else result.output
