"""Decides whether `raftyard` without arguments starts a server, or prints help."""

import os
import sys

from raftyard.actors.installed_paths import UNIT
from raftyard.actors.projects.sources import Sources, compose_files


def is_help_wanted() -> bool:
    """Check whether a person has typed the command where a new server would be a surprise. It would store its data in
    `./data`, which many projects use themselves."""
    if not all(stream and stream.isatty() for stream in (sys.stdin, sys.stdout)):
        return False
    return os.path.exists(UNIT) or bool(compose_files(Sources()))
