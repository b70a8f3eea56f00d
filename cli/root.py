"""The command `raftyard` itself: its options, and how it finds the commands of `command_table.py`."""

import atexit
import gc
from pathlib import Path
from typing import Any

import click

from raftyard.escaping import escaped_output
lazy from raftyard.actors.errors import RaftyardError
lazy from raftyard.actors.portable.terminals import print_in_utf_8
lazy from raftyard.actors.projects.file import WrongFile

from . import help_pages, server_options
from .command_table import MODULES
from .habits.leading_options import pass_options_on
from .lazy_commands import LazyCommands
lazy from .errors import Invalid, failed_by
lazy from .habits.usage_errors import with_advice

_SERVERS = ("serve", "init", "join")
_KEEPERS = (*_SERVERS, "backup", "restore", "recover")
"""Commands that accept --data and --ephemeral, before or after their name."""


class _MainGroup(click.Group):
    """The group of all commands. `--help` needs nothing but this, so everything else is imported when it is used."""

    def main(self, *arguments: Any, **options: Any) -> Any:
        """Run the command line, whose output and errors only contain text."""
        with escaped_output():
            return super().main(*arguments, **options)

    def format_help(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Show only the everyday commands."""
        help_pages.write_overview(formatter)

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Pass the options of Compose that precede a command on to it."""
        return super().parse_args(ctx, pass_options_on(self, ctx, args))

    def invoke(self, ctx: click.Context) -> Any:
        """Run the selected command. Errors of the server and of the user's files are reported like the command's own.
        If it is used like a command of another tool, say what to type instead."""
        print_in_utf_8()
        try:
            return super().invoke(ctx)
        except click.UsageError as error:
            raise with_advice(error, ctx) from None
        except RaftyardError as error:
            raise failed_by(error) from None
        except WrongFile as error:
            raise Invalid(str(error)) from None


def _print_version(context: click.Context, _: click.Parameter, is_given: bool) -> None:
    if is_given and not context.resilient_parsing:
        context.invoke(help_pages.version)
        context.exit()


@click.group(
    cls=_MainGroup,
    commands=LazyCommands(MODULES),
    invoke_without_command=True,
    context_settings={"help_option_names": ["-h", "--help"]},
)
@server_options.with_data
@server_options.with_settings
@server_options.with_clock
@server_options.with_processes
@click.option(
    "--version",
    is_flag=True,
    is_eager=True,
    expose_value=False,
    callback=_print_version,
    help="Show the version and exit.",
)
@click.pass_context
def main(context: click.Context, /, data: Path | None, ephemeral: bool, processes: bool, **given: str | None) -> None:
    """Run a command, or without one, start the server."""
    atexit.register(gc.freeze)  # Collecting garbage at exit would take a tenth of a short command's time.
    command = context.invoked_subcommand
    if command is None:
        context.invoke(main.commands["serve"], data=data, ephemeral=ephemeral, processes=processes, **given)
    elif command not in _KEEPERS and (data is not None or ephemeral):
        raise _misplaced("ephemeral" if data is None else "data", command)
    elif command != "serve" and processes:
        raise _misplaced("processes", command)
    elif command not in _SERVERS and (named := [name for name, value in given.items() if value is not None]):
        raise _misplaced(named[0], command)


def _misplaced(option: str, command: str) -> click.ClickException:
    return Invalid(f"--{option} does not apply to `{command}`; omit it")
