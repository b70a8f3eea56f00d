"""The Node actor as its parts see it."""

from typing import Protocol

from ..leader import ControlLoop
from ..messages import (
    Message,
    NodeSpec,
)
from ..raft.core import Raft
from ..state.machine import ClusterState
from ..system import Context


class NodeAccess(Protocol):
    """Implemented by `Node`."""

    cluster: str
    node: str
    spec: NodeSpec
    is_nested: bool
    context: Context
    raft: Raft
    state: ClusterState
    applied: int
    entry_term: int
    own_rules: int
    loop: ControlLoop | None

    @property
    def member_state(self) -> str: ...
    @property
    def capacity(self) -> int: ...
    def known_leader(self) -> str | None: ...
    def address_of(self, node: str | None) -> str | None: ...
    def send_to_node(self, node: str, message: Message) -> None: ...
    def broadcast(self, message: Message) -> None: ...
