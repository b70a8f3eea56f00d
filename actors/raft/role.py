"""The roles of a member, by name. Only roles.py changes a member's role."""

from enum import Enum


class Role(Enum):
    LEADER = "leader"
    FOLLOWER = "follower"
    CANDIDATE = "candidate"
    """Requests votes, or asks whether it would get them (pre-vote)."""
    LEARNER = "learner"
    """Receives the log and has no vote. Also a member that is not added yet, or was removed."""
