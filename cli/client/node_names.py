"""Replaces the addresses of nodes in a response by the names that people know."""

from typing import Any

from raftyard.actors.errors import NotPermitted
from raftyard.actors.problems.hostnames import distinct, labelled
from raftyard.api.client import Client
lazy from raftyard.actors.responses import NodeView

from ..output.printing import Answer
from ..output.tables import NODES


def with_node_names(client: Client, answer: Any, *, for_sentences: bool = False) -> Any:
    """Return the response with the names of nodes instead of their addresses. Other commands accept both.

    On several hosts, hostnames are added, too. With `for_sentences`, the hostname precedes each name. Otherwise, each
    object that is located on a node gets a `hostname` field.
    """
    try:
        nodes = client.nodes()
    except NotPermitted:
        return answer
    names = dict(zip((node["address"] for node in nodes), NODES.names(nodes), strict=True))
    hostnames = hostnames_of(nodes)
    if for_sentences:
        names = {address: labelled(name, hostnames.get(name, "")) for address, name in names.items()}

    def named(value: Any) -> Any:
        match value:
            case dict():
                renamed: dict[Any, Any] = {names.get(key, key): named(item) for key, item in value.items()}
                return renamed | _hostname(renamed, hostnames) if hostnames else renamed
            case list():
                return [named(item) for item in value]
            case str():
                return names.get(value, value)
        return value

    return named(answer)


def hostnames_of(nodes: list[NodeView]) -> dict[str, str]:
    """Map the name of each node to its hostname. Hostnames that do not tell hosts apart are left out."""
    names = distinct({node.get("host_id", ""): node.get("hostname", "") for node in nodes})
    return {node["id"]: names[node["host_id"]] for node in nodes if node.get("host_id") in names}


def _hostname(renamed: Answer, hostnames: dict[str, str]) -> Answer:
    """Return the field `hostname` for a replica, which has a `node`, or the copy of a volume, which has `nodes`."""
    nodes = renamed.get("nodes")
    node = nodes[0] if nodes and isinstance(nodes, list) else renamed.get("node")
    return {"hostname": hostnames[node]} if isinstance(node, str) and node in hostnames else {}
