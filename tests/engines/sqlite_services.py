"""Runs `sqlite_writer.py` as services: as processes, or in an image that is made of this machine's Python."""

import os
import re
import subprocess
import sys
import tarfile
from functools import cache
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import Any

import sqlite_writer
from backup_histories import DATABASE, DrawnDatabase
from engine_case import ask_engine

FILE = "shop.db"
_TARGET, _NESTED = "/shop", "nested"
_PYTHON = os.path.realpath(sys.executable), "-I", "-S", "-X", "utf8", "-c"
_SOURCE = Path(sqlite_writer.__file__).read_text()
_LIST_MODULES = """
import sys
exec(sys.argv[1], {"__name__": "writer"})
print(*[getattr(module, "__file__", None) or "" for module in sys.modules.values()])
"""


def describe_writers(database: DrawnDatabase, release: int, docker: str) -> dict[str, Any]:
    """Return the services that write to a database, for a Compose document."""
    is_nested = database.layout == "nested"
    file = f"{_NESTED}/{FILE}" if is_nested else FILE
    services = {}
    for name in database.writers:
        command = [*_PYTHON, _SOURCE, _TARGET, file, database.journal, name, str(release)]
        services[name] = {"command": command, "volumes": [f"{DATABASE}:{_TARGET}"], "stop_grace_period": "0s"}
        if docker:
            services[name]["image"] = _import_image(docker, is_nested)
    return services


@cache
def _import_image(docker: str, declares_volume: bool) -> str:
    """Give an engine an image with the files that the writer needs, and return its name."""
    name = "sqlite-writer:nested" if declares_volume else "sqlite-writer:plain"
    changes = [f"--change=VOLUME {_TARGET}/{_NESTED}"] if declares_volume else []
    modules = subprocess.check_output([*_PYTHON, _LIST_MODULES, _SOURCE], text=True).split()
    programs = [_PYTHON[0], *[module for module in modules if module.endswith(".so")]]
    libraries = re.findall(r"(/\S+) \(0x", subprocess.check_output(["ldd", *programs], text=True))
    with NamedTemporaryFile() as archive:
        with tarfile.open(archive.name, "w", dereference=True) as files:
            for path in sorted({*map(os.path.normpath, [*modules, *programs, *libraries])}):
                files.add(path)
        ask_engine(docker, "import", *changes, archive.name, name)
    return name
