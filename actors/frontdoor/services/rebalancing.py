"""Rebalancing on request: gets a plan from the leader and, unless it is a dry run, adds its moves to the log."""

from functools import partial
from typing import Any, cast

import msgspec

from ...errors import InvalidRequest
from ...leader.answers.rebalancing import REBALANCE
from ...messages import Author, PlanRebalance
from ...requests import DescribeRebalance, RebalanceRequest
from ...responses import RebalancePlan, RebalanceView
from ...state.tables.rebalance import MOST_MOVES, MOST_PARALLEL
from ...state.values import commands
from ...system import Promise
from ..base.part import Part, handles

PLAN_S = 8.0
"""How long a plan may take. Large clusters are searched in steps."""


class Rebalancing(Part):
    """The rebalances of one cluster, for clients."""

    @handles(RebalanceRequest)
    def request(self, request: RebalanceRequest) -> Promise[RebalancePlan]:
        """Return a plan. Unless it is a dry run, its moves start, and the answer contains their log index."""
        for field, value, most in (
            ("max_moves", request.max_moves, MOST_MOVES),
            ("max_parallel", request.max_parallel, MOST_PARALLEL),
        ):
            if not 1 <= value <= most:
                raise InvalidRequest(f"{value} is out of range", path=f"$.{field}", hint=f"use 1 to {most}")

        def start_if_wanted(planned: dict[str, Any]) -> Promise[RebalancePlan] | RebalancePlan:
            moves = planned.pop("plan")
            options = {"max_parallel": request.max_parallel, "dry_run": request.dry_run}
            plan = cast(RebalancePlan, {"state": "planned" if moves else "even"} | planned | options)
            return plan if request.dry_run or not moves else self._start(plan, moves, request.by)

        question = partial(PlanRebalance, max_moves=request.max_moves)
        return self._questions.ask_leader_with(question, PLAN_S).then(start_if_wanted)

    def _start(self, plan: RebalancePlan, moves: Any, by: Author) -> Promise[RebalancePlan]:
        command = commands.StartRebalance(
            made_at=plan["made_at"],
            max_parallel=plan["max_parallel"],
            cost_before=plan["cost_before"],
            cost_after=plan["cost_after"],
            moves=msgspec.convert(moves, tuple[commands.RebalanceMove, ...]),
        )
        started = self._sender.change(command, by)
        return started.then(lambda logged: plan | {"state": "running", "log_index": logged["log_index"]})

    @handles(DescribeRebalance)
    def describe(self, _: DescribeRebalance) -> Promise[RebalanceView]:
        return self._questions.ask_leader(REBALANCE())
