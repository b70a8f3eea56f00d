"""No replica runs twice: each slot has one task, and each task is on one node."""

import numpy as np

from ...node import Node
from .base import ReplicaChecker


class NoReplicaTwice(ReplicaChecker):
    """Checks both the replicated state and what the agents run.

    An isolated node keeps running its replicas while others have replaced them. These are different tasks in the same
    slot. In the replicated state, only one of them is desired, and a task is never on two nodes.
    """

    name = "no-replica-twice"
    promise = "each slot has at most one desired replica, and no task runs on two nodes"

    def looked(self, node: Node) -> None:
        if not self.is_new(node):
            return
        for service in node.state.services():
            slots = node.state.desired_tasks(service.name).slots
            for slot in slots[1:][slots[1:] == slots[:-1]].tolist():
                raise self.broken(f"{service.name} replica {slot} is desired twice in the state of {node.node}")

    def passed(self, t_ns: int) -> None:
        seen = {name: self.inside.agent(name) for name in self.inside.names()}
        agents = {name: agent for name, agent in seen.items() if agent is not None and agent._running.size}
        if len(agents) < 2:
            return
        once, times = np.unique(np.concatenate([agent._running for agent in agents.values()]), return_counts=True)
        for task in once[times > 1].tolist():
            first, other, *_ = [name for name, agent in agents.items() if task in agent._running]
            raise self.broken(f"task {task} runs on {first} and on {other}")
