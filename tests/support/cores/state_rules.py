"""Puts rules into effect in a state, as a leader does before anything else."""

from msgspec.structs import replace

from raftyard.actors.state.machine import ClusterState
from raftyard.actors.state.values import commands as c


def new_state(rules=c.RULES):
    """Return an empty state under these rules, whose next entry has the index 1.

    A bare `ClusterState()` has rules 0. Only use that to restore a snapshot, or to replay a log from its start.
    """
    state = ClusterState()
    state.apply(0, 1, c.PassTime(term=1, clock_ms=0, rules=rules))
    return state


def upgrade_state(state):
    """Put today's rules into effect in a state that older entries have left behind, and return it."""
    state.hosts = replace(state.hosts, all=tuple(replace(host, rules=c.RULES) for host in state.hosts.all))
    state.apply(state.applied_index + 1, 1, c.PassTime(term=1, clock_ms=state.clock_ms(), rules=c.RULES))
    assert state.rules == c.RULES
    state.check()
    return state
