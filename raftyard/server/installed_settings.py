"""Reads the settings of the server that `raftyard install` has installed on this machine."""

import os

from raftyard.actors.installed_paths import DATA, SETTINGS
from raftyard.actors.storage.text_files import read_text

from . import tokens
from .setting_values import read_variables


def settings_of_installed_server() -> dict[str, str]:
    """Return the installed server's settings and its token. Empty if no server is installed, or this user may not read
    them."""
    if not os.access(SETTINGS, os.R_OK):
        return {}
    settings = {name: value for name, value in read_variables(SETTINGS).items() if value}
    generated = DATA / tokens.FILE
    return ({"TOKEN": read_text(generated).strip()} if generated.exists() else {}) | settings
