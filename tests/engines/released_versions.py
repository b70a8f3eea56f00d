"""Runs other versions: released ones from the history of this clone, and imitations of the next one."""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from yard_process import ROOT

PACKAGES = ("actors", "api", "cli")


def released_command(commit: str, folder: Path) -> str:
    """The command `raftyard` of that version, which needs no packages that this one does not."""
    source = folder / "released"
    source.mkdir()
    archive = subprocess.run(["git", "-C", str(ROOT), "archive", commit], capture_output=True, check=False)
    if archive.returncode:
        pytest.skip(f"this clone has no commit {commit}")
    subprocess.run(["tar", "-x", "-C", str(source)], input=archive.stdout, check=True)
    return _write_command(source)


def changed_command(file: str, folder: Path) -> str:
    """The command `raftyard` of a version in which this Python file has another line."""
    source = folder / "changed"
    for name in ("raftyard", *PACKAGES):
        shutil.copytree(ROOT / name, source / name)
    (source / file).write_bytes((ROOT / file).read_bytes() + b"IS_NEWER = True\n")
    return _write_command(source)


def _write_command(source: Path) -> str:
    for name in PACKAGES:
        (source / "raftyard" / name).symlink_to(source / name)
    command = source.with_name("raftyard")
    start = "from raftyard.cli import main; main()"
    path = f"$PATH:{Path(sys.executable).parent}"  # It has Docker Compose.
    command.write_text(f'#!/bin/sh\nPATH={path} PYTHONPATH={source} exec {sys.executable} -c "{start}" "$@"\n')
    command.chmod(0o755)
    return str(command)
