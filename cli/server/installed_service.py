"""What is different for a server that runs as the service of `raftyard install`."""

import os
import sqlite3
import sys

from raftyard.actors.installed_paths import DATA
from raftyard.server.settings import Settings

from .output import prints_to_journal

_PYTHON = (os.path.realpath(sys.executable), sqlite3.__file__)
"""The interpreter and a part of its library, which `install/launcher.sh` also looks for."""


def is_installed_service(settings: Settings) -> bool:
    return settings.data_dir == DATA and prints_to_journal()


def is_python_gone() -> bool:
    """Check whether the Python installation of this process has been removed, so that it can neither load modules nor
    start its programs."""
    return not all(map(os.path.exists, _PYTHON))
