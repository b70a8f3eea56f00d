"""Forwards between the leader and a node's agent, and remembers the last assignments."""

from collections.abc import Callable
from typing import Any

import msgspec

from ..leader import UsageShown
from ..messages import (
    AgentReport,
    Assign,
    Beat,
    BeatReply,
    MeasureMemory,
    MeasureUsage,
    MembersReport,
    MemoryReport,
    OrderMembers,
    Report,
    ReportAcknowledged,
    RunTasks,
    UsageReport,
    agent_actor,
    node_actor,
)
from ..messages.pools import PoolsReport
from .interface import NodeAccess


class AgentRelay:
    """Passes assignments down and reports up. On the leader, it passes all nodes' reports to the control loop."""

    def __init__(self, node: NodeAccess) -> None:
        self._node = node
        self._agent = agent_actor(node.cluster, node.node)
        self.assigner = ("", 0)
        """The leader that last sent assignments, and its term."""
        self.assigned_ns: int | None = None
        self.worker_load = 0
        self.worker_capacity: int | None = None
        self.replicas = 0
        self.lost_engine = ""
        self.usage = UsageShown()

    def handlers(self) -> dict[type, Callable[[Any], Any]]:
        return {
            Assign: self._assigned,
            Beat: self._answer_beat,
            ReportAcknowledged: self._forward,
            MeasureUsage: self._forward,
            MeasureMemory: self._forward,
            MemoryReport: self._engine_reported,
            OrderMembers: self._forward,
            MembersReport: self._engine_reported,
            PoolsReport: self._engine_reported,
            UsageReport: self._usage_reported,
            BeatReply: self._beat_answered,
            Report: self._reported,
            AgentReport: self._agent_reported,
        }

    def _assigned(self, message: Assign) -> None:
        if not self._follows(message.leader, message.term):
            return
        self.worker_load, self.worker_capacity = message.load, message.capacity
        self.replicas = message.assignments.replicas
        self.usage.assigned(message.assignments)
        self._node.context.send(
            self._agent,
            RunTasks(
                assignments=message.assignments,
                settled=message.settled,
                reply_to=node_actor(self._node.cluster, self._node.node),
                has_run=message.has_run,
                jobs=message.jobs,
            ),
        )

    def _answer_beat(self, message: Beat) -> None:
        if self._follows(message.leader, message.term):
            self.worker_load, self.worker_capacity = message.load, message.capacity
            reply = BeatReply(node=self._node.node, term=message.term, member=self._node.raft.member)
            self._node.send_to_node(message.leader, reply)

    def _forward(self, message: ReportAcknowledged | MeasureUsage | MeasureMemory | OrderMembers) -> None:
        if self._follows(message.leader, message.term):
            self._node.context.send(self._agent, message)

    def _usage_reported(self, message: UsageReport) -> None:
        """Forward the report of this node's agent to the leader. On the leader, pass it to the control loop."""
        if not message.node:
            self.usage.reported(message.services, self._node.context.now_ns())
            leader, term = self.assigner
            if term == message.term:
                self._node.send_to_node(leader, msgspec.structs.replace(message, node=self._node.node))
        elif self._node.loop is not None and message.term == self._node.loop.term.number:
            self._node.loop.controllers.usage.on_usage_report(message)

    def _engine_reported(self, message: MembersReport | PoolsReport | MemoryReport) -> None:
        """Forward a report on pools, on memory or on the members of databases, like a report on usage."""
        if not message.term:
            leader, term = self.assigner
            if leader:
                self._node.send_to_node(leader, msgspec.structs.replace(message, term=term))
        elif self._node.loop is not None and message.term == self._node.loop.term.number:
            if isinstance(message, PoolsReport):
                self._node.loop.controllers.copies.on_pools_report(message)
            elif isinstance(message, MemoryReport):
                self._node.loop.controllers.update_room.on_memory_report(message)
            else:
                self._node.loop.controllers.standbys.on_members_report(message)

    def _follows(self, leader: str, term: int) -> bool:
        """Check whether a leader's message is valid, and if so, remember that leader. A leader with an older term than
        the highest known one has been deposed."""
        if term < self.assigner[1] or term < self._node.raft.term:
            return False
        self.assigner = (leader, term)
        self.assigned_ns = self._node.context.now_ns()
        return True

    def _agent_reported(self, message: AgentReport) -> None:
        self.lost_engine = message.lost_engine
        leader = self._node.known_leader()
        if leader is not None:
            report = Report(
                node=self._node.node,
                incarnation=message.incarnation,
                term=max(self.assigner[1], self._node.raft.term),
                version=message.version,
                updates=message.updates,
                change=message.change,
                observed=message.observed,
                has_lost_engine=bool(message.lost_engine),
                images=message.images,
                jobs=message.jobs,
                outage=message.outage,
                visits=message.visits,
            )
            self._node.send_to_node(leader, report)

    def _beat_answered(self, message: BeatReply) -> None:
        if self._node.loop is not None and message.term == self._node.loop.term.number:
            self._node.loop.controllers.heartbeats.on_beat_reply(message)

    def _reported(self, message: Report) -> None:
        if self._node.loop is not None and message.term == self._node.loop.term.number:
            self._node.loop.on_report(message)
