"""Finds the labels that make Docker Compose regard a stack's containers as its own, and as up to date."""

import re
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial

from raftyard.actors.projects.compose_versions import SYSTEM_COMMANDS, ask_compose_version
from raftyard.actors.projects.docker_compose import find_newer_compose
from raftyard.actors.projects.limits import check_limits
from raftyard.actors.projects.loader import TIMEOUT_S, reference_loader
from raftyard.actors.projects.sources import Sources, compose_files, project_folder, project_name, readable


def find_compose_labels(sources: Sources, stack: str) -> dict[str, dict[str, str]]:
    """Return the labels by service, without their prefix. Empty if there is no Docker Compose. Raises WrongFile."""
    if "-" in sources.files:
        return {}
    check_limits(sources, stack)
    files = ",".join([str(file.absolute()) for file in compose_files(sources)])
    project = {"project.config_files": files, "project.working_dir": str(project_folder(sources).absolute())}
    return {service: project | labels for service, labels in _ask_compose(sources, stack).items()}


def _ask_compose(sources: Sources, stack: str) -> dict[str, dict[str, str]]:
    """Return the hash of each service, and the version of Compose. Versions differ in what they compare, so this
    prefers the Compose that the user would type, however old."""
    with readable(sources) as copied:
        for command in _list_commands():
            version = ask_compose_version(command)
            if not version:
                continue
            with suppress(OSError, ValueError, subprocess.SubprocessError):
                run = partial(_run, command, sources.environment())
                options = copied.options(stack)
                resolved = ""
                if _omits_env_files(version):
                    resolved = run([*options, "config"])
                    options = ["-p", project_name(stack), "-f", "-", "--profile", "*"]
                hashes = dict(line.split() for line in run([*options, "config", "--hash", "*"], resolved).splitlines())
                return {service: {"config-hash": hash, "version": version} for service, hash in hashes.items()}
    return {}


def _list_commands() -> Iterator[tuple[str, ...]]:
    """Yield the commands for Compose, beginning with the machine's own. Later ones are only looked for if needed."""
    yield from SYSTEM_COMMANDS
    usual = reference_loader()
    if usual is None:
        return
    if usual not in SYSTEM_COMMANDS:
        yield usual
    elif newer := find_newer_compose(usual):
        yield newer.command


def _omits_env_files(version: str) -> bool:
    """Check whether `config --hash` ignores `env_file`, although the hash that `up` compares includes it."""
    return (2, 22) <= tuple(map(int, re.findall(r"\d+", version)[:2])) < (5, 5)


def _run(command: Sequence[str], environment: Mapping[str, str], words: Sequence[str], text: str = "") -> str:
    ran = subprocess.run(
        [*command, *words], input=text, env=environment, capture_output=True, text=True, timeout=TIMEOUT_S, check=True
    )
    return ran.stdout
