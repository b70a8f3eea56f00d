"""Limits what workers, which only run replicas, may send to other hosts: questions, and what running replicas requires.

Somebody who controls a worker controls its replicas, and no others. Everything that is not listed here is refused.
"""

from collections.abc import Callable
from typing import Any

import msgspec

from .. import messages as m
from ..messages.conditions import ShareConditions
from ..messages.dns import AskAboutDns
from ..state.services.nested import LIVES
from ..state.values import commands as c

_ALLOWED = frozenset(
    {
        *(m.NodeAnswer, m.LinkStatus, m.LinksCut, m.OfferPorts, m.ResendEvents, ShareConditions, AskAboutDns),
        *(m.DescribeNode, m.DescribeLink, m.PlanRebalance, m.ReadOutput, m.DescribeReplicas, m.DescribeDomains),
        *(m.ReceiveVolume, m.VolumeChunk, m.ChunksTaken, m.CopyEnded, m.FindImage, m.SendImage),
    }
)
"""The messages that a worker may send: answers, what the hosts exchange about published ports, volumes and images, and
questions that show no secrets. No other host asks a worker for an image."""

_QUESTIONS = frozenset(
    {
        *("state", "call", "services", "service", "stacks", "stack", "stack-document", "slots"),
        *("tasks", "task", "replicas"),
        *("volumes", "volume", "losses", "volume-backups", "node", "nodes", "machines", "running"),
        *("health", "usage", "settings", "rebalance", "plan", "known-stack", "leavers", "holdings", "rollout"),
        *("history", "open-problems", "drains", "removal", "stack-change", "stack-releases", "path-origins"),
    }
)
"""The questions that workers may ask leaders (`leader/answers/`). Other answers contain secrets, keys or tokens."""

PlaceOf = Callable[[str], str | None]
"""The host of an actor."""


def refusal(host: str, to: str, message: Any, place_of: PlaceOf) -> str:
    """Explain why this worker may not send the message to that actor, or return an empty string if it may. All messages
    to nested clusters are allowed: their nodes are replicas, so they also vote on workers, and such a cluster is
    controlled from workers as well."""
    cluster = to.partition("/")[2].partition("/")[0]
    if "." in cluster:
        return ""

    def is_own(node: str) -> bool:
        return place_of(m.node_actor(cluster, node)) == host

    def may_be_own(node: str) -> bool:
        """Check whether a node may be this worker's. A node that has just joined is not known everywhere yet."""
        return place_of(m.node_actor(cluster, node)) in (host, None)

    match message:
        case m.Submit(question=(about, _)) if about not in _QUESTIONS:
            return f"a worker cannot ask about {about[:100]!r}"
        case m.Submit(command=data):
            return _refused_data(host, data, is_own)
        case m.HostMoved(id=id) if id == host:
            return ""
        case m.DescribeState(question=question) if question.about in _QUESTIONS:
            return ""
        case m.ReceiveVolume(settings=settings) if settings.options:
            return "a worker cannot create volumes with options, which could be directories of the machine"
        case m.TellLink(verb="describe"):
            return ""
        case m.StorageFailing(node=node) if is_own(node):
            return ""
        case m.NodeAddresses(nodes=nodes) if all(may_be_own(spec.name) for spec in nodes):
            return ""
        case m.Report(node=node) | m.BeatReply(node=node) | m.UsageReport(node=node) if may_be_own(node):
            return ""
        case m.MembersReport(node=node) | m.MemoryReport(node=node) if is_own(node):
            return ""
    return "" if type(message) in _ALLOWED else f"a worker cannot send {type(message).__name__}"


def _refused_data(host: str, data: bytes, is_own: Callable[[str], bool]) -> str:
    try:
        return refused_command(host, c.decode(data), is_own)
    except msgspec.DecodeError:
        return "the command cannot be read"


def refused_command(host: str, command: c.Command, is_own: Callable[[str], bool]) -> str:
    """Say why this worker may not add a command to the log. Workers may join, move and leave with their own nodes."""
    match command:
        case c.Authored(command=inner):
            return refused_command(host, inner, is_own)
        case c.MoveHost(id=id) | c.RemoveHost(id=id) if id == host:
            return ""
        case c.ClaimAddresses(host=id) | c.ReleaseAddresses(host=id) | c.AddNode(host_id=id) if id == host:
            return ""
        case c.RemoveNode(name=name) | c.UpdateNode(name=name) if is_own(name):
            return ""
        case c.AnnounceRestart(nodes=nodes) if all(map(is_own, nodes)):
            return ""
        case c.CreateCluster(id=id) | c.RemoveCluster(id=id) if LIVES in id:  # The first nodes of a nested cluster.
            return ""
    return f"a worker cannot send {type(command).__name__}"
