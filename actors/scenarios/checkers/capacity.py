"""No node gets more replicas than it has room for."""

from ...node import Node
from .base import ReplicaChecker


class CapacityNeverExceeded(ReplicaChecker):
    """Compares each node's load with its capacity, in the replicated state."""

    name = "capacity-never-exceeded"
    promise = "no node is given more slots than its capacity"

    def looked(self, node: Node) -> None:
        if not self.is_new(node):
            return
        for record in node.state.nodes():
            load = node.state.load_of(record.name)
            self.demand(load <= record.capacity, f"{record.name} has {record.capacity} slots, but a load of {load}")
