"""Whether all is well, as the server says it, for `status`, `top` and `--wait`."""

from __future__ import annotations

from collections.abc import Iterator

from raftyard.actors.errors import NotPermitted
from raftyard.actors.problems.words import counted
from raftyard.api.calling.http_client import TooOld
from raftyard.api.calling.older_servers.health import unknown_health
from raftyard.api.client import Client

from .printing import Answer, Rows
from .tables import NODES, SERVICES_OF_STATS

EXIT_CODES = {"ok": 0, "changing": 0, "warning": 1, "error": 2}
"""Those of monitoring plugins."""


def ask_health(client: Client) -> Answer:
    """Ask the server whether all is well. Raises RaftyardError."""
    try:
        return client.ask("GET", "health")
    except TooOld:
        return unknown_health()


def ask_status(client: Client) -> Answer:
    """Return the figures of the cluster with its `health`."""
    try:
        stats = client.ask("GET", "stats", limit=1000)
    except NotPermitted:
        stats = {}  # A token for single stacks only gets their health.
    return stats | {"health": ask_health(client)}


def _needs_attention(node: Answer) -> bool:
    is_unwell = node["status"] == "down" or "health" in node
    return is_unwell or not node["accessible"] or node["stats"].get("availability") != "active"


def describe_status(stats: Answer) -> Iterator[str | Rows]:
    """Yield the summary, and tables of the services and nodes that need attention."""
    yield from summary(stats["health"])
    if "services" not in stats:
        return
    if stats["leader"] and not stats["services"]:
        yield "Create a service, for example: raftyard service create web --replicas 3"
    services = [service for service in stats["services"] if service["pending"] or service.get("reason")]
    nodes = [node for node in stats["nodes"] if _needs_attention(node)]
    for table, rows in ((SERVICES_OF_STATS, services), (NODES, nodes)):
        if rows:
            yield ""
            yield Rows(table, rows)


def summary(health: Answer) -> Iterator[str]:
    """The headline, then every problem that it does not contain, with what helps."""
    problems = [one for one in health["problems"] if one["severity"] != "notice"]
    yield " ".join(filter(None, (health["headline"], health["details"])))
    if len(problems) == 1 and problems[0]["sentence"] == health["headline"]:
        yield from _help(problems[0])
        return
    for one in problems:
        if one["sentence"] == health["headline"]:
            yield from _help(one)
            continue
        first, *help = described(one)
        yield f"- {first}"
        yield from help
    missing = health["problem_count"] - len(health["problems"])
    if missing > 0:
        yield f"and {counted(missing, 'more problem')}"


def described(problem: Answer) -> Iterator[str]:
    """The sentence of a problem with its reason, the last output, and the command that helps."""
    yield " ".join(filter(None, (problem["sentence"], problem["reason"])))
    yield from _help(problem)


def _help(problem: Answer) -> Iterator[str]:
    for line in problem.get("output", "").split("\n"):
        if line:
            yield f"  | {line}"
    if problem["command"]:
        yield f"  {problem['command']}"
