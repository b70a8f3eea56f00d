"""How a node describes itself: its role, its log and its metrics."""

from collections.abc import Callable
from functools import lru_cache
from typing import Any

from ..leader.answers.copies import pool_views
from ..leader.answers.history import list_history
from ..leader.answers.standbys import show_standbys, standbys_views
from ..messages import (
    AskMetrics,
    AskReceivers,
    DescribeNode,
    NodeAnswer,
    parent_node,
)
from ..messages.history import AskOwnHistory
from ..raft import sessions
from ..raft.events import NO_OP, is_application
from ..responses import MemberMetrics
from ..state import views
from ..state.shown_services import ShownServices
from ..units import NS_PER_S
from .agent_relay import AgentRelay
from .interface import NodeAccess
from .receivers import receivers_in_log

LEADER_HEARD_S = 5
"""After this long without a message from a leader, a node no longer knows the state of its cluster."""
LOG_LIMIT = 1000
"""The maximum number of entries in an answer. Longer ranges are answered with the newest ones."""


class NodeViews:
    """Answers questions about a node from what the node itself knows, without asking the leader."""

    def __init__(self, node: NodeAccess, relay: AgentRelay) -> None:
        self._node, self._relay = node, relay
        self._shown_services = ShownServices()
        self._shown_log: tuple[tuple[int, ...], list[dict[str, Any]]] = ((), [])
        """The part of the log that was last asked for, as it was described."""

    def handlers(self) -> dict[type, Callable[[Any], Any]]:
        return {
            DescribeNode: self._describe,
            AskMetrics: self._send_metrics,
            AskReceivers: self._send_receivers,
            AskOwnHistory: self._send_history,
        }

    def _send_history(self, message: AskOwnHistory) -> None:
        value = self._node.applied, list_history(self._node.state, message.question)
        self._node.context.send(message.reply_to, NodeAnswer(ref=message.ref, node=self._node.node, value=value))

    def _send_receivers(self, question: AskReceivers) -> None:
        value = self._node.raft.last_index, receivers_in_log(self._node)
        self._node.context.send(question.reply_to, NodeAnswer(ref=question.ref, node=self._node.node, value=value))

    def _describe(self, question: DescribeNode) -> dict[str, Any] | None:
        value = self.describe(question)
        if question.reply_to is None:
            return value
        self._node.context.send(question.reply_to, NodeAnswer(ref=question.ref, node=self._node.node, value=value))
        return None

    def describe(self, question: DescribeNode) -> dict[str, Any]:
        """The node's own view, ready for JSON, with entries of its log on request."""
        node = self._node
        worker = node.member_state == "WORKER"
        raft = node.raft
        value: dict[str, Any] = {
            "host": node.spec.host,
            "port": node.spec.port,
            "state": node.member_state,
            "capacity": node.capacity,
            "load": self._relay.worker_load if worker else node.state.load_of(node.node),
            "id": node.node,
            "cluster": node.cluster,
            "term": self._relay.assigner[1] if worker else raft.term,
            "leader": node.address_of(node.known_leader()),
            "commit_index": raft.commit_index,
            "applied_index": node.applied,
            "last_index": raft.last_index,
            "data_age_s": self._data_age_s(worker),
        }
        if node.is_nested:
            value["parent_node"] = parent_node(node.node)
        record = node.state.node(node.node)
        if record is not None and not worker:
            value |= {"availability": record.availability, "labels": dict(record.labels)}
        if self._relay.lost_engine:
            value["reason"] = self._relay.lost_engine
        usage = self._relay.usage.at(node.context.now_ns())
        if usage:
            value["usage"] = usage
        if question.with_log:
            value["log"] = self._log(question.log, question.last)
        if question.with_services:
            now_ms = None if node.loop is None else node.loop.term.shown_ms()
            value["services"] = self._shown_services.views(node.state, node.address_of, node.cluster, now_ms)
            if node.loop is not None:
                node.loop.controllers.usage.show_in(value["services"])
                show_standbys(value["services"], node.state, node.loop)
        if question.with_members:
            value |= self._members()
        if question.with_loads:
            value["loads"] = views.load_table(node.state, node.address_of)
        return value

    def _send_metrics(self, question: AskMetrics) -> None:
        raft, role = self._node.raft, self._node.member_state.lower()
        age_s = self._data_age_s(role == "worker")
        has_leader = age_s is not None and age_s < LEADER_HEARD_S
        metrics: MemberMetrics = {
            "node": self._node.node,
            "role": role,
            "term": self._relay.assigner[1] if role == "worker" else raft.term,
            "commit_index": raft.commit_index,
            "applied_index": self._node.applied,
            "has_leader": has_leader,
        }
        is_known = question.counts_services and has_leader and role != "worker"
        state = self._node.state
        databases, pools = standbys_views(state, self._node.loop), pool_views(state, self._node.loop)
        value = metrics | {"counts": state.counts() if is_known else None, "databases": databases, "pools": pools}
        self._node.context.send(question.reply_to, NodeAnswer(ref=question.ref, node=self._node.node, value=value))

    def _members(self) -> dict[str, Any]:
        """Which nodes vote, are down or unwell, and are drained or paused, as far as this node knows."""
        table = self._node.state.node_table()
        return {
            "voters": frozenset(self._node.raft.membership.names.voters),
            "has_real": table.has_real,
            "down": frozenset([node.name for node in table.among(table.is_present & ~table.ready)]),
            "unwell": {node.name: node.health for node in table.unwell},
            "away": {node.name: node.availability for node in table.among(table.is_present & ~table.open)},
        }

    def _data_age_s(self, worker: bool) -> int | None:
        """For how many whole seconds this node may have missed decisions, or None if it has not heard from any
        leader."""
        heard_ns = self._relay.assigned_ns if worker else self._node.raft.informed_ns()
        return None if heard_ns is None else (self._node.context.now_ns() - heard_ns) // NS_PER_S

    def _log(self, wanted: tuple[int | None, int | None] | None, newest: int) -> list[dict[str, Any]]:
        raft = self._node.raft
        first, last = wanted or (None, None)
        last = raft.last_index if last is None else min(last, raft.last_index)
        first = last - newest + 1 if first is None else first
        first = max(first, raft.first_index, last - LOG_LIMIT + 1)
        if last < first:
            return []
        # Logs with the same last entry are the same.
        shown = (first, last, raft.last_index, raft.last_term, raft.commit_index)
        if shown != self._shown_log[0]:
            terms, payloads = raft.entries(first, last + 1)
            entries = [
                {"index": first + offset, "term": term, "committed": first + offset <= raft.commit_index}
                | _describe_entry(payload)
                for offset, (term, payload) in enumerate(zip(terms, payloads, strict=True))
            ]
            self._shown_log = (shown, entries)
        return self._shown_log[1]


@lru_cache(maxsize=100)
def _describe_entry(payload: bytes) -> dict[str, Any]:
    """A log entry in readable form."""
    if payload == NO_OP:
        return {"type": "no-op"}
    if not is_application(payload):
        return {"type": "membership"}
    return views.describe_command(sessions.decode(payload)[3])
