"""The answers about rebalances, ready for JSON."""

from typing import Any, cast

import msgspec

from ...messages import Question
from ...responses import RebalanceView
from ...state.machine import ClusterState
from ...state.tables.rebalance import Rebalance
from ...state.values.commands import RebalanceMove
from ...state.views import Address
from .kinds import QuestionKind, Source
lazy from ...scheduling.rebalancing.cluster_plan import EvenPlan


def even_plan_view(plan: EvenPlan, state: ClusterState, address: Address) -> dict[str, Any]:
    """Describe a planned rebalance: `moves` is for users, and `plan` for `StartRebalance`."""
    return {
        "made_at": plan.made_at,
        "cost_before": plan.cost_before,
        "cost_after": plan.cost_after,
        "moves": [_move_view(move, state, address) for move in plan.moves],
        "plan": msgspec.to_builtins(plan.moves),
    }


def _move_view(move: RebalanceMove, state: ClusterState, address: Address) -> dict[str, Any]:
    names = state.node_table().names([move.source, move.target])
    return {
        "service": move.service,
        "slot": move.slot,
        "task": move.task,
        "from": address(names[0]),
        "to": address(names[1]),
    }


def rebalance_view(state: ClusterState, address: Address) -> dict[str, Any]:
    """Describe the progress of the last rebalance. The state is "none" if there was none yet."""
    known: Rebalance | None = state.rebalance()
    if known is None:
        return {"state": "none", "moves": []}
    return {
        "state": "running" if known.is_under_way else "ended",
        "log_index": known.index,
        "made_at": known.made_at,
        "max_parallel": known.max_parallel,
        "cost_before": known.cost_before,
        "cost_after": known.cost_after,
        **{state: known.count(state) for state in ("waiting", "moving", "moved", "dropped")},
        "moves": [
            _move_view(move.what, state, address)
            | {"state": move.state}
            | ({"reason": move.reason} if move.reason else {})
            for move in known.moves
        ],
    }


def _describe_rebalance(source: Source, _: Question) -> RebalanceView:
    return cast(RebalanceView, rebalance_view(source.state, source.address))


REBALANCE = QuestionKind("rebalance", _describe_rebalance)
