"""Finds the labels by which Docker Compose takes the containers of a stack for its own, and for up to date."""

from __future__ import annotations

import subprocess
from contextlib import suppress

from raftyard.actors.projects.docker_compose import SYSTEM_COMMANDS
from raftyard.actors.projects.limits import check_limits
from raftyard.actors.projects.loader import TIMEOUT_S, reference_loader
from raftyard.actors.projects.sources import Sources, compose_files, project_folder, readable


def find_compose_labels(sources: Sources, stack: str) -> dict[str, dict[str, str]]:
    """Return the labels by service, without their prefix. Empty if there is no Docker Compose. Raises WrongFile."""
    if "-" in sources.files:
        return {}
    check_limits(sources, stack)
    files = ",".join([str(file.absolute()) for file in compose_files(sources)])
    project = {"project.config_files": files, "project.working_dir": str(project_folder(sources).absolute())}
    return {service: project | {"config-hash": hash} for service, hash in _read_hashes(sources, stack).items()}


def _read_hashes(sources: Sources, stack: str) -> dict[str, str]:
    """Hashes differ between versions of Compose, so this prefers the one that the user would type, however old."""
    with readable(sources) as copied:
        for command in filter(None, dict.fromkeys((*SYSTEM_COMMANDS, reference_loader()))):
            words = [*command, *copied.options(stack), "config", "--hash", "*"]
            with suppress(OSError, ValueError, subprocess.SubprocessError):
                ran = subprocess.run(
                    words, env=sources.environment(), capture_output=True, text=True, timeout=TIMEOUT_S, check=True
                )
                return dict(line.split() for line in ran.stdout.splitlines())
    return {}
