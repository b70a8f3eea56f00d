"""Finds out the versions of the Docker Compose commands on this machine. Each command is run only once for this."""

import functools
import subprocess
from threading import Lock, Thread

SYSTEM_COMMANDS = (("docker", "compose"), ("docker-compose",))
TIMEOUT_S = 60.0
_asking = Lock()


def ask_compose_version(command: tuple[str, ...]) -> str:
    """Return the version as Compose writes it into labels. Empty if the command is missing or fails."""
    with _asking:  # A second thread waits for the answer, instead of starting the program again.
        return _run_version(command)


@functools.cache
def _run_version(command: tuple[str, ...]) -> str:
    try:
        ran = subprocess.run([*command, "version", "--short"], capture_output=True, timeout=TIMEOUT_S, check=True)
    except OSError, subprocess.SubprocessError:
        return ""
    return ran.stdout.decode(errors="replace").strip().removeprefix("v")


def ask_in_background() -> None:
    """Start looking for Compose in a background thread, because that takes about as long as importing the code that
    needs it."""
    Thread(target=lambda: any(map(ask_compose_version, SYSTEM_COMMANDS)), daemon=True).start()
