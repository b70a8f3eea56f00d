"""`raftyard exec`: run a command in a replica."""

import os
from collections.abc import Sequence
from typing import Any

import click

from raftyard.api.client import Client

from ..client.channels import Channel
from ..client.declaring import names_of, with_client
from ..client.replica_names import running_replica
from ..client.terminal import attach, is_terminal, size
from ..errors import Invalid
from ..option_groups import group_options


def variables(given: tuple[str, ...]) -> dict[str, str]:
    """Read options of the form NAME=VALUE. A bare NAME gets the value that it has here."""
    found = {}
    for text in given:
        name, sign, value = text.partition("=")
        if not name:
            raise click.UsageError(f"{text}: expected NAME=VALUE, for example DEBUG=1")
        if sign or name in os.environ:
            found[name] = value if sign else os.environ[name]
    return found


with_command_options = group_options(
    click.option("-i", "--interactive", is_flag=True, help="Forward standard input. This is the default."),
    click.option("-t", "--tty", is_flag=True, help="Allocate a terminal [default: if this command has one]."),
    click.option("-T", "--no-tty", "--no-TTY", "no_tty", is_flag=True, help="Do not allocate a terminal."),
    click.option("-n", "--no-input", is_flag=True, help="Do not read standard input, for example in a loop."),
    click.option("-e", "--env", "env", multiple=True, metavar="NAME=VALUE", help="Set an environment variable."),
    click.option("-u", "--user", default="", metavar="USER[:GROUP]", help="Run as this user."),
    click.option("-w", "--workdir", default="", metavar="DIRECTORY", help="Working directory in the replica."),
)
"""Adds the options that `run_command` receives."""


@click.command("exec", context_settings={"allow_interspersed_args": False})
@with_command_options
@click.argument("replica", shell_complete=names_of("services"))
@click.argument("command", nargs=-1, required=True, type=click.UNPROCESSED, metavar="COMMAND [ARGUMENT]...")
@with_client
def exec(client: Client, replica: str, command: tuple[str, ...], **options: Any) -> None:
    """Run a command in a running replica on any host.

    REPLICA is a replica, such as web.2, or a service, such as web, to use any running replica. Exits with the
    command's exit code; 125, 126 and 127 mean that the command could not be started.

    \b
    raftyard exec web sh
    raftyard exec db.1 pg_dump shop > shop.sql
    """
    if not (command := without_separator(command)):
        raise click.UsageError("the command is missing")
    task = running_replica(client, replica)["id"]
    raise click.exceptions.Exit(run_command(client, task, command, **options))


def without_separator(command: tuple[str, ...]) -> tuple[str, ...]:
    """Remove a leading `--` from a command. It separates the command from the options, but those already end at the
    name of the replica."""
    return command[1:] if command[:1] == ("--",) else command


def run_command(
    client: Client,
    task: int,
    command: tuple[str, ...],
    *,
    interactive: bool,
    tty: bool,
    no_tty: bool,
    no_input: bool,
    env: tuple[str, ...],
    user: str,
    workdir: str,
    entrypoint: Sequence[str] | None = (),
) -> int:
    """Run a command in the replica of a task, connected to this process's terminal or its input and output. Returns the
    exit code.

    `entrypoint` is put in front of the command. If it is None, the image's entrypoint is used, and so is the image's
    command if `command` is empty.
    """
    if (tty and no_tty) or (interactive and no_input):
        raise click.UsageError("these options cannot be combined; use only one of them")
    has_terminal = not no_tty and not no_input and is_terminal()
    if tty and not has_terminal:
        raise Invalid("-t needs a terminal as input and output; omit it")
    rows, columns = size()
    target: dict[str, Any] = {
        "command": (*(entrypoint or ()), *command),
        "stdin": not no_input,
        "tty": has_terminal,
        "rows": rows,
        "columns": columns,
        "user": user,
        "working_dir": workdir,
        "env": variables(env),
        "entrypoint": entrypoint is None,
    }
    channel = Channel(client, task, **target)
    return attach(channel, has_input=not no_input, has_terminal=has_terminal)
