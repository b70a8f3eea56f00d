"""`raftyard token`: who may use the clusters, and what they may do."""

import click

from raftyard.api.client import Client

from ..client.declaring import Commands, for_each, shown_as, with_client
from ..output.printing import Answer
from ..output.tables import TOKENS
from ..wrapping import echo_wrapped


@click.group("token", cls=Commands)
def token() -> None:
    """Manage access tokens for people and programs."""


@token.command("create")
@click.argument("name")
@click.option("--read", is_flag=True, help="Allow read-only access, without the values of variables and commands.")
@click.option(
    "--deploy",
    "stacks",
    multiple=True,
    metavar="STACK",
    help="Allow deploying and viewing only this stack (in another cluster: CLUSTER/STACK); repeatable.",
)
@click.option("--exec", "runs_commands", is_flag=True, help="Allow commands in replicas, which exposes their secrets.")
@click.option("--admin", is_flag=True, help="Allow everything.")
@click.option("--expires", metavar="TIME", default="", help="Expire after this time, such as 90d [default: never].")
@with_client
def _create(
    client: Client, name: str, read: bool, stacks: tuple[str, ...], runs_commands: bool, admin: bool, expires: str
) -> None:
    """Create a token and print it. It is not shown again.

    To use it with raftyard, set RAFTYARD_TOKEN or TOKEN to it.
    """
    given = {"read": read, "exec": runs_commands, "admin": admin}
    rights = [right for right, is_given in given.items() if is_given] + [f"deploy:{stack}" for stack in stacks]
    if not rights:
        raise click.UsageError("say what the token may do: --read, --deploy STACK, --exec or --admin")
    _print(client, client.ask_server("POST", "tokens", {"name": name, "rights": rights, "expires": expires}))


@token.command("list")
@shown_as(TOKENS)
def _list(client: Client) -> Answer:
    """List tokens and their rights."""
    return client.ask_server("GET", "tokens")


@token.command("replace")
@click.argument("name")
@with_client
def _replace(client: Client, name: str) -> None:
    """Replace a token, and print the new one. The previous one is no longer valid.

    The new token has the same rights and the same lifetime as the previous one.
    """
    _print(client, client.ask_server("POST", f"tokens/{name}/replace"))


@token.command("remove")
@for_each("tokens")
def _remove(client: Client, name: str) -> str:
    """Revoke tokens."""
    client.ask_server("DELETE", f"tokens/{name}")
    return f"{name} removed"


def _print(client: Client, made: Answer) -> None:
    click.echo(made["token"])
    if client.token is None:
        echo_wrapped("raftyard: this server also accepts requests without a token; set TOKEN to change that", err=True)
