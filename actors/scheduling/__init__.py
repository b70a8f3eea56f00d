"""Decides what to start, stop and move, and on which nodes. Pure functions of the replicated state."""

from typing import TYPE_CHECKING

from ..state.queries.waiting_reasons import Explanation, explain, why_update_waits
from .placement.fleet import Fleet, Reservation
from .placement.free_slots import spread, take_away
from .placement.scored_placer import PROFILES, Placed, Placer, Unplaced
from .reconcile import plan_call, plan_repair

if TYPE_CHECKING:
    from .rebalancing.cluster_plan import EvenPlan, even_plan
    from .rebalancing.reassignment import (
        Balance,
        Move,
        Reassignment,
        RebalancePlan,
        even_fleet,
        plan_rebalance,
        steps,
    )
else:

    def __getattr__(name):  # Rebalancing is loaded on first use, because most servers never need it.
        if name not in __all__:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        from .rebalancing import cluster_plan, reassignment

        return getattr(cluster_plan if name in ("EvenPlan", "even_plan") else reassignment, name)


__all__ = [
    "PROFILES",
    "Balance",
    "EvenPlan",
    "Explanation",
    "Fleet",
    "Move",
    "Placed",
    "Placer",
    "Reassignment",
    "RebalancePlan",
    "Reservation",
    "Unplaced",
    "even_fleet",
    "even_plan",
    "explain",
    "plan_call",
    "plan_rebalance",
    "plan_repair",
    "spread",
    "steps",
    "take_away",
    "why_update_waits",
]
