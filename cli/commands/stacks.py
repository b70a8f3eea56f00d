"""`raftyard stack`: deploy the services of Compose files together, and follow their progress."""

from collections.abc import Iterator
from typing import Any

import click

from raftyard.api.client import Client

from ..client.declaring import Commands, as_json, make_alias, name_of, shown_as, with_client
from ..client.lookups import list_for_ps, replicas_of
from ..output.ports import describe_ports
from ..output.printing import Answer, Rows
from ..output.replicas import lay_out_replicas
from ..output.rollout import follow_removal, with_removal_wait, with_wait
from ..output.tables import SERVICES, STACKS
from ..stacks.commands.deployment_options import with_deployment_options
from ..stacks.commands.preview import preview_deployment
from ..stacks.commands.rollback import roll_back_stack
from ..stacks.dangers import confirm_removal, echo_dangers
from ..stacks.deployment import deploy_stack
from ..stacks.deployment_request import Deployment
from ..stacks.options import with_sources


@click.group("stack", cls=Commands)
def stack() -> None:
    """Deploy and manage stacks from Compose files."""


@stack.command("deploy")
@with_sources
@click.option("--pull", is_flag=True, help="Check the registries for newer images with the same tags.")
@with_deployment_options
@with_wait
@as_json
@with_client
def _deploy(client: Client, is_dry_run: bool, **options: Any) -> None:
    """Create or update the stack NAME from Compose files.

    Services that are no longer in the files are removed. If any service is invalid, nothing changes. Files, profiles
    and variables from the environment and .env are handled as by `docker compose`. Relative paths that the server
    may not mount become configs or volumes.
    """
    (preview_deployment if is_dry_run else deploy_stack)(client, Deployment(**options))


stack.add_command(roll_back_stack)


@stack.command("list")
@shown_as(STACKS)
def _list(client: Client) -> Answer:
    """List stacks."""
    return client.all("stacks")


ls = make_alias(_list)
ls.name = "ls"


def _details(shown: Answer) -> Iterator[str | Rows]:
    yield f"stack {shown['name']}, version {shown['version']}"
    if "docker_networks" in shown:
        owner = "Docker" if shown["docker_networks"] else "Raftyard"
        yield f"it has {owner}'s networks, and Docker publishes its ports by default"
    yield Rows(SERVICES, shown["services"])
    yield from describe_ports({service["name"]: service.get("published_ports", ()) for service in shown["services"]})


@stack.command("inspect")
@name_of("stacks")
@shown_as(_details)
def _inspect(client: Client, name: str) -> Answer:
    """Show the services of a stack."""
    return client.ask("GET", f"stacks/{name}")


@stack.command("services", hidden=True)
@name_of("stacks")
@shown_as(SERVICES)
def _services(client: Client, name: str) -> Answer:
    """List the services of a stack."""
    services = client.ask("GET", f"stacks/{name}")["services"]
    return {"metadata": {"count": len(services)}, "results": services}


@stack.command("ps", hidden=True)
@name_of("stacks")
@shown_as(lay_out_replicas, has_addresses=True)
def _ps(client: Client, name: str) -> Answer:
    """List the replicas of a stack."""
    services = [service["name"] for service in client.ask("GET", f"stacks/{name}")["services"]]
    return list_for_ps(client, [f"stacks/{name}/replicas"], lambda: replicas_of(client, services))


@stack.command("remove")
@name_of("stacks")
@click.option("--version", type=click.IntRange(min=0), help="Fail unless the stack has this version.")
@click.option("-y", "--yes", "is_agreed", is_flag=True, help="Do not ask about dangerous changes.")
@with_removal_wait
@with_client
def _remove(
    client: Client, name: str, version: int | None, is_agreed: bool, is_waiting: bool, timeout_s: float
) -> None:
    """Remove a stack with all its services.

    Its named volumes stay. For seven days, `stack rollback` brings it back, including its anonymous volumes.
    """
    is_confirmed = not is_agreed and confirm_removal(client, [f"stacks/{name}"], name)
    removed = client.ask("DELETE", f"stacks/{name}", version=version)
    if not is_confirmed:
        echo_dangers(removed.get("dangers", ()))
    click.echo(f"stack {name} removed")
    if is_waiting:
        raise click.exceptions.Exit(follow_removal(client, [f"stacks/{name}"], timeout_s))
