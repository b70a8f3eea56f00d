"""Reads the settings that a project mounts from this machine, to find the address ranges that it trusts."""

import os
from collections.abc import Iterator
from contextlib import suppress
from itertools import islice
from typing import Any

from raftyard.actors.parsing.compose.like_compose import FINDINGS
from raftyard.actors.problems.networking.trusted_ranges import find_ranges, without_comments
from raftyard.actors.projects.binds import binds_in
from raftyard.api.client import Client

from .server_facts import describe_host

MAX_FILES = 100
"""How many files of each mounted directory are read. That covers settings, and keeps `up` from reading a database."""
MAX_FILE_BYTES = 100_000
MAX_NOTED = 1_000
SETTINGS_ENDINGS = (".cf", ".cfg", ".cnf", ".conf", ".env", ".ini", ".toml", ".yaml", ".yml", "Caddyfile")


def note_trusted_ranges(client: Client, document: dict[str, Any]) -> None:
    """Tell a server on this machine of the ranges in mounted files, so that its plans consider them."""
    ranges = [
        [bind.service, path, str(trusted)]
        for bind in binds_in(document)
        for path, text in read_mounted_settings(bind.source)
        for trusted in find_ranges(text)
        if path.isprintable()
    ]
    if ranges and describe_host(client).is_here:
        document.setdefault(FINDINGS, {})["ranges"] = ranges[:MAX_NOTED]


def read_mounted_settings(source: str) -> Iterator[tuple[str, str]]:
    """Yield the path and the text of a mounted file, or of the settings at the top of a mounted directory."""
    paths = [source]
    with suppress(OSError, ValueError), os.scandir(source) as entries:
        paths = sorted([entry.path for entry in islice(entries, MAX_FILES) if entry.name.endswith(SETTINGS_ENDINGS)])
    # The files of the kernel have no size, and may block.
    for path in [path for path in paths if os.path.isfile(path) and os.path.getsize(path)]:
        with suppress(OSError), open(path, encoding="utf-8", errors="replace") as file:
            yield path, without_comments(file.read(MAX_FILE_BYTES))
