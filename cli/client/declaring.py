"""Declares commands that are clients of a server: their common options, and how they print what they return.

    @service.command("list")
    @shown_as(SERVICES)
    def _list(client: Client) -> Answer:
        \"""List services.\"""
        return client.all("services")

`shown_as` is for commands that show something, `add_actions` and `for_each` for commands that do something to each of
several things, and `with_client` for all others.
"""

import copy
import functools
import sys
from collections.abc import Callable, Iterable
from typing import Any

import click

from raftyard.actors.errors import RaftyardError, UnknownService, UnknownStack
from raftyard.api.calling.http_client import Answer
from raftyard.api.client import Client
from raftyard.api.errors import MAX_ELECTION_S

from ..errors import Failed, failed_by
from ..output.printing import Layout, as_json_text, lay_out
from ..output.tables import TABLES
from ..wrapping import echo_wrapped
from .connection import connect
from .node_names import with_node_names
from .short_names import ServiceArgument, VolumeArgument, expand_short_names
from .suggestions import (
    find_project,
    list_declared_services,
    list_short_names,
    list_stack_services,
    suggest_name,
)
lazy from ..output.screen import keep_showing

_ALIASES = {"inspect": ("show",), "list": ("ls",), "remove": ("rm",)}
COMPLETION_TIMEOUT_S = 2.0


def pairs(given: Iterable[str]) -> dict[str, str]:
    """Parse options of the form NAME=VALUE."""
    values = {}
    for text in given:
        name, sign, value = text.partition("=")
        if not (name and sign):
            raise click.UsageError(f"{text}: expected NAME=VALUE, for example zone=a")
        values[name] = value
    return values


class Commands(click.Group):
    """A group whose commands also have the names that Docker uses, which --help does not list."""

    def add_command(self, cmd: click.Command, name: str | None = None) -> None:
        """Add a command with its aliases."""
        cmd.short_help = cmd.get_short_help_str(sys.maxsize)  # The list wraps a long sentence, instead of cutting it.
        super().add_command(cmd, name)
        for alias in _ALIASES.get(name or cmd.name or "", ()):
            self.add_alias(cmd, alias)

    def add_alias(self, command: click.Command, name: str | None = None) -> None:
        """Add a command that is listed elsewhere, or under another name."""
        super().add_command(make_alias(command), name)


def make_alias(command: click.Command) -> click.Command:
    """Return a hidden copy of a command, which the help does not list."""
    alias = copy.copy(command)
    alias.hidden = True
    return alias


def with_client[Command: Callable[..., Any]](command: Command) -> Command:
    """Adds the options for server and cluster. The command receives a Client as its first argument."""

    @click.option(
        "--url",
        "--api",
        "url",
        metavar="URL",
        help="Server URL, or ssh://USER@HOST [default: RAFTYARD_API, or DEFAULT_HOST and PORT].",
    )
    @click.option("--cluster", metavar="ID", help="Use this cluster instead of the default cluster.")
    @functools.wraps(command)
    def wrapped(*arguments: Any, url: str | None, cluster: str | None, **options: Any) -> Any:
        try:
            client = connect(url, cluster)
            if options.get("is_waiting"):
                client.sit_out_elections(min(options["timeout_s"], MAX_ELECTION_S))
            expand_short_names(client, options)
            return command(client, *arguments, **options)
        except (UnknownService, UnknownStack) as error:
            raise failed_by(suggest_name(client, error)) from None

    return wrapped  # type: ignore[return-value]


def as_json[Command: Callable[..., Any]](command: Command) -> Command:
    """Adds the options for JSON output. The command receives `is_json`."""

    @_output("json")
    @functools.wraps(command)
    def wrapped(*arguments: Any, output: str | None, **options: Any) -> Any:
        return command(*arguments, is_json=output == "json", **options)

    return wrapped  # type: ignore[return-value]


_FORMATS = "json: the complete response; wide: more columns; name: only names."


def _output[Command: Callable[..., Any]](*formats: str) -> Callable[[Command], Command]:
    """Adds `-o FORMAT`, and `--json` for the first format. The command receives `output`."""

    def add(command: Command) -> Command:
        @click.option("-o", "--output", type=click.Choice(formats), help=_FORMATS if formats[1:] else "Output format.")
        @click.option("--json", "is_json", is_flag=True, help="Same as -o json.")
        @functools.wraps(command)
        def wrapped(*arguments: Any, output: str | None, is_json: bool, is_quiet: bool = False, **options: Any) -> Any:
            short = {"--json": "json"} if is_json else {}
            short |= {"-q": "name"} if is_quiet else {}
            for option, stated in short.items():
                if output not in (None, stated):
                    raise click.UsageError(f"{option} and -o {output} cannot be combined; use only one of them")
                output = stated
            return command(*arguments, output=output, **options)

        if "name" in formats:
            wrapped = click.option("-q", "--quiet", "is_quiet", is_flag=True, help="Same as -o name.")(wrapped)
        return wrapped  # type: ignore[return-value]

    return add


