"""`raftyard task`: the replicas of all services, and where they run."""

import click

from raftyard.api.client import Client

from ..client.declaring import Commands, names_of, shown_as
from ..output.printing import Answer
from ..output.tables import TASKS


@click.group("task", cls=Commands, hidden=True)
def task() -> None:
    """List the replicas of all services."""


@task.command("list")
@click.option(
    "--service", metavar="SERVICE", help="Show only the replicas of this service.", shell_complete=names_of("services")
)
@click.option("--node", metavar="NODE", help="Show only the replicas on this node.", shell_complete=names_of("nodes"))
@shown_as(TASKS, has_addresses=True)
def _list(client: Client, service: str | None, node: str | None) -> Answer:
    """List current replicas and their nodes."""
    listed = client.all("tasks" if service is None else f"services/{service}/tasks")
    if node is None:
        return listed
    there = client.ask("GET", f"nodes/{node}")
    address = f"{there['host']}:{there['port']}"
    results = [task for task in listed["results"] if task["node"] == address]
    return {"metadata": {"count": len(results)}, "results": results}
