"""Runs the network tools of the machine."""

from __future__ import annotations

import os
import subprocess


def run(*words: str, text: str = "") -> str:
    """Run a command, and return its output. Raises OSError."""
    ran = subprocess.run(words, input=text, capture_output=True, text=True, check=False)
    if ran.returncode:
        raise OSError(f"{' '.join(words)}: {ran.stderr.strip()}")
    return ran.stdout


def is_installed(program: str) -> bool:
    return any(os.access(os.path.join(folder, program), os.X_OK) for folder in os.get_exec_path())


def ip(*commands: str) -> None:
    """Run several commands of `ip` in one batch."""
    if commands:
        run("ip", "-batch", "-", text="\n".join(commands))
