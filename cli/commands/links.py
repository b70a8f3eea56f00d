"""`raftyard link`: inspect, cut, restore and impair the connections between nodes."""

from typing import get_type_hints

import click

from raftyard.actors.messages import LINK_FAULTS, LinkPolicy
from raftyard.api.client import Client

from ..client.declaring import Commands, name_of, shown_as, with_client
from ..output.printing import Answer, Column, Rows, Table

LINKS: Table[Answer] = Table(
    Column("Link", lambda link: f"{link['from']}->{link['to']}"),
    Column("State", lambda link: "connected" if link["connected"] else "cut"),
    Column("Delay", "delay"),
    Column("Jitter", "jitter"),
    Column("Loss", "loss"),
    Column("Duplicate", "duplicate", is_wide=True),
    Column("Reorder", "reorder", is_wide=True),
    Column("Delivered", "statistics.delivered"),
    Column("Lost", lambda link: sum(n for what, n in link["statistics"].items() if what.startswith("lost"))),
)

_one_way = click.option("--one-way", is_flag=True, help="Affect only the direction from the first node to the second.")


@click.group("link", cls=Commands)
def link() -> None:
    """Cut, restore and impair the connections between nodes."""


@link.command("list")
@shown_as(LINKS, has_addresses=True)
def _list(client: Client) -> Answer:
    """List links with their faults. Clusters of more than 50 nodes list only links that are cut."""
    return client.all("links")


@link.command("inspect")
@name_of("nodes", "source")
@name_of("nodes", "target")
@shown_as(lambda link: [Rows(LINKS, [link], is_single=True)], has_addresses=True)
def _inspect(client: Client, source: str, target: str) -> Answer:
    """Show one direction of the connection between two nodes."""
    return client.ask("GET", f"links/{source}/{target}")


@link.command("cut")
@name_of("nodes", "source")
@name_of("nodes", "target", required=False)
@_one_way
@with_client
def _cut(client: Client, source: str, target: str | None, one_way: bool) -> None:
    """Cut the connection between two nodes.

    With a single node, its connections to all others are cut.
    """
    client.cut(_directions(source, target, one_way))
    click.echo(f"{_named(source, target, one_way)} cut")


@link.command("restore")
@name_of("nodes", "source", required=False)
@name_of("nodes", "target", required=False)
@_one_way
@with_client
def _restore(client: Client, source: str | None, target: str | None, one_way: bool) -> None:
    """Restore connections.

    Name two nodes, or one to restore all of its connections. Without arguments, all connections are restored.
    """
    client.restore(_directions(source, target, one_way) if source else "all")
    click.echo(f"{_named(source, target, one_way)} restored" if source else "all links restored")


def _named(source: str, target: str | None, one_way: bool) -> str:
    return f"{source}{'->' if one_way else '-'}{target or 'all'}"


def _directions(source: str, target: str | None, one_way: bool) -> list[str]:
    """Return the links between two nodes as `Client` expects them. They are written `a->b`, because `a-b` is ambiguous
    if a name contains a dash."""
    there, back = _named(source, target, True), f"{target or 'all'}->{source}"
    return [there] if one_way else [there, back]


def _option(fault: str) -> click.Option:
    """The option that sets this field of a LinkPolicy."""
    meaning = get_type_hints(LinkPolicy, include_extras=True)[fault].__metadata__[0].description
    kind, shown = (str, "DURATION") if fault.endswith("_s") else (float, "FRACTION")
    return click.Option([f"--{fault.removesuffix('_s').replace('_', '-')}"], type=kind, metavar=shown, help=meaning)


@link.command("update", params=[_option(fault) for fault in LINK_FAULTS])
@name_of("nodes", "source")
@name_of("nodes", "target")
@_one_way
@with_client
def _update(client: Client, source: str, target: str, one_way: bool, **faults: str | float | None) -> None:
    """Make the connection between two nodes slow or unreliable. Use 0ms or 0 to remove a fault."""
    changes = {name: value for name, value in faults.items() if value is not None}
    if not changes:
        raise click.UsageError("specify a fault, for example --delay 20ms or --loss 0.1")
    for ends in ((source, target),) if one_way else ((source, target), (target, source)):
        client.ask("PATCH", f"links/{'/'.join(ends)}", changes)
    click.echo(f"{_named(source, target, one_way)} updated")
