"""`raftyard --help`, `help` and `version`. The lists of commands are written without importing any command."""

import click

lazy from raftyard.build import build_version

from .command_table import EVERYDAY, OTHERS, Sections

_WITHOUT_COMMAND = (
    "Without a command, raftyard starts a server like `raftyard serve`. On a terminal, in a Compose project or on a "
    "host where Raftyard is installed, it prints help instead."
)


def write_overview(formatter: click.HelpFormatter) -> None:
    """Write the everyday commands on one screen."""
    _write_commands(formatter, EVERYDAY)
    formatter.write_paragraph()
    formatter.write_text("Run `raftyard help COMMAND` for details, or `raftyard help --all` for more.")


def _write_commands(formatter: click.HelpFormatter, sections: Sections) -> None:
    formatter.write_usage("raftyard", "COMMAND [OPTIONS]")
    formatter.write_text("Raftyard is a container orchestrator that runs Compose files on your hosts.")
    width = max(len(name) for section in sections.values() for name in section)
    for heading, section in sections.items():
        with formatter.section(heading):
            formatter.write_dl([(name.ljust(width), summary) for name, (_, summary) in section.items()])


def _describe_everything(root: click.Context) -> str:
    formatter = root.make_formatter()
    _write_commands(formatter, EVERYDAY | OTHERS)
    formatter.write_paragraph()
    formatter.write_text(_WITHOUT_COMMAND)
    click.Command.format_options(root.command, root, formatter)  # A group would add its commands.
    return formatter.getvalue().rstrip("\n")


def _complete_command(context: click.Context, _: click.Parameter, start: str) -> list[str]:
    parent = _find_command(context.find_root(), context.params.get("words") or ())
    found = parent.command.shell_complete(parent, start)
    return [item.value for item in found if not item.value.startswith("-")]


@click.command("help")
@click.argument("words", nargs=-1, metavar="[COMMAND]...", shell_complete=_complete_command)
@click.option("-a", "--all", "is_all", is_flag=True, help="List all commands, and the options of raftyard itself.")
@click.pass_context
def help(context: click.Context, /, words: tuple[str, ...], is_all: bool) -> None:
    """Describe a command, or list all commands.

    For example: raftyard help volume restore
    """
    root = context.find_root()
    click.echo(_describe_everything(root) if is_all and not words else _find_command(root, words).get_help())


def _find_command(context: click.Context, words: tuple[str, ...]) -> click.Context:
    """Follow the names of commands. Words after the last of them are its arguments, and are ignored."""
    for word in words:
        if isinstance(context.command, click.Group):
            name, command, _ = context.command.resolve_command(context, [word])
            if command is not None:
                context = click.Context(command, context, name, **command.context_settings)
    return context


@click.command("version")
def version() -> None:
    """Print the version of Raftyard."""
    click.echo(f"raftyard, version {build_version()}")
