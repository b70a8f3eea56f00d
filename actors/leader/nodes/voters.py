"""Carries out the changes of Raft's membership that `membership.py` decides on."""

from collections.abc import Callable, Sequence
from functools import partial

from ...raft.events import RemoveMember, TransferLeadership
from ...raft.membership import name_of
from ...raft.roll import Roll
from ...state.values import commands
from ..controller import NOW, Controller
from ..term import Term
from .heartbeats import Heartbeats
from .membership import VOTER_LOST_S, MembershipEvent, next_change


class Voters(Controller):
    """Keeps the right nodes voting."""

    def __init__(self, term: Term, heartbeats: Heartbeats) -> None:
        super().__init__(term)
        self._heartbeats = heartbeats
        self._members_basis: tuple[object, ...] = ()
        """The last inputs for which no change was necessary."""
        self._is_calling_roll = False

    def next_deadline_ns(self) -> int | None:
        return NOW if self.leader.raft.membership.learners else None

    def end_round(self) -> None:
        """Begin the next change of the membership."""
        leader, nodes = self.leader, self.leader.state.nodes()
        raft = leader.raft
        if not nodes or not raft.has_committed_own_term or raft.membership.index > raft.commit_index:
            return
        if raft.membership.outgoing or raft.transfer_target is not None or self._is_calling_roll:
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
        ids = self._heartbeats.member_ids
        decide = partial(next_change, membership, able, lost, raft.is_caught_up, leader.new_ref(), ids)
        change = decide()
        if isinstance(change, RemoveMember) and membership.is_voter(change.member):
            self._remove_voter(change.member, decide)
        elif change is not None:
            leader.step(change)
        elif not membership.learners:  # A learner is catching up, and nothing else has changed.
            self._members_basis = basis

    def _remove_voter(self, voter: str, decide: Callable[..., MembershipEvent | None]) -> None:
        """Remove a voter if the others are a majority without it. Otherwise, make any other change that is due.

        Its removal may have been approved, but others can have failed since. Drains and nested clusters ask nobody."""
        leader, membership = self.leader, self.leader.raft.membership

        def change_membership(roll: Roll | None) -> None:
            self._is_calling_roll = False
            if roll is None or roll.membership != membership:
                return
            change = decide(can_spare=roll.can_spare)
            if change is not None:
                leader.step(self._hand_over_first(change, roll) or change)

        self._is_calling_roll = True
        leader.call_roll(lambda roll: roll.can_spare(voter), change_membership)

    def _hand_over_first(self, change: MembershipEvent, roll: Roll) -> TransferLeadership | None:
        """Let another voter remove this leader, whose node has left. That the others reach this leader does not mean
        that they reach each other."""
        leader = self.leader
        is_own = isinstance(change, RemoveMember) and change.member == leader.raft.member
        if not is_own or leader.state.node(leader.node) is not None:
            return None
        heirs = [voter for voter in roll.present if leader.state.node(name_of(voter)) is not None]
        return TransferLeadership(target=heirs[0], ref=change.ref) if heirs else None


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
