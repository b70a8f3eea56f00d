"""Decides what to start, stop and move, and on which nodes. Pure functions of the replicated state."""

from ..state.queries.waiting_reasons import Explanation, explain, why_update_waits
from .placement.fleet import Fleet, Reservation
from .placement.free_slots import spread, take_away
from .placement.scored_placer import PROFILES, Placed, Placer, Unplaced
from .reconcile import plan_call, plan_repair
lazy from .rebalancing.cluster_plan import EvenPlan, even_plan
lazy from .rebalancing.reassignment import Balance, Move, Reassignment, RebalancePlan, even_fleet, plan_rebalance, steps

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
