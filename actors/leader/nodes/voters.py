"""Carries out the changes of Raft's membership that `membership.py` decides on."""

from __future__ import annotations

from collections.abc import Sequence

from ...raft.membership import name_of
from ...state.values import commands
from ..controller import NOW, Controller
from ..term import Term
from .heartbeats import Heartbeats
from .membership import VOTER_LOST_S, next_change


class Voters(Controller):
    """Keeps the right nodes voting."""

    def __init__(self, term: Term, heartbeats: Heartbeats) -> None:
        super().__init__(term)
        self._heartbeats = heartbeats
        self._members_basis: tuple[object, ...] = ()
        """The last inputs for which no change was necessary."""

    def next_deadline_ns(self) -> int | None:
        return NOW if self.leader.raft.membership.learners else None

    def end_round(self) -> None:
        """Begin the next change of the membership."""
        leader, nodes = self.leader, self.leader.state.nodes()
        raft = leader.raft
        if not nodes or not raft.has_committed_own_term or raft.membership.index > raft.commit_index:
            return
        if raft.membership.outgoing:
            return  # The current change completes by itself.
        membership, table = raft.membership, leader.state.node_table()
        numbers = [number for voter in membership.voters if (number := table.number(name_of(voter))) is not None]
        silent = self._heartbeats.liveness.lost_nodes(leader.context.now_ns(), numbers, VOTER_LOST_S)
        lost = [table.records[number].name for number in silent]
        workers = leader.worker_hosts
        basis = (nodes, membership, lost, workers, self._heartbeats.id_changes)
        if basis == self._members_basis:
            return
        able = [node for node in nodes if node.host_id not in workers]
        change = next_change(membership, able, lost, raft.is_caught_up, leader.new_ref(), self._heartbeats.member_ids)
        if change is not None:
            leader.step(change)
        elif not membership.learners:  # A learner is catching up, and nothing else has changed.
            self._members_basis = basis


class NodeRoles(Controller):
    """Copies the membership into the state, for placement."""

    proposes_alone = True

    def due_commands(self) -> Sequence[commands.Command]:
        """Record which nodes vote, but only if constraints use `node.role`."""
        if not self.leader.state.node_table().is_asked_for("node.role"):
            return []
        voters = self.leader.raft.membership.names.voters
        return [
            commands.Observe(node=record.name, is_worker=not record.is_worker)
            for record in self.leader.state.nodes()
            if record.is_worker != (record.name not in voters)
        ]
