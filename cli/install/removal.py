"""Removes an installed server from this machine."""

import os
import shutil
from contextlib import suppress

from raftyard.actors.errors import RaftyardError
from raftyard.actors.installed_paths import (
    ADDRESS,
    COMMAND,
    DATA,
    ENVIRONMENT,
    FIRST_START,
    HOME,
    PODMAN,
    PROGRAMS,
    REJECTED,
    SETTINGS,
    SUDO_COMMAND,
    SYSTEM_STATE,
    UNIT,
    USER,
)
from raftyard.actors.storage.durable_files import replace_file
from raftyard.api.calling.polling import wait_until
from raftyard.server.setting_values import SettingError

from ..client.installed_server import installed_client
from ..commands.replicas import end_replicas
from ..system_command import run, succeeds
from .hand_back import hand_back_stacks, list_installed_stacks
from .settings_file import KEPT

ANSWER_S = 10.0
END_S = 10.0


def other_hosts() -> int:
    """Count the other hosts in this host's cluster, according to its server. Returns 0 if this host has left, or its
    server does not answer."""
    try:
        hosts = installed_client(ANSWER_S).ask("GET", "hosts")["results"]
    except RaftyardError, SettingError:
        return 0
    return len(hosts) - 1 if any(host["is_here"] for host in hosts) else 0


def remove_installation(*, delete_data: bool) -> None:
    """Remove the server, its replicas and its user, and with `delete_data` also its data and settings. Raises
    Failed."""
    stacks = list_installed_stacks()
    if succeeds("systemctl", "cat", UNIT.name):
        run("systemctl", "disable", "--quiet", "--now", UNIT.name)
    if DATA.exists():
        are_handed_back = hand_back_stacks(stacks, deletes_data=delete_data)
        end_replicas(DATA, keep_volumes=not (delete_data and are_handed_back))
    if delete_data:
        shutil.rmtree(HOME, ignore_errors=True)
    elif SETTINGS.exists():
        HOME.mkdir(mode=0o700, exist_ok=True)
        replace_file(KEPT, SETTINGS.read_bytes())
        # Another user may get the number of this one. The next installation returns everything to its user.
        os.chown(HOME, 0, 0)
    had_podman = PODMAN.exists()
    if SUDO_COMMAND.is_symlink() and SUDO_COMMAND.readlink() == COMMAND:
        SUDO_COMMAND.unlink()
    for file in (UNIT, PODMAN, SETTINGS, REJECTED, ENVIRONMENT, ADDRESS, SYSTEM_STATE, FIRST_START, COMMAND):
        file.unlink(missing_ok=True)
    for folder in (PODMAN.parent, SETTINGS.parent):
        with suppress(OSError):  # It contains files of the user, such as a KEY_FILE.
            folder.rmdir()
    run("systemctl", "daemon-reload")
    if had_podman:  # Its socket still belongs to the group of the server.
        succeeds("systemctl", "try-restart", "podman.socket")
    _delete_user()
    shutil.rmtree(PROGRAMS, ignore_errors=True)


def _delete_user() -> None:
    """Delete the server's user, whose last processes may need a moment to end."""
    if not wait_until(lambda: not succeeds("id", USER) or succeeds("userdel", USER), END_S):
        run("userdel", USER)  # Says what is wrong.
