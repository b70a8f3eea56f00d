"""`raftyard top`: an overview of a cluster in the terminal. The dashboard shows more detail."""

import sys
from datetime import datetime
from typing import Any

import click

from raftyard.actors.parsing.printable import printable
from raftyard.actors.problems.words import counted
from raftyard.api.client import Client
lazy from raftyard.actors.responses import HealthView

from ..client.declaring import with_client
from ..output.event_sentences import sentences, timed
from ..output.health import ask_health, summary
from ..output.printing import Answer, Table
from ..output.screen import keep_showing
from ..output.tables import NODES, SERVICES_WITH_USAGE, leader_of

EVENTS = 200
MOST_NODES = 1_000


@click.command("top")
@click.option("--once", is_flag=True, help="Print the overview once and exit.")
@click.option(
    "--interval",
    type=click.FloatRange(0.1, 3600),
    default=1.0,
    show_default=True,
    help="Seconds between updates.",
)
@with_client
def top(client: Client, once: bool, interval: float) -> None:
    """Watch hosts, services and events in the terminal.

    Scroll with the arrow keys, Page Up, Page Down, Home and End. Press q to quit.
    """
    if once or not (sys.stdin.isatty() and sys.stdout.isatty()):
        click.echo("\n".join(_render(client, 20)))
    else:
        keep_showing(lambda height: _render(client, height, scrolls=True), interval)


def _render(client: Client, height: int, *, scrolls: bool = False) -> list[str]:
    stats = client.ask("GET", "stats", limit=MOST_NODES) if scrolls else client.ask("GET", "stats")
    events = client.ask("GET", "events", limit=EVENTS)["results"]
    return overview(stats, ask_health(client), events, height, scrolls=scrolls)


def overview(
    stats: Answer, health: HealthView, events: list[Answer], height: int, *, scrolls: bool = False
) -> list[str]:
    """The overview of a cluster in about `height` lines, with as many of the newest events as fit.

    With `scrolls`, the overview may be longer than `height`, and lists all services first.
    """
    said = [printable(line) for line in summary(health)]
    most = len(said) if scrolls else max(3, height // 3)
    lines = [*said[:most], *([] if health["level"] in ("ok", "changing") else _leader(stats))]
    services = sorted(stats["services"], key=lambda service: (not service["pending"], service["name"]))
    room = max(len(stats["nodes"]), len(services)) if scrolls else max(3, (height - 10 - len(lines)) // 2)
    tables = [_some("node", NODES, stats["nodes"], stats["node_count"], room)]
    if services:
        tables.insert(0 if scrolls else 1, _some("service", SERVICES_WITH_USAGE, services, len(services), room))
    for table in tables:
        lines += ["", *table]
    started_at = datetime.fromisoformat(stats["started_at"])
    left = height - len(lines) - 2
    if left < 3:
        left = height - 3 if scrolls else 3  # The End key then shows a page of events.
    newest = sentences(events)[: -left - 1 : -1]
    return [*lines, "", *(timed(line, started_at) for line in newest)]


def _leader(stats: Answer) -> list[str]:
    """Return a line that names the leader, if there is one. While all is well, the summary already names it after the
    headline."""
    terms = [claim["term"] for claim in stats["leader_claims"] if claim["current"]]
    leader = leader_of(stats)
    return [f"{leader} leads {counted(stats['node_count'], 'node')} in term {max(terms)}."] if leader and terms else []


def _some(noun: str, table: Table[Any], items: list[Answer], count: int, room: int) -> list[str]:
    shown = items[:room]
    lines, more = table.lines(shown, is_wide=table is NODES), count - len(shown)
    return [*lines, f"and {counted(more, f'more {noun}')}"] if more > 0 else lines
