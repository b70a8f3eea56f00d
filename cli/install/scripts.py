"""The shell scripts for the steps that have to work without Python."""

from pathlib import Path

BUILD_SCRIPTS = ("apt_update.sh", "provide_python.sh", "download_python.sh", "make_program.sh")
"""Together, they turn a wheel into the program of the service."""
APT_WAIT_S = 600
"""How long to wait for apt's lock. A new machine often installs its security updates just when Raftyard needs apt."""


def script_path(name: str) -> Path:
    return Path(__file__).with_name(name)
