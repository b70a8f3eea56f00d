"""Shows how far the move of a volume is, until it ends."""

import click

from raftyard.actors.problems.words import format_size, some
from raftyard.api.calling.polling import poll
from raftyard.api.client import Client

from ..errors import Failed
from .printing import Answer
from .rollout import Screen, Standing
from .screen import interruptible


@interruptible("no longer waiting; the move continues")
def follow_move(client: Client, path: str, begun: Answer, node: str) -> None:
    """Print the progress of a volume with this path, and how the move has ended. Raises Failed if it has failed."""
    screen, name, move = Screen(), begun["name"], begun["move"]
    node = move["node"] if move else node  # Users can also write its address.
    volumes = poll(lambda: client.ask("GET", path))
    while move is not None:
        if move["state"] == "failed":
            raise Failed(f"{name} was not moved: {move['problem']}")
        screen.show((Standing(service=name, text=progress(move)),))
        volume = next(volumes)
        move = volume["move"]
        if move is None and not any(copy["data"] == "current" and node in copy["nodes"] for copy in volume["copies"]):
            raise Failed(f"the move of {name} to {node} was cancelled")
    click.echo(f"{name} is on {node}")


def progress(move: Answer) -> str:
    """What is being done: `copying, 120 MiB of 1.5 GiB`."""
    who = some(move["services"], "service")
    if move["state"] == "stopping":
        return f"stopping {who}" if who else "preparing the last changes"
    amount = f", {format_size(move['done_mib'], 'MiB')}" if move["done_mib"] or move["total_mib"] else ""
    amount += f" of {format_size(move['total_mib'], 'MiB')}" if move["total_mib"] else ""
    if move["state"] == "finishing":
        waits = f" while {who} {'wait' if len(move['services']) > 1 else 'waits'}" if who else ""
        return f"copying the last changes{waits}{amount}"
    again = " what has changed" if move["round"] > 1 else ""
    return f"copying{again}{amount}"


def described(move: Answer) -> str:
    """A sentence about the move."""
    if move["state"] == "failed":
        return f"It could not be moved to {move['node']}: {move['problem']}."
    return f"It is moving to {move['node']}: {progress(move)}."
