"""Replicas as an engine is asked to create them."""

from typing import Any

from raftyard.actors.runtimes.interface import DesiredReplica, ReplicaKey
from raftyard.actors.state.specs.service import ServiceSpec


def wanted(cluster: str = "0", stack: str = "shop", **spec: Any) -> DesiredReplica:
    return DesiredReplica(
        key=ReplicaKey("home1234567", cluster, 7),
        kind="container",
        node="node_0",
        service="shop_web",
        stack=stack,
        slot=2,
        version=3,
        spec=ServiceSpec(image="web:1", **spec),
        image="web@sha256:1",
        digest="d1",
    )
