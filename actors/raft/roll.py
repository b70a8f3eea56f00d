"""Roll: which voters have answered, and whether some can leave without costing the majority.

Raft lets any voter leave. If the remaining ones are no running majority, they lose their leader, and without a leader
the change cannot be undone. Clusters and replicated state machines both ask this rule first.
"""

from collections.abc import Collection
from typing import NamedTuple

from .membership import Membership


class Roll(NamedTuple):
    """The membership, and the IDs of the voters that have answered. The leader is always present."""

    membership: Membership
    present: tuple[str, ...]

    @property
    def absent(self) -> tuple[str, ...]:
        """The voters that have not answered."""
        return tuple([voter for voter in self.membership.voters if voter not in self.present])

    def without(self, leaving: Collection[str]) -> Roll:
        """Return the roll after these members have left the membership."""
        voters = tuple([voter for voter in self.membership.voters if voter not in leaving])
        return Roll(Membership(voters=voters), self.present).after_failure(leaving)

    def after_failure(self, failing: Collection[str]) -> Roll:
        """Return the roll after these members have stopped, but are still voters."""
        return Roll(self.membership, tuple([voter for voter in self.present if voter not in failing]))

    @property
    def has_majority(self) -> bool:
        """Whether the present voters can elect a leader."""
        return self.membership.is_quorum(self.present)

    def can_spare(self, member: str) -> bool:
        """Whether a member can leave the membership."""
        return member not in self.membership.voters or self.without((member,)).has_majority
