"""Nodes as JSON: how requests identify nodes by address, and parts of a node's own view."""

from typing import Any

from raftyard.actors import requests as m
from raftyard.actors.responses import Connections, MachineList, NodeDetail, NodeList
from raftyard.build import build_version

from ..errors import Invalid
from ..schemas import CountView, MajorityView, NewPeer, RemoveNode
from .addresses import address, canonical_address
from .body import invalid


def remove_named(body: RemoveNode, accept_loss: bool = False) -> m.RemoveNodeRequest:
    if body.port is not None:
        there = address(body.host, body.port)
        return m.RemoveNodeRequest(address=there, name=body.id, accept_loss=accept_loss)
    if body.id is not None:
        return m.RemoveNodeRequest(address=body.id, name=body.id, accept_loss=accept_loss)
    raise invalid("$.port", "the port is missing", 'specify the node: {"host": "localhost", "port": 8001}')


def add_peer(node: str, peer: str, body: NewPeer) -> m.AddNodeRequest:
    """Add a node with the address `peer` to the cluster of `node`."""
    host, _, port = canonical_address(peer).rpartition(":")
    if not host or not port.isdigit() or not 1 <= int(port) <= 65535:
        raise Invalid(f"{peer} is not an address", "for example POST /nodes/localhost:8099")
    return m.AddNodeRequest(name=body.id, host=host, port=int(port), capacity=body.capacity)


def remove_peer(node: str, peer: str) -> m.RemoveNodeRequest:
    """Remove the node with the address `peer` from the cluster of `node`."""
    return m.RemoveNodeRequest(address=canonical_address(peer))


def page(cluster: dict[str, Any]) -> NodeList:
    return {"metadata": {"count": cluster["node_count"]}, "results": cluster["nodes"]}


def count_view(node: NodeDetail) -> CountView:
    """The number of other nodes that this one knows."""
    return CountView(count=node["node_count"] - 1)


def majority_view(node: NodeDetail) -> MajorityView:
    """The number of votes that elect a leader."""
    return MajorityView(majority=node["majority"])


def loads_view(node: NodeDetail) -> Connections:
    """Replicas by service call and node."""
    return node["loads"]


def with_version(machines: MachineList) -> MachineList:
    """Fill in the version of a server that runs as a single process, and so has no host record that contains it."""
    for machine in machines["results"]:
        if machine["is_here"] and not machine["version"]:
            machine["version"] = build_version()
    return machines
