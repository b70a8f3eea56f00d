"""Consensus: one member's part of Raft. Pure: it receives events, and returns what to do.

# General layout
#
# core.py         the entry: `step(now_ns, event) -> Ready`
# events.py       what it receives and returns
# config.py       timeouts and limits
#
# elections.py    who leads
# replication.py  followers receive the leader's entries, replace conflicting ones, and commit
# log.py          the entries; snapshots.py replaces old ones
# progress.py     what the leader knows of each follower
# read_index.py   reads without a log entry
# sessions.py     commands that clients repeat are applied once
# changing.py     members join, leave, and hand over leadership; membership.py has the voters and learners
# role.py         leader, follower, candidate; roles.py is the only place where they change
#
# invariants.py   what holds after every step
"""

from .config import RaftConfig
from .core import Raft, Restored, Role

__all__ = ["Raft", "RaftConfig", "Restored", "Role"]
