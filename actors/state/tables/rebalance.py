"""The moves of a rebalance in the state: what moves where, and the progress (`state/tasks/rebalancing.py`)."""

from typing import Literal

import msgspec

from ..values.commands import RebalanceMove

MOST_MOVES = 1_000
MOST_PARALLEL = 100

MoveState = Literal["waiting", "moving", "moved", "dropped"]


class Move(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """A move. `new_task` replaces `what.task`. If the move was dropped, there is a reason."""

    what: RebalanceMove
    state: MoveState = "waiting"
    new_task: int = 0
    reason: str = ""

    def dropped(self, reason: str) -> Move:
        return msgspec.structs.replace(self, state="dropped", reason=reason)


class Rebalance(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """The last rebalance. Costs are in percent of an average node (scheduling/rebalancing/cluster_plan.py).

    index: its log entry. made_at: the index of the state that the moves are based on. ended_at: the index of its end,
    0 while it is in progress.
    """

    index: int
    made_at: int
    max_parallel: int
    cost_before: float
    cost_after: float
    moves: tuple[Move, ...]
    ended_at: int = 0

    @property
    def is_under_way(self) -> bool:
        return not self.ended_at

    def count(self, state: MoveState) -> int:
        return sum(move.state == state for move in self.moves)
