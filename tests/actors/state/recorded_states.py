"""Restores the snapshots that released versions have written, and applies commands to them."""

from base64 import b64decode
from pathlib import Path

from state_rules import upgrade_state

from raftyard.actors.state.machine import ClusterState


def restore(name):
    state = ClusterState()
    state.restore(b64decode(Path(__file__).with_name(name).read_text()))
    return state


def restore_upgraded(name):
    """Restore a snapshot, and put today's rules into effect, as a leader does before it decides anything."""
    return upgrade_state(restore(name))


def apply(state, command):
    return state.apply(state.applied_index + 1, 1, command)
