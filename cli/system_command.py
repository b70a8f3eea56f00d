"""Runs the programs of the system that an installation needs."""

import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from .errors import Failed

SEARCHED = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/snap/bin"
"""Where a service finds programs. The PATH of whoever installs it does not count."""


def run(*words: str | Path, **options: Any) -> str:
    """What a program prints. Raises Failed with its error."""
    ended = _ended(words, options)
    if ended.returncode:
        output = (ended.stderr or ended.stdout).strip()
        raise Failed(f"{' '.join(map(str, words))} failed:\n{output or f'exit code {ended.returncode}'}")
    return ended.stdout


def succeeds(*words: str | Path, **options: Any) -> bool:
    """Whether a program exists and ends without an error."""
    try:
        return _ended(words, options).returncode == 0
    except Failed:
        return False


def _ended(words: Sequence[str | Path], options: dict[str, Any]) -> subprocess.CompletedProcess[str]:
    try:
        return subprocess.run(words, capture_output=True, text=True, errors="replace", check=False, **options)
    except subprocess.TimeoutExpired as error:
        raise Failed(f"{words[0]} did not finish within {error.timeout:g} s") from None
    except OSError as error:
        raise Failed(f"{words[0]} cannot be run: {error.strerror}") from None
