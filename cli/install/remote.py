"""`raftyard install USER@HOST`: sends this version to another machine over SSH, and installs it there."""

import os
import shlex
import subprocess
import tarfile
from collections.abc import Iterable, Mapping
from io import BytesIO
from pathlib import Path
from tempfile import TemporaryDirectory

import click

from raftyard.actors.parsing.printable import printable
from raftyard.actors.portable.ssh import SSH_FAILED, ssh_command

from ..errors import Failed
from .program import folder_for
from .scripts import BUILD_SCRIPTS, script_path
from .ssh_agent import agent_variable
from .wheel import pack_wheel

MISSING = "missing packages: "
"""The prefix of the line with which the other machine answers `--list-missing`."""
_SCRIPTS = (*BUILD_SCRIPTS, "install_here.sh")
_RECEIVE = """
set -e
files=$(mktemp -d)
trap 'rm -rf "$files"' EXIT
tar -xf - -C "$files"
as_root=
[ "$(id -u)" = 0 ] || as_root="sudo -n"
$as_root sh "$files/install_here.sh" "$files" "$@" </dev/null
"""


def install_there(destination: str, options: Iterable[str], files: Mapping[str, bytes]) -> None:
    """Run `raftyard install` with these options on another machine. Raises Failed.

    The invitation to a cluster contains its token, so it is sent among the `files` and not as an option.
    """
    _run_there(destination, options, files)


def prepare_there(destination: str) -> None:
    """Install the program on another machine, without using it yet. Raises Failed."""
    _run_there(destination, ["prepare"], {})


def missing_there(destination: str, options: Iterable[str], files: Mapping[str, bytes]) -> str:
    """The packages that `--yes` would install there, as text. This also prepares the program. Raises Failed."""
    lines = _run_there(destination, [*options, "--list-missing"], files, stdout=subprocess.PIPE).splitlines()
    return next((printable(line.removeprefix(MISSING)) for line in lines if line.startswith(MISSING)), "")


def _run_there(destination: str, options: Iterable[str], files: Mapping[str, bytes], stdout: int | None = None) -> str:
    with TemporaryDirectory(prefix="raftyard-") as folder:
        wheel = pack_wheel(Path(folder))
        contents = {wheel.name: wheel.read_bytes(), **files}
        contents |= {name: script_path(name).read_bytes() for name in _SCRIPTS}
        script = shlex.join(["sh", "-c", _RECEIVE, "sh", str(folder_for(wheel)), *options])
    return _run_ssh(destination, script, _packed(contents), stdout)


def read_there(destination: str, script: str) -> str:
    """Return what a shell command prints on another machine. Raises Failed."""
    return _run_ssh(destination, script, b"", subprocess.PIPE)


def _run_ssh(destination: str, script: str, sent: bytes, stdout: int | None) -> str:
    ended = subprocess.run(
        [*_as_caller(), *ssh_command(destination, script)],
        input=sent,
        stdout=stdout,
        env=os.environ | agent_variable(os.environ, os.getppid()),
        check=False,
    )
    if ended.returncode == SSH_FAILED:
        raise Failed(f"{destination} cannot be reached with ssh; try: ssh {shlex.quote(destination)} true")
    output = (ended.stdout or b"").decode(errors="replace")
    if ended.returncode:
        for line in output.strip().splitlines():  # A machine that refuses the user says so here.
            click.echo(printable(line), err=True)
        raise Failed(f"the installation on {destination} failed; see its output above")
    return output


def _as_caller() -> list[str]:
    """The prefix that runs a command as the user who called sudo, and thus with that user's SSH keys."""
    caller = os.environ.get("SUDO_USER", "root")
    return ["runuser", "-u", caller, "--"] if os.geteuid() == 0 and caller != "root" else []


def _packed(contents: dict[str, bytes]) -> bytes:
    archive = BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as packed:
        for name, data in contents.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(data), 0o600
            packed.addfile(entry, BytesIO(data))
    return archive.getvalue()
