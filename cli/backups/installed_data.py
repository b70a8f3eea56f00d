"""Lets root back up and recover an installed server without repeating its settings."""

import os
from pathlib import Path

from msgspec.structs import replace

from raftyard.actors.installed_paths import DATA, SETTINGS
from raftyard.actors.portable.machine import user_id
from raftyard.actors.projects.server_folder import is_server_folder
from raftyard.server.settings import Settings, load


def is_installed_data(folder: Path) -> bool:
    """Whether this is the data of an installed server, whose settings this user may read."""
    return folder.resolve() == DATA.resolve() and os.access(SETTINGS, os.R_OK)


def settings_for(data: Path | None, *, must_exist: bool = True) -> Settings:
    """Load the settings for a command that was given this --data. Raises SettingError.

    If the data must exist, but none is specified and the current directory is not a server's, the command applies to
    the installed server. The `.env` in the current directory then belongs to a project, and is ignored.
    """
    is_named = data is not None or os.environ.get("DATA_DIR") or is_server_folder(Path(), os.environ)
    if must_exist and not is_named and is_installed_data(DATA):
        own, data = load(Path(os.devnull)), DATA
    else:
        own = load()
    folder = data or own.data_dir
    assert folder is not None, "only --ephemeral gives none"
    if own.key_file is None and is_installed_data(folder):
        own = replace(own, key_file=load(SETTINGS, {}).key_file)
    return replace(own, data_dir=folder)


def become_owner_of(folder: Path) -> None:
    """If root is working on the installed server's data, switch to the user who owns it, so that the server can use the
    files that this command writes."""
    if user_id() == 0 and is_installed_data(folder) and folder.exists():
        found = folder.stat()
        os.setgroups([])
        os.setgid(found.st_gid)
        os.setuid(found.st_uid)
