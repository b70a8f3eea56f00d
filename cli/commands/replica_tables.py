"""`raftyard ps` and `raftyard stats`: the replicas of all services, as users of Docker know them."""

from contextlib import suppress

import click

from raftyard.actors.errors import NotPermitted, UnknownStack
from raftyard.api.client import Client
lazy from raftyard.actors.responses import TaskList

from ..client.declaring import name_of, shown_as, with_client
from ..client.lookups import (
    current_project,
    find_stack,
    list_all_replicas,
    list_for_ps,
    list_replicas_here,
    read_stack,
    replicas_of,
)
from ..client.node_names import with_node_names
from ..client.stated_project import stated_project
from ..output.past_usage import past_usage
from ..output.printing import Answer, Rows
from ..output.replicas import lay_out_replicas
from ..output.screen import keep_showing
from ..output.tables import USAGE
from ..stacks.options import with_selection
from ..stacks.selection import Selection


@click.command("ps")
@with_selection()
@click.option("-a", "--all", "is_all", is_flag=True, help="List all services, also in a project's directory.")
@shown_as(lay_out_replicas, has_addresses=True)
def ps(client: Client, selection: Selection, is_all: bool) -> Answer:
    """List the replicas of services or stacks.

    The default is the project in this directory if it is deployed, and otherwise all services.
    """
    if selection.names or selection.project:
        names = [match.service["name"] for match in selection.resolve_services(client, "list")]
        paths = [f"services/{name}/replicas" for name in sorted(names)]
        return list_for_ps(client, paths, lambda: replicas_of(client, names))
    if not is_all and (project := current_project()):
        with suppress(UnknownStack, NotPermitted):
            return list_for_ps(client, [f"stacks/{project}/replicas"], lambda: list_replicas_here(client))
    return list_for_ps(client, ["replicas"], lambda: list_all_replicas(client))


@click.command("stats")
@name_of("services", "names", nargs=-1)
@click.option("--no-stream", is_flag=True, help="Print the current values once.")
@click.option("--since", metavar="TIME", help="Print the usage of services over this period, such as 24h.")
@with_client
def stats(client: Client, names: tuple[str, ...], no_stream: bool, since: str | None) -> None:
    """Show the CPU and memory usage of replicas until q or Ctrl-C is pressed. 100 % is one core.

    The default is the project in this directory if it is deployed, and otherwise all services.
    """
    if not names and (project := stated_project()):
        names = tuple([service["name"] for service in read_stack(client, project)["services"]])
    elif not names and (project := current_project()) and (stack := find_stack(client, project)):
        names = tuple([service["name"] for service in stack["services"]])
    if since is not None:
        for line in past_usage(client, names, since).lines(None):
            click.echo(line)
        return

    def render(_height: int = 0) -> list[str]:
        replicas = with_node_names(client, _replicas(client, names))
        return Rows(USAGE, replicas["results"]).lines(None)

    if not no_stream:
        keep_showing(render)
    for line in render():
        click.echo(line)


def _replicas(client: Client, names: tuple[str, ...]) -> TaskList:
    return replicas_of(client, names) if names else list_all_replicas(client)