def shown_as(layout: Layout, *, has_addresses: bool = False) -> Callable[[Callable[..., Any]], Callable[..., None]]:
    """Print what the command returns: `results` as a table, anything else as the lines and rows that `layout` returns
    for it. With `has_addresses`, nodes are shown by name, which the response does not contain.

    Adds `--output`, `--watch` and the options of `with_client`.
    """

    def add(command: Callable[..., Any]) -> Callable[..., None]:
        @_output("json", "wide", "name")
        @click.option("-w", "--watch", is_flag=True, help="Keep the output up to date until q or Ctrl-C is pressed.")
        @with_client
        @functools.wraps(command)
        def wrapped(client: Client, *arguments: Any, output: str | None, watch: bool, **options: Any) -> None:
            def render(_height: int = 0) -> list[str]:
                answer = command(client, *arguments, **options)
                if output == "json":
                    return as_json_text(answer).splitlines()
                return lay_out(layout, with_node_names(client, answer) if has_addresses else answer, output)

            if watch:
                keep_showing(render)
            for line in render():
                click.echo(line)

        return wrapped

    return add


def for_each(kind: str) -> Callable[[Callable[..., str]], Callable[..., None]]:
    """Accept one or more names, call the command for each, and print the sentence that it returns."""

    def add(command: Callable[..., str]) -> Callable[..., None]:
        @name_of(kind, "names", nargs=-1, required=True)
        @with_client
        @functools.wraps(command)
        def wrapped(client: Client, names: tuple[str, ...], **options: Any) -> None:
            for name in names:
                echo_wrapped(command(client, name, **options))

        return wrapped

    return add


def add_actions(group: click.Group, kind: str, *actions: tuple[str, Callable[[Client, str], Any], str, str]) -> None:
    """Add commands whose only arguments are names. Each action is a tuple of the command's name, a function to call for
    each argument, the message to print for each argument, and the help text."""
    for command, act, said, summary in actions:

        def each(client: Client, name: str, act: Any = act, said: str = said) -> str:
            act(client, name)
            return said.format(name)

        group.command(command, help=summary)(for_each(kind)(each))


def accept_loss[Command: Callable[..., Any]](command: Command) -> Command:
    """Add `--accept-loss`, which is required for anything that loses the newest data of a volume."""
    text = "Proceed even if this loses the latest data of a volume, or stops a database."
    return click.option("--accept-loss", is_flag=True, help=text)(command)


def name_of[Command: Callable[..., Any]](
    kind: str, argument: str = "name", **settings: Any
) -> Callable[[Command], Command]:
    """Declare an argument for which the shell completes the names of all `services`, `nodes` or `stacks`."""
    is_list = settings.get("nargs") == -1
    word = kind.removesuffix("s").upper()
    metavar = (word if settings.get("required", not is_list) else f"[{word}]") + ("..." if is_list else "")
    settings.setdefault("cls", {"services": ServiceArgument, "volumes": VolumeArgument}.get(kind, click.Argument))
    return click.argument(argument, shell_complete=names_of(kind), metavar=metavar, **settings)


def names_of(kind: str) -> Callable[[click.Context, click.Parameter, str], list[str]]:
    """Completes names for the shell. In a project, its short names come first."""

    def complete(context: click.Context, parameter: click.Parameter, start: str) -> list[str]:
        try:
            client = connect(context.params.get("url"), context.params.get("cluster"), COMPLETION_TIMEOUT_S)
            project = find_project(context) if kind in ("services", "volumes") else ""
            own = list_stack_services(client, project) if kind == "services" else []
            if short := _starting_with(start, list_short_names(own, project)):
                return short
            names = TABLES[kind].names(_fetch_list(client, kind)["results"])
        except Failed, RaftyardError:
            return []
        return _starting_with(start, list_short_names(names, project)) or _starting_with(start, names)

    return complete


def _fetch_list(client: Client, kind: str) -> Answer:
    """Fetch all objects of a kind. Some belong to the server instead of a cluster, and not all lists have pages."""
    if kind in ("certificates", "clusters", "receivers", "tokens"):
        return client.ask_server("GET", kind)
    return client.ask("GET", kind) if kind == "hosts" else client.all(kind)


def complete_declared_services(context: click.Context, _: click.Parameter, start: str) -> list[str]:
    """Complete the services in the project's files, for `up`."""
    return _starting_with(start, list_declared_services(context))


def _starting_with(start: str, names: Iterable[str]) -> list[str]:
    return [name for name in names if name.startswith(start)]
