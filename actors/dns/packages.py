"""Installs the octoDNS packages of a provider in the data directory, unless the server's own Python has them.

An installed server cannot write to its program, and each upgrade replaces that. These folders outlast upgrades.
"""

import os
import shutil
import subprocess
import sys
from hashlib import sha256
from importlib.util import find_spec
from pathlib import Path
from tempfile import mkdtemp
from threading import Lock

from ..causes.stored import without_advice_mark
from ..portable.files import sync_folder
from .providers import OCTODNS, PROVIDERS

INSTALL_S = 180.0
_PIP_OPTIONS = ("--quiet", "--disable-pip-version-check", "--no-input", "--no-cache-dir", "--only-binary=:all:")


class NotInstalled(Exception):
    """A provider's packages could not be installed. The message has the reason, a semicolon, and advice."""


class ProviderPackages:
    """The installed packages of providers. Any thread may use this."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._locks = {provider: Lock() for provider in PROVIDERS}

    def provide(self, provider: str) -> list[str]:
        """Return the paths from which a program can import a provider. Raises NotInstalled."""
        module = PROVIDERS[provider].class_path.partition(".")[0]
        if find_spec(module) is not None:
            return []
        requirements = OCTODNS, PROVIDERS[provider].requirement
        digest = sha256(" ".join(requirements).encode()).hexdigest()[:8]
        target = self._folder / provider / f"{sys.implementation.cache_tag}-{digest}"
        with self._locks[provider]:
            if not target.exists() and (problem := _install(requirements, target)):
                advice = "let the host reach PyPI, or name a mirror in /etc/pip.conf"
                raise NotInstalled(f"pip cannot install {module} ({without_advice_mark(problem)}); {advice}")
        return [str(target)]


def _install(requirements: tuple[str, ...], target: Path) -> str:
    """Install the requirements in `target`, replacing earlier installations. Return why that failed, or an empty
    string. The target folder only appears once it is complete."""
    shutil.rmtree(target.parent, ignore_errors=True)
    try:
        target.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        fresh = Path(mkdtemp(dir=target.parent))
        command = [sys.executable, "-P", "-m", "pip", "install", *_PIP_OPTIONS, "--retries=2", f"--target={fresh}"]
        ended = subprocess.run([*command, *requirements], capture_output=True, timeout=INSTALL_S, check=False)
        if ended.returncode:
            last_line = ended.stderr.decode(errors="replace").strip().rpartition("\n")[2]
            return last_line.removeprefix("ERROR: ")[:200] or f"exit code {ended.returncode}"
        _sync_tree(fresh)
        fresh.rename(target)
    except subprocess.TimeoutExpired:
        return f"it takes more than {INSTALL_S:g} s"
    except OSError as error:
        return error.strerror or str(error)
    return ""


def _sync_tree(root: Path) -> None:
    for folder, _, names in os.walk(root):
        for name in names:
            with Path(folder, name).open("rb") as file:
                os.fsync(file.fileno())
        sync_folder(Path(folder))
