"""Lets a process see a different `/etc/hosts` from its machine's. This needs the right to mount."""

import shutil
import subprocess
from functools import cache

_MOUNT = 'mount --bind "$0" /etc/hosts; exec "$@"'


def with_hosts(file: str, argv: tuple[str, ...]) -> tuple[str, ...]:
    """Wrap a command so that it sees this file as `/etc/hosts`. Without a file or the right to mount, it is returned
    unchanged."""
    if not file or not _own_mounts():
        return argv
    return (*_own_mounts(), "/bin/sh", "-c", _MOUNT, file, *argv)


@cache
def _own_mounts() -> tuple[str, ...]:
    """Return the prefix that gives a command private mounts. It is empty if that is not possible here."""
    unshare = shutil.which("unshare")
    if unshare is None or shutil.which("mount") is None:
        return ()
    command = unshare, "--mount", "--propagation", "slave"
    is_allowed = subprocess.run([*command, "true"], capture_output=True, check=False).returncode == 0
    return command if is_allowed else ()
