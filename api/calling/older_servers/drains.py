"""Judges drains in the client, by the server's rules, from the lists of a cluster. Needed up to release 0.3.0."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import cast

from raftyard.actors.errors import NotPermitted, Unavailable
from raftyard.actors.responses import DnsList, DrainView
from raftyard.actors.rollouts.drain_facts import DisplacedService, DrainProgress, ServiceOnNode
from raftyard.actors.rollouts.drains import Drain, Voter, judge_drains
from raftyard.actors.rollouts.visitors import LeavingVisitors, Visitors

from ..http_client import Answer, HttpClient, TooOld


class OlderDrains:
    """Judges drains, and remembers what newer clusters record themselves: where replicas ran, and when visitors began
    to leave."""

    def __init__(self, client: HttpClient) -> None:
        self._client = client
        self._visitors = LeavingVisitors()
        self._tasks_before: list[Answer] | None = None

    def note_replicas(self) -> None:
        """Remember what runs now. Without this, a drain waits for all replicas of all services."""
        self._tasks_before = self._client.all("tasks")["results"]

    def judge(self, names: Sequence[str]) -> DrainView:
        """Return the verdict on the nodes with these IDs. Raises RaftyardError."""
        nodes = {node["id"]: node for node in self._client.all("nodes")["results"]}
        services = {service["name"]: service for service in self._client.all("services")["results"]}
        tasks = self._client.all("tasks")["results"]
        is_one_host = len({node.get("host_id") for node in nodes.values()}) == 1
        dns = None if is_one_host else self._read_dns()
        drained = [name for name, node in nodes.items() if node["stats"].get("availability") == "drain"]
        self._visitors.note_drained([*drained, *names], time.monotonic())  # A busy node may not have answered.

        def gather_drain(name: str) -> Drain:
            if (node := nodes.get(name)) is None:
                return Drain(name, None)
            facts = self._gather_facts(node, services, tasks, list(nodes.values()))
            visitors = Visitors() if dns is None else self._visitors.judge(name, dns, time.monotonic())
            return Drain(name, facts, node.get("host_id", ""), node.get("hostname", ""), visitors)

        voters = [
            Voter(node.get("host_id", ""), node["status"] == "ready" or node.get("health") == "broken")
            for node in nodes.values()
            if node["votes"] and not is_one_host
        ]
        return judge_drains([gather_drain(name) for name in names], voters)

    def _read_dns(self) -> DnsList | None:
        """Read the DNS records from cluster 0, which alone decides whether a host takes visitors."""
        with suppress(TooOld):  # The server has no managed DNS yet.
            return cast("DnsList", self._client.ask_server("GET", "dns")) if self._client.cluster == "0" else None
        return None

    def _gather_facts(
        self, node: Answer, services: Mapping[str, Answer], tasks: list[Answer], nodes: list[Answer]
    ) -> DrainProgress:
        shown = self._client.ask("GET", f"nodes/{node['id']}")
        if "status" not in shown:
            raise Unavailable("the leader does not answer")
        drain = shown.get("drain", {})
        volumes = self._client.all("volumes")["results"] if drain.get("moves_volumes") and drain["stays"] else []
        moves = [(volume["name"], volume["move"]) for volume in volumes if node["id"] in volume["nodes"]]
        return {
            "is_draining": "drain" in shown,
            "is_down": shown["status"] == "down",
            "is_broken": node.get("health") == "broken",
            "moves_volumes": drain.get("moves_volumes", False),
            "services": list(_list_services([task for task in tasks if task["node"] == node["address"]], services)),
            "displaced": list(self._list_displaced(node["address"], services, tasks)),
            "stays": drain.get("stays", []),
            "members": drain.get("databases", []),
            "failed_moves": [(name, move["problem"]) for name, move in moves if move and move["state"] == "failed"],
            "neighbours": list(self._list_neighbours(node, nodes)),
        }

    def _list_displaced(
        self, address: str, services: Mapping[str, Answer], tasks: list[Answer]
    ) -> Iterator[DisplacedService]:
        if self._tasks_before is None:
            ran_before = {name: service["replicas"] for name, service in services.items()}
        else:
            counts = _count_running(self._tasks_before)
            there = [task["service"] for task in self._tasks_before if task["node"] == address]
            ran_before = {name: counts[name] for name in there}
        running = _count_running(tasks)
        for name, service in services.items():
            if name in ran_before and service["mode"] == "replicated":
                yield {
                    "name": name,
                    "ran_before": ran_before[name],
                    "running": running[name],
                    "completed": service["completed"],
                    "replicas": service["replicas"],
                    "reason": service.get("reason") or "",
                }

    def _list_neighbours(self, node: Answer, nodes: list[Answer]) -> Iterator[str]:
        own = self._client.cluster
        clusters = {own: [other for other in nodes if other is not node]}
        with suppress(NotPermitted, Unavailable):
            for cluster in self._client.ask_server("GET", "clusters")["results"]:
                if "parent" not in cluster:  # The nodes of a nested cluster are replicas.
                    clusters.setdefault(cluster["id"], cluster["nodes"])
        for cluster, others in clusters.items():
            for other in others:
                if other.get("host_id") == node.get("host_id") and other["stats"].get("load"):
                    yield other["id"] if cluster == own else f"{other['id']} of cluster {cluster}"


def _list_services(tasks: list[Answer], services: Mapping[str, Answer]) -> Iterator[ServiceOnNode]:
    desired = Counter([task["service"] for task in tasks if task["desired"] == "RUNNING"])
    for name, count in Counter([task["service"] for task in tasks]).items():
        is_global = services.get(name, {}).get("mode") == "global"
        yield {"name": name, "tasks": count, "desired": desired[name], "is_global": is_global}


def _count_running(tasks: list[Answer]) -> Counter[str]:
    return Counter([task["service"] for task in tasks if task["desired"] == task["state"] == "RUNNING"])
