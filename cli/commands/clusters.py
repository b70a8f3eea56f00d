"""`raftyard cluster`: the clusters of a server."""

from collections.abc import Iterator

import click

from raftyard.actors.problems.words import counted
from raftyard.api.client import Client

from ..client.declaring import Commands, as_json, for_each, name_of, shown_as, with_client
from ..client.node_names import with_node_names
from ..output.health import ask_health, summary
from ..output.printing import Answer, Rows, echo_json
from ..output.tables import CLUSTERS, MOVES, NODES, SERVICES_OF_STATS


@click.group("cluster", cls=Commands)
def cluster() -> None:
    """Configure, rebalance, create and remove clusters."""


@cluster.command("list")
@shown_as(CLUSTERS)
def _list(client: Client) -> Answer:
    """List the clusters of a server."""
    return client.ask_server("GET", "clusters")


def _details(stats: Answer) -> Iterator[str | Rows]:
    yield from summary(stats["health"])
    yield ""
    yield Rows(NODES, stats["nodes"])
    if stats["services"]:
        yield ""
        yield Rows(SERVICES_OF_STATS, stats["services"])


@cluster.command("inspect")
@name_of("clusters", required=False)
@shown_as(_details)
def _inspect(client: Client, name: str | None) -> Answer:
    """Show the nodes and services of a cluster."""
    client.cluster = name or client.cluster
    shown = client.ask("GET", "stats")
    return shown | {"health": ask_health(client)}


@cluster.command("create")
@click.argument("name", required=False, metavar="[CLUSTER]")
@click.option("--nodes", type=click.IntRange(min=1), default=3, show_default=True, metavar="N", help="Number of nodes.")
@with_client
def _create(client: Client, name: str | None, nodes: int) -> None:
    """Create a cluster. Without a name, it gets the next free number."""
    made = client.ask_server("POST", "clusters", {"nodes": nodes} | ({} if name is None else {"id": name}))
    click.echo(f"cluster {made['id']} created with {counted(made['node_count'], 'node')}")


@cluster.command("transfer")
@name_of("nodes", "node", required=False)
@with_client
def _transfer(client: Client, node: str | None) -> None:
    """Transfer leadership to a node, or to the most up-to-date one."""
    led = with_node_names(client, client.transfer(node), for_sentences=True)
    click.echo(f"{led['leader']} leads cluster {client.cluster}")


@cluster.command("rebalance")
@click.option(
    "--max-moves", type=click.IntRange(1), default=100, show_default=True, help="Move at most this many replicas."
)
@click.option(
    "--max-parallel", type=click.IntRange(1), default=1, show_default=True, help="Move at most this many at a time."
)
@click.option("--dry-run", is_flag=True, help="Show what would move, without moving it.")
@as_json
@with_client
def _rebalance(client: Client, max_moves: int, max_parallel: int, dry_run: bool, is_json: bool) -> None:
    """Move running replicas to balance the load across nodes."""
    plan = client.rebalance(max_moves, max_parallel=max_parallel, dry_run=dry_run)
    if is_json:
        echo_json(plan)
    elif plan["moves"]:
        click.echo(f"{counted(len(plan['moves']), 'replica')} {'would move' if dry_run else 'moving'}")
        for line in MOVES.lines(with_node_names(client, plan["moves"], for_sentences=True)):
            click.echo(line)
    else:
        click.echo("the load is even; no replica has to move")


@cluster.command("update")
@click.option(
    "--preemption/--no-preemption",
    default=None,
    help="Whether services may preempt services with a much lower priority.",
)
@click.option(
    "--replace-after",
    "replace_after_s",
    type=click.FloatRange(0, 86_400),
    metavar="SECONDS",
    help="Replace an unresponsive host's replicas after this time (0 = the default, 10).",
)
@with_client
def _update(client: Client, **given: bool | float | None) -> None:
    """Change cluster-wide settings."""
    changes = {name: value for name, value in given.items() if value is not None}
    if not changes:
        raise click.UsageError("specify the change with --preemption, --no-preemption or --replace-after")
    client.ask("PATCH", "settings", changes)
    click.echo(f"cluster {client.cluster} updated")


@cluster.command("remove")
@for_each("clusters")
def _remove(client: Client, name: str) -> str:
    """Remove clusters with all their services. Their volumes are kept."""
    client.ask_server("DELETE", f"clusters/{name}")
    return f"cluster {name} removed"


@cluster.command("prune")
@with_client
def _prune(client: Client) -> None:
    """Remove the replicas of clusters that no longer exist.

    `raftyard status` lists them. Their volumes are kept, and existing clusters are not affected.
    """
    removed = client.ask_server("DELETE", "leftovers")["removed"]
    for leftover in removed:
        replicas = counted(leftover["replicas"], "replica")
        click.echo(f"removed {replicas} of {leftover['service']} from the former cluster {leftover['cluster']}")
    if not removed:
        click.echo("no replicas of former clusters found")
