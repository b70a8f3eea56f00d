"""Reads the project that options before a command select, as in `raftyard -p shop exec web sh`."""

import click

from raftyard.actors.projects.project_names import find_project_name
from raftyard.actors.projects.sources import Sources

from ..habits.leading_options import STATED_PROJECT


def stated_project() -> str:
    """Return the name of the project that the options before the command select, or an empty string if there are no
    such options. Raises WrongFile."""
    if not _list_options():
        return ""
    return _read_last("--project-name") or find_project_name(stated_sources())


def stated_sources() -> Sources:
    """Return the files that the options before the command select, by default the files in this directory."""
    return Sources(
        files=_read_all("--file"),
        env_files=_read_all("--env-file"),
        profiles=_read_all("--profile"),
        project_directory=_read_last("--project-directory"),
    )


def _list_options() -> list[tuple[str, str]]:
    context = click.get_current_context(silent=True)  # A Yard has none.
    return list(context.meta.get(STATED_PROJECT, ())) if context else []


def _read_all(name: str) -> tuple[str, ...]:
    return tuple([value for option, value in _list_options() if option == name])


def _read_last(name: str) -> str:
    return ("", *_read_all(name))[-1]
