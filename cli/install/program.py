"""The program that the service runs: a virtual environment in /opt/raftyard for each version.

The service cannot use the environment from which `raftyard install` is run, which may be in a home directory that the
service's user cannot enter, or may be deleted later. Processes of the previous version, such as the proxy for published
ports, keep using their own environment.
"""

import os
import shutil
import sys
from contextlib import suppress
from hashlib import sha256
from importlib.metadata import version
from pathlib import Path
from tempfile import TemporaryDirectory

import click

from raftyard.actors.installed_paths import COMMAND, CURRENT, PROGRAMS, SCRIPTS, SUDO_COMMAND
from raftyard.actors.portable.files import sync_folder
from raftyard.actors.storage.durable_files import make_folder, replace_file

from ..errors import Failed
from ..system_command import run
from .interpreter import find_python_folder, provide_python, update_python
from .scripts import BUILD_SCRIPTS, script_path
from .wheel import pack_wheel


def prepare_program() -> Path:
    """Install the running version, unless it is already there and intact. The service does not use it yet."""
    target = Path(sys.prefix).resolve()
    with TemporaryDirectory(prefix="raftyard-") as folder:
        if target.parent != PROGRAMS.resolve():
            wheel = pack_wheel(Path(folder))
            target = folder_for(wheel)
        elif (kept := next(target.glob("*.whl"), None)) is not None:  # The files of this program may be damaged.
            wheel, target = Path(shutil.copy(kept, folder)), PROGRAMS / target.name
        else:
            return target
        click.echo(run("sh", script_path("make_program.sh"), provide_python(), target, wheel, input=""), nl=False)
    return target


def install_program() -> None:
    """Make the service use the running version from its next start."""
    target = prepare_program()
    update_python(target)
    make_folder(SCRIPTS)
    SCRIPTS.chmod(0o755)
    for name in (*BUILD_SCRIPTS, "launcher.sh"):
        replace_file(SCRIPTS / name, script_path(name).read_bytes(), mode=0o755)
    replace_link(CURRENT, Path(target.name))
    replace_link(COMMAND, SCRIPTS / "launcher.sh")
    with suppress(OSError):  # It exists, or /usr is read-only.
        SUDO_COMMAND.symlink_to(COMMAND)


def folder_for(wheel: Path) -> Path:
    """Return the folder in which a wheel is installed. Each build has its own folder, including builds between
    releases."""
    return PROGRAMS / f"{version('raftyard')}-{sha256(wheel.read_bytes()).hexdigest()[:8]}"


def replace_link(link: Path, target: Path) -> None:
    """Create or replace a symbolic link atomically."""
    if link.exists() and not link.is_symlink():
        raise Failed(f"{link} is another program; move it away, and run this command again")
    fresh = link.with_name(f".{link.name}.new")
    fresh.unlink(missing_ok=True)
    fresh.symlink_to(target)
    fresh.replace(link)
    sync_folder(link.parent)


def remove_unused_programs() -> None:
    """Remove versions that are neither current nor used by a process, and any Python that only they have needed."""
    commands = [_read(file) for file in Path("/proc").glob("[0-9]*/cmdline")]
    folders = [folder for folder in PROGRAMS.iterdir() if not folder.is_symlink()]
    used = {CURRENT.resolve()}
    for folder in folders:
        if any(f"{folder}{os.sep}" in command for command in commands):
            used.add(folder.resolve())
    needed = {SCRIPTS.resolve(), *used, *map(find_python_folder, used)}
    for folder in folders:
        if folder.resolve() not in needed:
            shutil.rmtree(folder)


def _read(file: Path) -> str:
    try:
        return file.read_text(errors="replace")
    except OSError:  # The process has ended.
        return ""
