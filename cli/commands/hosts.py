"""`raftyard host` and `raftyard leave`: the hosts of a cluster that runs on several."""

from collections.abc import Iterator
from contextlib import suppress

import click

from raftyard.actors.errors import RaftyardError, TimedOut
from raftyard.actors.problems.words import some
from raftyard.api.client import Client

from ..client.declaring import Commands, accept_loss, for_each, shown_as, with_client
from ..errors import Failed
from ..output.printing import Answer
from ..output.tables import HOSTS, pool_copies
from .nodes import node

_AFTER_LEAVING = "stop this server, and delete its data directory"


@click.group("host", cls=Commands)
def host() -> None:
    """List and remove hosts, and show the join command.

    HOST is the hostname, address or ID of a host, or the name of one of its nodes.
    """


@host.command("list")
@shown_as(HOSTS)
def _list(client: Client) -> Answer:
    """List the hosts of a multi-host cluster."""
    return client.ask("GET", "hosts")


@host.command("token")
@click.option("--replace", is_flag=True, help="Create a new token and invalidate the old one.")
@click.option("--worker", is_flag=True, help="For hosts that only run replicas. Their nodes never vote.")
@with_client
def _token(client: Client, replace: bool, worker: bool) -> None:
    """Print the join command for a new host.

    There are two tokens, which are rotated separately: one for hosts that may vote, and one for workers.
    """
    path = "hosts/joining/worker" if worker else "hosts/joining"
    command = None if replace else client.ask("GET", path)["command"]
    if replace or (worker and not command):
        command = client.ask("POST", path)["command"]
    if not command:
        raise Failed(
            "other hosts cannot join here; use the server of a host that votes, or start this one with raftyard init"
        )
    click.echo(command)


@host.command("remove")
@accept_loss
@for_each("hosts")
def _remove(client: Client, name: str, accept_loss: bool) -> str:
    """Permanently remove hosts and their nodes. A host that has lost its data can rejoin as a new host."""
    return _remove_host(client, name, accept_loss)


for _name in ("drain", "pause", "activate"):
    host.add_alias(node.commands[_name])


@click.command("leave")
@accept_loss
@with_client
def leave(client: Client, accept_loss: bool) -> None:
    """Remove this host from its cluster. Its replicas start on other hosts. Stop its server afterwards."""
    hosts = client.ask("GET", "hosts")["results"]
    here = next((host["id"] for host in hosts if host["is_here"]), None)
    if hosts and here is None:  # An earlier attempt was completed after it had stopped waiting.
        click.echo(f"this host has been removed; {_AFTER_LEAVING}")
    elif here is None or len(hosts) == 1:
        raise Failed("this server is the only one of its cluster; stop it instead")
    else:
        click.echo(_remove_host(client, here, accept_loss, is_leaving=True))


def _remove_host(client: Client, name: str, accept_loss: bool, *, is_leaving: bool = False) -> str:
    """Return the outcome, followed by notes about what stays on the machine. `is_leaving` is set by `leave`."""
    hosts, volumes = client.ask("GET", "hosts")["results"], []
    with suppress(RaftyardError):  # The removal says what is wrong, if it matters.
        volumes = client.ask("GET", "volumes")["results"]
    done = client.ask("DELETE", f"hosts/{name}", accept_loss="true" if accept_loss else None)
    reason = f": {done['reason']}" if "reason" in done else ""
    pending = f"{name} is being removed{reason}"
    if done["status"] == "ok":
        advice = f"; {_AFTER_LEAVING}" if is_leaving else ""
        outcome = f"{name} removed{advice}"
    elif is_leaving:
        # A script would stop the server next, although the majority may still need its vote.
        raise TimedOut(pending, hint="keep this server running, and run the command again")
    else:
        outcome = f"{pending}; run the command again to wait for it, or if this server restarts"
    nodes = {node for host in hosts if host["id"] == done.get("id") for node in host["nodes"]}
    return "\n".join([outcome, *_describe_pools(volumes, nodes)])


def _describe_pools(volumes: list[Answer], nodes: set[str]) -> Iterator[str]:
    """Yield notes about the data that stacks with copies leave behind on the host with these nodes."""
    pooled = [volume for volume in volumes if "pool" in volume]
    replaced = [
        volume["name"]
        for volume in pooled
        if any(copy["data"] == "other" and nodes.intersection(copy["nodes"]) for copy in volume["copies"])
    ]
    if replaced:
        yield f"The writes to {some(replaced, 'volume')} that the failover has left on that machine are given up."
    stacks = {volume["pool"]["stack"] for volume in pooled for copy in pool_copies(volume) if copy["node"] in nodes}
    if stacks:
        yield (
            f"The host keeps a pool with the data of {some(sorted(stacks), 'stack')}, and the privileged container "
            "raftyard-pools-ID; docs/copies.md shows how to read or delete them."
        )
