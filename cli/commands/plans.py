"""`raftyard plan`: which replicas a change would start, stop, move and leave waiting. Nothing is changed.

Exit codes: 0 if no more replicas would wait than now, otherwise 1. cli/errors.py defines all other codes.
"""

from collections.abc import Iterator
from typing import Any

import click

from raftyard.actors.problems.words import counted
from raftyard.actors.projects.sources import Sources
from raftyard.api.client import Client

from ..client.declaring import Commands, as_json, name_of, with_client
from ..client.node_names import with_node_names
from ..output.printing import echo_json
from ..stacks.commands.deployment_options import with_send
from ..stacks.commands.preview import preview_deployment
from ..stacks.deployment_request import Deployment
from ..stacks.options import with_project, with_sources
from ..stacks.plan_report import WAITS, echo_plan
from .nodes import with_pace
from .service_options import ServiceChange, version_option, with_change


@click.group("plan", cls=Commands)
def plan() -> None:
    """Preview the effect of changes and outages.

    The exit code is 1 if the number of replicas waiting for a node would increase.
    """


@plan.command("service")
@name_of("services")
@with_change
@version_option
@as_json
@with_client
def _service(client: Client, name: str, change: ServiceChange, version: int | None, is_json: bool) -> None:
    """Preview creating or changing a service."""
    asked: dict[str, Any] = {"name": name} | ({} if version is None else {"version": version})
    change = change.on(client, name)
    asked |= {"patch": change.patch} if change.spec is None else {"spec": change.spec}
    echo_plan(client, {"service": asked}, is_json)


@plan.command("stack")
@with_sources
@with_send
@click.option("--version", type=click.IntRange(min=0), help="Fail unless the stack has this version.")
@as_json
@with_client
def _stack(
    client: Client, sources: Sources, name: str, send: tuple[str, ...], version: int | None, is_json: bool
) -> None:
    """Preview `raftyard stack deploy` with the same arguments."""
    preview_deployment(client, Deployment(sources=sources, name=name, send=send, version=version, is_json=is_json))


@plan.command("up")
@with_project
@with_send
@as_json
@with_client
def _up(client: Client, sources: Sources, name: str, send: tuple[str, ...], is_json: bool) -> None:
    """Preview `raftyard up`, including the permissions that it will ask for."""
    preview_deployment(client, Deployment(sources=sources, name=name, is_up=True, send=send, is_json=is_json))


@plan.command("drain")
@name_of("nodes", "nodes", nargs=-1, required=True)
@with_pace
@as_json
@with_client
def _drain(client: Client, nodes: tuple[str, ...], max_parallel: int, deadline: float | None, is_json: bool) -> None:
    """Preview draining nodes."""
    asked = {"nodes": list(nodes), "max_parallel": max_parallel, "deadline_s": deadline}
    echo_plan(client, {"drain": asked}, is_json)


@plan.command("loss")
@name_of("nodes", "nodes", nargs=-1)
@click.option("--each", is_flag=True, help="Preview the failure of each node separately.")
@as_json
@with_client
def _loss(client: Client, nodes: tuple[str, ...], each: bool, is_json: bool) -> None:
    """Preview the failure of nodes, all at once or one at a time."""
    if bool(nodes) == each:
        raise click.UsageError("specify either nodes or --each")
    if not each:
        echo_plan(client, {"loss": list(nodes)}, is_json)
        return
    report = client.ask("POST", "plan", {"loss": "each"})
    if is_json:
        echo_json(report)
    else:
        for line in _survival_lines(with_node_names(client, report, for_sentences=True)):
            click.echo(line)
        machines = {node["address"].rpartition(":")[0] for node in client.nodes()}
        if len(machines) == 1 and report["summary"]["nodes"] > 1:
            click.echo(f"All nodes run on the same machine ({machines.pop()}), and fail together if it does.")
    if report["losses"]:
        raise click.exceptions.Exit(WAITS)


def _survival_lines(report: dict[str, Any]) -> Iterator[str]:
    total = report["summary"]
    if total["survivable"] == total["nodes"]:
        yield f"Any one of the {total['nodes']} nodes can fail without leaving more replicas waiting."
    else:
        yield f"{total['survivable']} of {total['nodes']} nodes can fail alone without leaving more replicas waiting:"
    for loss in report["losses"]:
        services = ", ".join(f"{name} {waits}" for name, waits in loss["services"].items())
        yield f"- {loss['node']}: {loss['waits']} more replicas would wait ({services})"
    hidden = total["not_survivable"] - len(report["losses"])
    if hidden:
        yield f"and {counted(hidden, 'more node')}"
    if total["not_looked_at"]:
        yield f"{total['not_looked_at']} nodes were not checked: too many are nearly full"
    if not report["voters"]["is_majority"]:
        yield f"the cluster has {report['voters']['count']} voters, so it loses its majority if one fails"
