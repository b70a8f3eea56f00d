"""Finds the advice for an unknown command, an unknown option, or an argument that a command does not take."""

from collections.abc import Mapping

import click

from raftyard.actors.parsing.printable import printable

from ..errors import Invalid
from . import advice
from .leading_options import READ_NO_FILES

_TOO_MANY_ARGUMENTS = "Got unexpected extra argument"
"""The start of Click's message for this error, which has no class of its own."""


def with_advice(error: click.UsageError, root: click.Context) -> click.ClickException:
    """Return an error that says what to type instead, or the same one if there is no advice."""
    path = _name_command(error.ctx) if error.ctx else root.invoked_subcommand or ""  # BadOptionUsage has no context.
    command = (error.ctx or root).command
    what, todo = error.format_message(), ""
    match error:
        case click.NoSuchCommand(command_name=word):
            what = f"there is no command `{f'{path} {word}'.strip()}`"
            todo = _look_up(advice.COMMANDS.get(path, {}), word) or _advise_on_verb(path, command, word)
        case click.NoSuchOption(option_name=option):
            what = f"`{path}` has no option {option}"
            todo = _look_up(advice.OPTIONS.get(path, {}), option) or _advise_on_shared_option(path, command, option)
        case click.BadOptionUsage(option_name=option):
            todo = _look_up(advice.VALUES.get(path, {}), option)
        case click.BadParameter(param=click.Parameter(opts=names)) if not isinstance(error, click.MissingParameter):
            todo = _look_up(advice.VALUES.get(path, {}), names[-1])
        case _ if error.message.startswith(_TOO_MANY_ARGUMENTS):
            todo = advice.ARGUMENTS.get(path, "")
    return Invalid(f"{printable(what)}\n  {todo}") if todo else error


def _name_command(context: click.Context) -> str:
    """Name a command without `raftyard`. An alias has the name of its original."""
    return f"{_name_command(context.parent)} {context.command.name}".strip() if context.parent else ""


def _look_up(table: Mapping[str, str], word: str) -> str:
    return next((text for words, text in table.items() if word in words.split()), "")


def _advise_on_verb(path: str, group: click.Command, word: str) -> str:
    """Suggest a group's own verb for a synonym: tokens are created, for example, but certificates are added."""
    synonyms = next((verbs for verbs in advice.SYNONYMS if word in verbs), ())
    known = [verb for verb in synonyms if path and isinstance(group, click.Group) and verb in group.commands]
    return f"use `raftyard {path} {known[0]}`" if known else ""


def _advise_on_shared_option(path: str, command: click.Command, option: str) -> str:
    own = {name for parameter in command.params for name in parameter.opts}
    if option in ("--format", "--no-trunc"):
        return "use --json for the complete data" if "--json" in own else ""
    if option == "--dry-run" and not isinstance(command, click.Group):
        return f"it has no preview, so nothing was done; `raftyard help {path}` says what it does"
    if option in ("-p", "--project-name") and path.partition(" ")[0] in READ_NO_FILES:
        return f"name the project before the command: raftyard -p PROJECT {path} ..."
    if option == "--project-name":
        return "it does not select a project; use full names, such as shop_web for the service web of shop"
    return ""
