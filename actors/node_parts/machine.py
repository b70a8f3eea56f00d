"""The state of a cluster as a member's state machine."""

from collections.abc import Generator

import msgspec

from ..member.state_machine import CannotRun
from ..state.machine import ClusterState
from ..state.values import commands
from ..state.values.records import Outcome
from .interface import NodeAccess

UPGRADE = "install the newest version that this cluster has used"
SETS_RULES = frozenset({commands.AddNode, commands.PassTime})
"""The commands that put newer rules into effect."""


class _Answer(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """What sessions store of an outcome."""

    ok: bool
    code: str
    reason: str
    version: int
    is_finished: bool


class ClusterMachine:
    """The cluster's state in the form that sessions need: it receives bytes, returns an outcome, and knows the term
    of the current entry."""

    def __init__(self, state: ClusterState, node: NodeAccess) -> None:
        self.state = state
        self._node = node
        self.outcome: Outcome | None = None

    def apply(self, index: int, command: bytes) -> _Answer:
        """Apply a log entry to the state. Sessions store the answer, so it is short. `outcome` contains the complete
        result until the next command."""
        try:
            decoded = commands.decode(command)
        except msgspec.DecodeError as error:
            raise CannotRun(f"entry {index} cannot be read ({error}); {UPGRADE}") from None
        self.outcome = outcome = self.state.apply(index, self._node.entry_term, decoded)
        if type(decoded) in SETS_RULES:
            self._check_rules()
        is_finished = outcome.call is not None and outcome.call.executed_index is not None
        return _Answer(
            ok=outcome.ok,
            code=outcome.code,
            reason=outcome.reason,
            version=outcome.version,
            is_finished=is_finished,
        )

    def snapshot(self) -> bytes:
        return self.state.snapshot()

    def snapshot_slices(self) -> Generator[None, None, bytearray]:
        return self.state.snapshot_slices()

    def restore(self, data: bytes) -> None:
        self.state.restore(data)
        self._check_rules()

    def _check_rules(self) -> None:
        if self.state.rules > self._node.own_rules:
            raise CannotRun(f"the cluster requires a newer version of Raftyard; {UPGRADE}")
