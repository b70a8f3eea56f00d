"""Judges requests to remove nodes, before anything is in the log: the cluster has to keep a running majority."""

from collections.abc import Callable, Collection
from typing import TypedDict

from ...raft.membership import name_of
from ...raft.roll import Roll
from ...units import NS_PER_MS
from ..term import Term

APPROVED_MS = 10_000
"""For how long an approved removal counts as pending. By then, it is in the log or has failed."""


class Objection(TypedDict):
    """Why nodes cannot be removed. `absent` are the other voters that do not answer. If there are none, too few nodes
    would remain in any case."""

    absent: list[str]


class RemovalRequests:
    """Approves removals, and remembers them, so that simultaneous requests to different hosts are judged together."""

    def __init__(self, term: Term) -> None:
        self._leader = term.leader
        self._approved: dict[str, int] = {}
        """When the approval of each voter's removal expires, by its ID."""

    def judge(self, nodes: Collection[str], answer: Callable[[Objection | None], None]) -> None:
        """Call `answer` with the objection to removing these nodes, or with None if there is none. It is not called if
        the term ends first."""
        membership = self._leader.raft.membership
        leaving = [member for member in membership.members if name_of(member) in nodes]
        if not any(map(membership.is_voter, leaving)):
            answer(None)
            return

        def decide(roll: Roll | None) -> None:
            if roll is None:
                return
            # Nodes that do not answer can always go. That is how a cluster gets rid of lost ones.
            is_needed = any(member in roll.present for member in leaving) and not self._can_spare(roll, leaving)
            if is_needed:
                absent = roll.without(self._list_departing(leaving)).absent
                answer({"absent": [name_of(voter) for voter in absent]})
                return
            expires_ns = self._leader.context.now_ns() + APPROVED_MS * NS_PER_MS
            self._approved |= dict.fromkeys(leaving, expires_ns)
            answer(None)

        self._leader.call_roll(lambda roll: self._can_spare(roll, leaving), decide)

    def _can_spare(self, roll: Roll, leaving: list[str]) -> bool:
        departing = self._list_departing(leaving)
        if self._leader.is_nested:
            # These nodes end with the parent's nodes, before they can give up their votes.
            return roll.after_failure(departing).has_majority
        rest = roll.without(departing)
        return rest.has_majority if rest.membership.voters else self._has_successor(departing)

    def _list_departing(self, leaving: list[str]) -> list[str]:
        """Add the voters whose removal is pending: it has been approved, or it is in the log but not complete."""
        leader, now_ns = self._leader, self._leader.context.now_ns()
        self._approved = {member: until_ns for member, until_ns in self._approved.items() if until_ns > now_ns}
        removed = [voter for voter in leader.raft.membership.voters if leader.state.node(name_of(voter)) is None]
        return [*leaving, *self._approved, *removed]

    def _has_successor(self, departing: list[str]) -> bool:
        """Whether another node can take over from the last voter, which stays until then."""
        names, workers = [name_of(member) for member in departing], self._leader.worker_hosts
        staying = [node for node in self._leader.state.nodes() if node.name not in names]
        return any(node.status == "ready" and node.host_id not in workers for node in staying)
