"""No replica is lost: requested replicas are placed if there is room, and placed ones actually run."""

import numpy as np

from ...node import Node
from ...state.machine import ClusterState
from ...state.queries.waiting_reasons import is_held_up
from ...state.values.task_states import TaskState
from ..histories import History
from ..inside import Inside
from .base import ReplicaChecker

GRACE_S = 10.0
"""Longer than an election, the detection of a lost node, and the plan for its replicas together."""


class NoReplicaLost(ReplicaChecker):
    """While there is a leader with a majority, no replica may be missing for longer than `GRACE_S`."""

    name = "no-replica-lost"
    promise = f"while there is a leader, no replica for which there is room is missing for {GRACE_S:g} s"

    def __init__(self, inside: Inside, history: History) -> None:
        super().__init__(inside, history)
        self._missing: dict[str, int] = {}

    def passed(self, t_ns: int) -> None:
        """Record which replicas are missing and since when, and fail if any has been missing for too long."""
        missing = self._look()
        self._missing = {what: self._missing.get(what, t_ns) for what in missing}
        for what, since in self._missing.items():
            self.demand((t_ns - since) / 1e9 <= GRACE_S, f"{what} for more than {GRACE_S:g} s")

    def _look(self) -> list[str]:
        leader = self.inside.leader
        node = None if leader is None else self.inside.member(leader)
        if node is None or not node.raft.is_leader or not self._can_decide(node):
            return []
        return [*_not_placed(node.state), *self._not_run(node.state)]

    def _can_decide(self, leader: Node) -> bool:
        """Check whether the leader hears from a majority. Otherwise, it will step down, and nothing can be agreed on
        until then."""
        voters = [name for name in self.inside.names() if leader.raft.membership.names.is_voter(name)]
        heard = [name for name in voters if name == leader.node or self._is_heard(name, leader.node)]
        return 2 * len(heard) > len(voters)

    def _is_heard(self, name: str, leader: str) -> bool:
        is_cut = self.inside.is_cut(leader, name) or self.inside.is_cut(name, leader)
        return self.inside.member(name) is not None and not is_cut

    def _not_run(self, state: ClusterState) -> list[str]:
        """Replicas that count as running on a node whose agent does not run them."""
        found = []
        for record in state.nodes():
            agent = self.inside.agent(record.name)
            # A silent host has a grace period, during which its replicas count as running.
            if record.status != "ready" or (agent is None and self.inside.hosts is not None):
                continue
            ids, is_now, should_be = state.task_states(record.name)
            if not ids.size:
                continue
            lost = ids[(is_now == TaskState.RUNNING) & (should_be == TaskState.RUNNING)]
            if agent is not None:
                if np.array_equal(lost, agent._running):  # as usual, and much faster
                    continue
                lost = np.setdiff1d(lost, agent._running, assume_unique=True)
            if lost.size:
                found += [
                    f"{task.service} replica {task.slot}, which should run on {record.name}, does not run"
                    for task in state.tasks(lost)
                ]
        return found


def _not_placed(state: ClusterState) -> list[str]:
    return [
        f"{service.name} has {service.placed} of {service.replicas} replicas, with room for more,"
        for service in state.unsettled()
        if not state.restarts(service.name) and is_held_up(state, service.name)
    ]
