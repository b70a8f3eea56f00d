"""Shows how far the drain of a node is, until its machine can be rebooted."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple

import click

from raftyard.actors.errors import NotFound, NotPermitted, Unavailable
from raftyard.actors.parsing.printable import printable
from raftyard.actors.problems.hostnames import labelled
from raftyard.actors.problems.words import counted, some
from raftyard.api.client import Client

from ..errors import Failed
from .leaving_visitors import LeavingVisitors
from .printing import Answer
from .rollout import EVERY_S, LATE, Screen, Standing
from .screen import interruptible


class Drain(NamedTuple):
    """A drain that has begun. `running`: the number of replicas that each service of the node had before."""

    node: str
    label: str
    address: str
    running: dict[str, int]
    moves_volumes: bool


class Staying(NamedTuple):
    """What stays on a drained node with its data: services, and the members of databases with standbys."""

    services: list[str]
    members: list[Answer]
    is_broken: bool = False
    """Whether the node cannot stop its replicas, so that only their successors are waited for."""


def running_replicas(tasks: list[Answer]) -> dict[str, int]:
    """By service."""
    found: dict[str, int] = {}
    for task in tasks:
        if task["desired"] == task["state"] == "RUNNING":
            found[task["service"]] = found.get(task["service"], 0) + 1
    return found


def drain_of(node: Answer, tasks: list[Answer], *, moves_volumes: bool) -> Drain:
    """`node` is an item of the list of nodes, and `tasks` are all replicas before the drain."""
    there = {task["service"] for task in tasks if task["node"] == node["address"]}
    running = {service: count for service, count in running_replicas(tasks).items() if service in there}
    label = labelled(node["id"], node.get("hostname", ""))
    return Drain(node["id"], label, node["address"], running, moves_volumes)


@interruptible("no longer waiting; the drain continues")
def follow_drains(client: Client, drains: list[Drain], timeout_s: float) -> None:
    """Print the progress, and then what a reboot would stop. Raises Failed if a drain fails or takes too long."""
    until, screen = time.monotonic() + timeout_s, Screen()
    waiting = {drain.label: "no answer from the cluster" for drain in drains}
    visitors = {drain.label: LeavingVisitors(drain.node, time.monotonic()) for drain in drains}
    while True:
        with suppress(Unavailable):  # During an election there is no response, but the drain is in the log.
            nodes, tasks = client.nodes(), client.all("tasks")["results"]
            stays = {drain.node: _staying(client, drain, nodes) for drain in drains}
            waiting = {drain.label: "; ".join(_missing(client, drain, tasks, stays[drain.node])) for drain in drains}
            for label, why in _wait_for_visitors(client, nodes, visitors):
                waiting[label] = "; ".join(filter(None, (waiting[label], why)))
            if not any(waiting.values()):
                break
            screen.show(tuple([Standing(service=label, text=why or "drained") for label, why in waiting.items()]))
        if time.monotonic() >= until:
            late = "".join([f"\n  {label}: {why}" for label, why in waiting.items() if why])
            raise Failed(f"not drained after {timeout_s:g} s; the drain continues{late}", LATE)
        time.sleep(EVERY_S)
    drained = [node for node in nodes if node["id"] in stays]
    for drain in drains:
        _report(drain, stays[drain.node], [*_in_the_way(client, drain, nodes, drained)], visitors[drain.label].staying)
    standbys = Counter([one["service"] for left in stays.values() for one in left.members if one["role"] == "standby"])
    for service in [service for service, count in standbys.items() if count > 1]:
        click.echo(f"Reboot them one after the other: {service} needs two of its three hosts.")
    if lost := _lost_majority(nodes, drained):
        click.echo(lost)


def _wait_for_visitors(
    client: Client, nodes: list[Answer], visitors: dict[str, LeavingVisitors]
) -> Iterator[tuple[str, str]]:
    """Only cluster 0 decides whether a host takes visitors."""
    if client.cluster != "0" or len({node.get("host_id") for node in nodes}) == 1:
        return
    with suppress(NotFound):  # The server has an older version.
        dns = client.ask_server("GET", "dns")
        drained = [node["id"] for node in nodes if node["stats"].get("availability") == "drain"]
        drained += [leaving.node for leaving in visitors.values()]  # A busy node may not have answered.
        yield from [(label, leaving.wait_for(dns, drained, time.monotonic())) for label, leaving in visitors.items()]


def _staying(client: Client, drain: Drain, nodes: list[Answer]) -> Staying:
    """Raises Failed if the drain cannot end."""
    node = next((node for node in nodes if node["id"] == drain.node), None)
    if node is None:
        raise Failed(f"{drain.label} was removed")
    is_broken = node.get("health") == "broken"
    if node["status"] == "down" and not is_broken:
        raise Failed(f"{drain.label} is down, so it is unknown what runs there; it stays drained when it returns")
    facts = client.node(drain.node)
    if "status" not in facts:
        raise Unavailable("the leader does not answer")
    if "drain" not in facts:
        raise Failed(f"the drain of {drain.label} was cancelled")
    members = facts["drain"].get("databases", [])
    stays = [name for name in facts["drain"]["stays"] if all(name != one["service"] for one in members)]
    if not drain.moves_volumes:
        return Staying(stays, members, is_broken)
    for volume in client.all("volumes")["results"] if stays else ():
        if drain.node in volume["nodes"] and volume["move"] and volume["move"]["state"] == "failed":
            raise Failed(printable(f"{volume['name']} was not moved from {drain.label}: {volume['move']['problem']}"))
    return Staying([], members, is_broken)


def _missing(client: Client, drain: Drain, tasks: list[Answer], stays: Staying) -> Iterator[str]:
    """What has yet to happen: primaries are handed over, replicas leave the node, and their successors run."""
    yield from [printable(one["waiting"]) for one in stays.members if one["waiting"]]
    databases = [one["service"] for one in stays.members]
    staying = [*stays.services, *databases]
    left = [task for task in tasks if task["node"] == drain.address and task["service"] not in staying]
    if stays.is_broken:
        left = [task for task in left if task["desired"] == "RUNNING"]
    if stays.services or stays.is_broken:  # Global services are the last to leave a node.
        left = [task for task in left if not _is_global(client, task["service"])]
    if left:
        services = list(dict.fromkeys([task["service"] for task in left]))
        yield f"{counted(len(left), 'replica')} of {some(services, 'service')} left"
    running = running_replicas(tasks)
    for name, before in drain.running.items():
        now = running.get(name, 0)
        with suppress(NotFound):  # The service was removed in the meantime.
            service = client.service(name) if now < before and name not in databases else None
            if service and service["mode"] == "replicated" and now + service["completed"] < service["replicas"]:
                why = printable(f" ({service['reason']})") if service.get("reason") else ""
                yield f"{now} of {counted(service['replicas'], 'replica')} of {name} running{why}"


def _is_global(client: Client, service: str) -> bool:
    with suppress(NotFound):
        return bool(client.service(service)["mode"] == "global")
    return False


def _in_the_way(client: Client, drain: Drain, nodes: list[Answer], drained: list[Answer]) -> Iterator[str]:
    """The other nodes on the same machine that have replicas, including those of other clusters."""
    host = next(node.get("host_id") for node in drained if node["id"] == drain.node)
    clusters = {client.cluster: [node for node in nodes if node not in drained]}
    with suppress(NotPermitted, Unavailable):
        for cluster in client.ask_server("GET", "clusters")["results"]:
            if "parent" not in cluster:  # The nodes of a nested cluster are replicas.
                clusters.setdefault(cluster["id"], cluster["nodes"])
    for cluster, others in clusters.items():
        for node in others:
            if node.get("host_id") == host and node["stats"].get("load"):
                yield node["id"] if cluster == client.cluster else f"{node['id']} of cluster {cluster}"


def _report(drain: Drain, stays: Staying, others: list[str], domains: list[str]) -> None:
    primaries = [one["service"] for one in stays.members if one["role"] == "primary"]
    if stays.services or primaries or others:
        click.echo(f"{drain.label} is drained, but a reboot would stop:")
    else:
        click.echo(f"{drain.label} is drained, and can be rebooted; afterwards: raftyard node activate {drain.node}")
    for service in stays.services:
        click.echo(f"  {service}, which stays with its data; to move it, add --move-volumes")
    for service in primaries:
        click.echo(f"  the primary of {service}, which stays because the hosts of its standbys are drained, too")
    if others:
        click.echo(f"  the replicas of {some(others)}, on the same machine")
    if domains:
        click.echo(f"DNS still sends visitors of {some(domains, 'domain')} there; they would fail while it is off.")
    for service in [one["service"] for one in stays.members if one["role"] == "standby"]:
        moves = "; no other host can take it" if drain.moves_volumes else ""
        click.echo(f"A standby of {service} stays on {drain.label} with its data{moves}.")


def _lost_majority(nodes: list[Answer], drained: list[Answer]) -> str:
    """A warning if the cluster needs the votes of these machines. With a single one, that goes without saying."""
    hosts = {node.get("host_id") for node in drained}
    voters = [node for node in nodes if node["votes"]]
    voting = [node for node in voters if node["status"] == "ready" or node.get("health") == "broken"]
    left = sum(node.get("host_id") not in hosts for node in voting)
    if left * 2 > len(voters) or len({node.get("host_id") for node in nodes}) == 1:
        return ""
    off = "it is" if len(hosts) == 1 else "they are all"
    return (
        f"While {off} off, only {left} of {counted(len(voters), 'voter')} would remain. Replicas keep running, but "
        "nothing can be changed or replaced."
    )
