"""Runs other versions: released ones from the history of this clone, and imitations of the next one."""

import os
import shutil
import subprocess
import sys
from configparser import ConfigParser
from pathlib import Path

import pytest
from yard_process import ROOT

from benchmarks import UsageError
from benchmarks._earlier_packages import find_earlier_packages

PREVIOUS_RELEASE = "f1083165"
"""Rolling upgrades begin with it, because this version speaks to no earlier release. `.ci/debian-system` reads it."""
PACKAGES = ("actors", "api", "cli")


def released_command(commit: str, folder: Path) -> str:
    """Return the command `raftyard` of that version, with the older packages that it needs."""
    source = folder / "released"
    source.mkdir()
    archive = subprocess.run(["git", "-C", str(ROOT), "archive", commit], capture_output=True, check=False)
    if archive.returncode:
        pytest.skip(f"this clone has no commit {commit}")
    subprocess.run(["tar", "-x", "-C", str(source)], input=archive.stdout, check=True)
    try:
        earlier_packages = find_earlier_packages(source)
    except UsageError as error:
        pytest.skip(str(error))
    _write_metadata(source)
    return _write_command(source, *earlier_packages)


def changed_command(file: str, folder: Path) -> str:
    """The command `raftyard` of a version in which this Python file has another line."""
    source = folder / "changed"
    for name in ("raftyard", *PACKAGES):
        shutil.copytree(ROOT / name, source / name)
    (source / file).write_bytes((ROOT / file).read_bytes() + b"IS_NEWER = True\n")
    return _write_command(source)


def _write_metadata(source: Path) -> None:
    """Let the release find its own version. Otherwise, it would claim to have the installed one."""
    setup = ConfigParser()
    setup.read(source / "setup.cfg", encoding="utf-8")
    version = setup["metadata"]["version"]
    folder = source / f"raftyard-{version}.dist-info"
    folder.mkdir()
    (folder / "METADATA").write_text(f"Metadata-Version: 2.1\nName: raftyard\nVersion: {version}\n")


def _write_command(source: Path, *package_folders: Path) -> str:
    for name in PACKAGES:
        (source / "raftyard" / name).symlink_to(source / name)
    command = source.with_name("raftyard")
    # Up to 0.9.0, helper containers lack a Python whose folder is reached through a link.
    start = "import os, sys; sys.base_prefix = os.path.realpath(sys.base_prefix); from raftyard.cli import main; main()"
    # Each of these folders may have Docker Compose.
    path = os.pathsep.join(
        [*(f"{folder}/bin" for folder in package_folders), "$PATH", str(Path(sys.executable).parent)]
    )
    imports = os.pathsep.join(map(str, (source, *package_folders)))
    python = f"{sys.executable} -P"  # The working directory may be this clone.
    command.write_text(f'#!/bin/sh\nPATH={path} PYTHONPATH={imports} exec {python} -c "{start}" "$@"\n')
    command.chmod(0o755)
    return str(command)
