"""The options that select the files of a Compose project."""

import functools
from collections.abc import Callable
from pathlib import Path
from typing import Any

import click

from raftyard.actors.projects.sources import Sources

from ..client.declaring import names_of
from ..option_groups import group_options
from .selection import Selection, require_project_name

IMPORT_IMAGE = "busybox:1"
"""The default of `--import-image`."""
_FILE_ALIASES = ("-f", "-c", "--compose-file")
_SOURCE_OPTIONS = ("files", "env_files", "profiles", "project_directory")


def with_sources[Command: Callable[..., Any]](command: Command) -> Command:
    """Add the arguments `[FILE] NAME` and the options of Compose for reading files. The command receives `sources`
    and `name`."""

    @click.argument("file", required=False, metavar="[FILE]")
    @click.argument("name", required=False, metavar="NAME")
    @_file_options(*_FILE_ALIASES)
    @functools.wraps(command)
    def wrapped(*arguments: Any, file: str | None, name: str | None, **options: Any) -> Any:
        if file is None:
            raise click.UsageError("expected [FILE] NAME: an optional Compose file and the name of the stack")
        if name is not None:
            if options.get("pull") and {file, name} & {"always", "missing"} and not Path(file).is_file():
                raise click.UsageError("here, --pull takes no value; write only --pull to check for newer images")
            options["files"] = (file, *options["files"])
        elif Path(file).is_file():
            raise click.UsageError(f"the name of the stack is missing; write for example: {file} shop")
        else:
            name = file
        sources = _pop_sources(options)
        return command(*arguments, sources=sources, name=name, **options)

    return wrapped  # type: ignore[return-value]


def with_project[Command: Callable[..., Any]](command: Command) -> Command:
    """Add the options with which Compose selects a project. The command receives `sources` and `name`."""

    @_name_option("-p")
    @_file_options(*_FILE_ALIASES)
    @functools.wraps(command)
    def wrapped(*arguments: Any, project: str | None, **options: Any) -> Any:
        sources = _pop_sources(options)
        return command(*arguments, sources=sources, name=project or require_project_name(sources), **options)

    return wrapped  # type: ignore[return-value]


def with_selection[Command: Callable[..., Any]](
    *, has_short_options: bool = True, argument: str = "names"
) -> Callable[[Command], Command]:
    """Add the argument `[NAME]...` and the options that select a project. The command receives `selection`. `argument`
    is Click's internal name for the argument, which must not change in commands that have been released."""

    def add(command: Command) -> Command:
        @click.argument(argument, nargs=-1, metavar="[NAME]...", shell_complete=names_of("services"))
        @_name_option(*["-p"] * has_short_options)
        @_file_options(*["-f"] * has_short_options)
        @functools.wraps(command)
        def wrapped(*arguments: Any, project: str | None, **options: Any) -> Any:
            names = options.pop(argument)
            given = {key: options.pop(key) for key in _SOURCE_OPTIONS}
            # As in Compose, a project that is only given by its name needs no files.
            has_files = bool(given["files"]) or not project
            sources = _pop_sources(given) if has_files else Sources(**given)
            project = project or (require_project_name(sources) if any(sources) else "")
            return command(*arguments, selection=Selection(names, project, sources), **options)

        return wrapped  # type: ignore[return-value]

    return add


def _name_option[Command: Callable[..., Any]](*aliases: str) -> Callable[[Command], Command]:
    text = "Name of the stack [default: as in Docker Compose]."
    return click.option(*aliases, "--project-name", "project", metavar="NAME", help=text)


def _file_options[Command: Callable[..., Any]](*aliases: str) -> Callable[[Command], Command]:
    """Add the options of Compose for reading files, with these other names for `--file`."""
    return group_options(
        click.option(
            "--file",
            *aliases,
            "files",
            multiple=True,
            metavar="FILE",
            help="Compose file; repeat to merge several [default: compose.yaml with its override].",
        ),
        click.option("--profile", "profiles", multiple=True, help="Include the services of this profile."),
        click.option(
            "--env-file",
            "env_files",
            multiple=True,
            metavar="FILE",
            help="Read variables from FILE instead of .env; later files win.",
        ),
        click.option(
            "--project-directory",
            default="",
            metavar="DIR",
            help="Resolve relative paths and find .env in DIR instead of beside the first file.",
        ),
    )


def _pop_sources(options: dict[str, Any]) -> Sources:
    """Remove the file options from a command's options, and check that the files exist."""
    sources = Sources(**{key: options.pop(key) for key in _SOURCE_OPTIONS})
    for file in (*sources.files, *sources.env_files):
        if file != "-" and not Path(file).is_file():
            raise click.UsageError(f"the file {file} does not exist")
    if sources.project_directory and not Path(sources.project_directory).is_dir():
        raise click.UsageError(f"the directory {sources.project_directory} does not exist")
    return sources
