"""`raftyard registry`: the logins with which all hosts pull images."""

import sys

import click

from raftyard.api.client import Client
lazy from raftyard.actors.parsing.errors import InvalidCall
lazy from raftyard.actors.parsing.registries import read_registry
lazy from raftyard.actors.state.values.registry_logins import RegistryLogin

from ..client.declaring import Commands, shown_as, with_client
from ..errors import Invalid
from ..output.printing import Answer
from ..output.tables import REGISTRIES
lazy from ..client.docker_logins import find_docker_login, send_login


@click.group("registry", cls=Commands)
def registry() -> None:
    """Manage image registry logins for all hosts."""


@registry.command("login")
@click.argument("server", default="docker.io")
@click.option("-u", "--username", help="Username [default: ask for it].")
@click.option("--password-stdin", is_flag=True, help="Read the password from standard input.")
@click.option("--from-docker", is_flag=True, help="Use the login that `docker login` has stored for you.")
@with_client
def _login(client: Client, server: str, username: str | None, password_stdin: bool, from_docker: bool) -> None:
    """Log in to a registry, by default Docker Hub.

    All hosts use this login to pull images. The password can also be an access token.
    """
    if from_docker:
        if username or password_stdin:
            raise click.UsageError("--from-docker cannot be combined with --username or --password-stdin")
        name = _read_registry(server)
        if (login := find_docker_login(name)) is None:
            raise Invalid(f"Docker has no username and password for {name}; run `docker login`, or omit --from-docker")
    elif not username and (password_stdin or not sys.stdin.isatty()):
        raise Invalid("the username cannot be asked for; use --username with --password-stdin, or --from-docker")
    else:
        username = username or click.prompt("Username", err=True)
        login = RegistryLogin(registry=server, username=username, password=_read_password(is_piped=password_stdin))
    send_login(client, login)


def _read_password(*, is_piped: bool) -> str:
    if is_piped:
        return sys.stdin.read().rstrip("\r\n")
    if not sys.stdin.isatty():
        raise Invalid("there is no terminal to ask for the password; use --password-stdin")
    return str(click.prompt("Password", hide_input=True, err=True))


@registry.command("list")
@shown_as(REGISTRIES)
def _list(client: Client) -> Answer:
    """List registry logins."""
    return client.ask_server("GET", "registries")


@registry.command("logout")
@click.argument("server", default="docker.io")
@with_client
def _logout(client: Client, server: str) -> None:
    """Log out of a registry, by default Docker Hub. Logins made with `docker login` on a host are kept."""
    name = _read_registry(server)
    client.ask_server("DELETE", f"registries/{name}")
    click.echo(f"logged out of {name}")


def _read_registry(server: str) -> str:
    try:
        return read_registry(server)
    except InvalidCall as error:
        raise Invalid(f"{error.message}; {error.hint}") from None
