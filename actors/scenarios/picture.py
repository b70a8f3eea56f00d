"""Inspects a cluster through the answers of its front door, for the live clock, where reading its actors would be a
race."""

from collections.abc import Mapping
from typing import Any

from .views import LinkView, NodeView, ServiceView, make_repr, summarize_view

ROLES = ("leader", "follower", "candidate", "learner", "worker")


class LastKnown:
    """Completes the answers of one front door. Nodes that are down, or have not applied their logs yet, know no
    services, which does not mean that there are none."""

    def __init__(self) -> None:
        self._answer: dict[str, Any] = {"nodes": [], "leader": None, "services": [], "connections": {}}
        self._applied = 0

    def complete(self, answer: dict[str, Any] | None) -> dict[str, Any]:
        """Fill the gaps in an answer with the last known state. Without an answer, all nodes count as down."""
        if answer is None:
            return self._answer | {"leader": None, "nodes": [node | {"stats": {}} for node in self._answer["nodes"]]}
        nodes = [_NodePicture(node["id"], node["stats"], {}) for node in answer["nodes"]]
        applied = max((node.applied for node in nodes), default=0)
        is_complete = any(node.role == "leader" and node.applied == node.last for node in nodes)
        if is_complete or (answer["services"] and applied >= self._applied):
            self._answer, self._applied = answer, applied
        else:
            self._answer = answer | {"services": self._answer["services"]}
        return self._answer


class Picture:
    """An answer to `DescribeCluster`, as a `View`. Nodes have their names, whatever their addresses are."""

    def __init__(self, answer: Mapping[str, Any], now: float, kinds: Mapping[str, int]) -> None:
        self.now = now
        self._kinds = dict(kinds)
        names = {node["address"]: node["id"] for node in answer["nodes"]}
        self.leader: str | None = names.get(answer["leader"], answer["leader"])
        self.nodes = [_NodePicture(names[node["address"]], node["stats"], names) for node in answer["nodes"]]
        self.services = [_ServicePicture(service, names) for service in answer["services"]]
        down = [node.name for node in self.nodes if node.role == "down"]
        if down:
            for service in self.services:
                service.discount_nodes(down, has_leader=self.leader is not None and self.leader not in down)
        self.links = [
            LinkView(names.get(source, source), names.get(target, target), not up)
            for source, row in answer["connections"].items()
            for target, up in row.items()
        ]

    def __repr__(self) -> str:
        return summarize_view(self)

    def node(self, name: str) -> _NodePicture:
        found = [node for node in self.nodes if node.name == name]
        return found[0] if found else _NodePicture(name, {}, {})

    def service(self, name: str) -> _ServicePicture:
        found = [service for service in self.services if service.name == name]
        return found[0] if found else _ServicePicture({"name": name}, {})

    def happened(self, kind: str) -> int:
        return self._kinds.get(kind, 0)

    def is_cut(self, source: str, target: str) -> bool:
        return any(link.cut for link in self.links if (link.source, link.target) == (source, target))


class _NodePicture:
    __repr__ = make_repr(NodeView)

    def __init__(self, name: str, stats: Mapping[str, Any], names: Mapping[str, str]) -> None:
        self.name = name
        state = str(stats.get("state", "")).lower()
        # A node that is reading its storage, or failed to, takes no part. From inside, it also counts as down.
        self.role = state if state in ROLES else "down"
        self.term = int(stats.get("term", 0))
        leader: Any = stats.get("leader")
        self.leader: str | None = names.get(leader, leader)
        self.commit = int(stats.get("commit_index", 0))
        self.applied = int(stats.get("applied_index", 0))
        self.last = int(stats.get("last_index", 0))
        self.load = int(stats.get("load", 0))
        self.capacity = int(stats.get("capacity", 0))


class _ServicePicture:
    __repr__ = make_repr(ServiceView)

    def __init__(self, service: Mapping[str, Any], names: Mapping[str, str]) -> None:
        self.name = str(service["name"])
        self.replicas = int(service.get("replicas", 0))
        self.placed = int(service.get("placed", 0))
        self.running = int(service.get("running", 0))
        self.pending = int(service.get("pending", 0))
        self.completed = int(service.get("completed", 0))
        self.given_up = int(service.get("given_up", 0))
        self.mode = str(service.get("mode", ""))
        self.version = int(service.get("version", 0))
        self.update = str(service.get("update", {}).get("state", ""))
        spread: Mapping[str, int] = service.get("load_distribution", {})
        usage: Mapping[str, Mapping[str, float]] = service.get("usage", {})
        self.usage = {metric: used["mean"] for metric, used in usage.items()}
        self.on = {names.get(address, address): count for address, count in spread.items()}

    def discount_nodes(self, down: list[str], *, has_leader: bool) -> None:
        """Subtract the replicas of nodes that are down. The log may still list them, because it cannot change without a
        leader."""
        alive = self.placed - sum(self.on.get(node, 0) for node in down)
        self.running = min(self.running, alive)
        if not has_leader:
            self.pending += self.placed - alive
            self.placed, self.on = alive, {node: count for node, count in self.on.items() if node not in down}
