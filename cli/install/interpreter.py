"""The Python that runs the service. On a machine without a suitable one, it is downloaded to /opt/raftyard.

Shell scripts do the work, because a new host and a damaged installation need it before they can run any of our code.
"""

import subprocess
import sys
from pathlib import Path

import click

from raftyard.actors.installed_paths import PROGRAMS

from ..errors import Failed
from ..system_command import run
from .scripts import APT_WAIT_S, script_path


def provide_python() -> Path:
    """Return a Python for the service, preferably the one that runs this command. Raises Failed."""
    own = Path(sys.base_prefix, "bin", f"python{sys.version_info.major}.{sys.version_info.minor}")
    command = ["sh", str(script_path("provide_python.sh")), str(APT_WAIT_S), str(own)]
    # The script reports its progress and its errors itself.
    ended = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, check=False)
    if ended.returncode:
        raise Failed("nothing was changed; solve the problem above, and run this command again")
    return Path(ended.stdout.strip())


def find_python_folder(program: Path) -> Path:
    """Return the folder of the Python that the virtual environment `program` runs on."""
    return (program / "bin/python").resolve().parents[1]


def update_python(program: Path) -> None:
    """Install the newest patch release of this program's Python, if we have downloaded that Python. A failure is only
    reported, because it must not prevent a repair or a change of settings."""
    folder = find_python_folder(program)
    if folder.parent != PROGRAMS.resolve():
        return
    try:
        click.echo(run("sh", script_path("download_python.sh"), folder, program / "bin/python", input=""), nl=False)
    except Failed as error:
        click.echo(f"raftyard: {error.message}", err=True)
        click.echo("raftyard: Python may lack security updates; to try again, run: sudo raftyard install", err=True)
