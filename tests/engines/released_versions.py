"""Runs a released version from the history of this clone."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest
from yard_process import ROOT


def released_command(commit: str, folder: Path) -> str:
    """The command `raftyard` of that version, which needs no packages that this one does not."""
    source = folder / "released"
    source.mkdir()
    archive = subprocess.run(["git", "-C", str(ROOT), "archive", commit], capture_output=True, check=False)
    if archive.returncode:
        pytest.skip(f"this clone has no commit {commit}")
    subprocess.run(["tar", "-x", "-C", str(source)], input=archive.stdout, check=True)
    for name in ("actors", "api", "cli"):
        (source / "raftyard" / name).symlink_to(source / name)
    command = folder / "raftyard"
    start = "from raftyard.cli import main; main()"
    path = f"$PATH:{Path(sys.executable).parent}"  # It has Docker Compose.
    command.write_text(f'#!/bin/sh\nPATH={path} PYTHONPATH={source} exec {sys.executable} -c "{start}" "$@"\n')
    command.chmod(0o755)
    return str(command)
