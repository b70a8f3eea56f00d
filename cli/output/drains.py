"""Shows the server's verdict on the drain of nodes, until their machines can be rebooted."""

from collections.abc import Sequence
from shlex import quote

import click

from raftyard.actors.parsing.printable import printable
from raftyard.actors.problems.hostnames import labelled
from raftyard.actors.problems.words import sentence, some
from raftyard.api.calling.drains import read_drains
from raftyard.api.calling.polling import poll
from raftyard.api.client import Client
lazy from raftyard.actors.responses import NodeDrain

from ..errors import Failed
from .rollout import LATE, Screen, Standing
from .screen import interruptible

_STOPPED_BY_REBOOT = {
    "data": "{}, which stays with its data; to move it, add --move-volumes",
    "primary": "the primary of {}, which stays because the hosts of its standbys are drained, too",
    "neighbours": "the replicas of {}, on the same machine",
}


@interruptible("no longer waiting; the drain continues")
def follow_drains(client: Client, nodes: Sequence[str], timeout_s: float) -> None:
    """Print the progress, and then what a reboot would stop. Raises Failed if a drain fails or takes too long."""
    screen = Screen()
    for verdict in poll(lambda: read_drains(client, nodes), timeout_s):
        if verdict["is_final"]:
            break
        lines = [Standing(service=_label(node), text=printable(node["progress"])) for node in verdict["nodes"]]
        screen.show(tuple(lines))
    if verdict["state"] == "failed":
        raise Failed(printable(verdict["message"]))
    if late := [f"\n  {_label(node)}: {printable(node['progress'])}" for node in verdict["nodes"] if node["waiting"]]:
        raise Failed(f"not drained after {timeout_s:g} s; the drain continues{''.join(late)}", LATE)
    for node in verdict["nodes"]:
        _report_node(node)
    for warning in verdict["warnings"]:
        click.echo(printable(sentence(warning["sentence"])))


def _label(node: NodeDrain) -> str:
    return labelled(node["id"], node.get("hostname", ""))


def _report_node(node: NodeDrain) -> None:
    if node["can_reboot"]:
        click.echo(
            f"{_label(node)} is drained, and can be rebooted; afterwards: raftyard node activate {quote(node['id'])}"
        )
    else:
        click.echo(f"{_label(node)} is drained, but a reboot would stop:")
    for reason in sorted(node["remaining"], key=lambda reason: reason["kind"] not in _STOPPED_BY_REBOOT):
        line = _STOPPED_BY_REBOOT.get(reason["kind"])
        click.echo(printable(f"  {line.format(some(reason['names']))}" if line else sentence(reason["sentence"])))
        if why := reason.get("reason"):
            click.echo(printable(f"    no copy can take over yet: {why}"))
