"""Finds the receivers of notifications without a leader. After a restart, a node only applies its log once a leader
says how much of it is final, so the rest of the log is searched."""

from ..raft import sessions
from ..raft.events import is_application
from ..state.values import commands
from ..state.values.notifications import Receiver
from .interface import NodeAccess

_TAGS = b"-receiver"
"""A byte string that every encoded command about receivers contains, so that most other commands need not be
decoded."""


def receivers_in_log(node: NodeAccess) -> tuple[Receiver, ...]:
    """List the receivers that will exist once this node has applied its whole log."""
    by_name = {receiver.name: receiver for receiver in node.state.notifying().receivers}
    raft = node.raft
    for payload in raft.entries(node.applied + 1, raft.last_index + 1)[1]:
        if _TAGS not in payload or not is_application(payload):
            continue
        command = commands.decode(sessions.decode(payload)[3])
        match command.command if isinstance(command, commands.Authored) else command:
            case commands.AddReceiver(name=name, url=url, is_heartbeat=is_heartbeat):
                by_name.setdefault(name, Receiver(name=name, url=url, is_heartbeat=is_heartbeat))
            case commands.RemoveReceiver(name=name):
                by_name.pop(name, None)
    return tuple(by_name.values())
