"""Predicts the effect of changes on a copy of the state, in steps, and copies it for backups.

No entries are applied while the state is being copied, because the copy must reflect a single moment. After that, the
plan and the cluster are independent.
"""

from collections import deque
from collections.abc import Generator
from typing import Protocol

import msgspec

from ....messages import DescribeState, Message, NodeAnswer, PlanRebalance
from ....scheduling.preview.local_images import LocalImages
from ....scheduling.preview.plan_requests import (
    LossPlanRequest,
    StackPlanRequest,
    SurvivalPlanRequest,
)
from ....state.forks import fork_slices
from ....state.specs.redaction import spec_view
from ....state.views import Address
from ...leading_node import LeadingNode
from ...loop import ControlLoop
from ..cluster import COPY
from ..copies import pool_conditions
from ..kinds import Value
from ..rebalancing import even_plan_view
from ..replacements import view_replacement
from ..stacks import list_planned_dangers
from ..standbys import database_conditions
from .standby_plans import plan_with_standbys, survival_with_standbys
from .state_copies import BackupCopies
lazy from ....scheduling.preview.effects import Planned, ServicePlanned, plan_slices
lazy from ....scheduling.preview.survival import Survival, survival_slices
lazy from ....scheduling.rebalancing.cluster_plan import even_slices

MAX_WAITING_PLANS = 8
"""Each plan needs a copy of the state, so plans are computed one after the other."""
MAX_SHOWN = 100
"""The maximum number of services in an answer, and of nodes for each. Others are only counted."""
MAX_STEPS_SHOWN = 20


class _Leader(LeadingNode, Protocol):
    loop: ControlLoop | None


class PlanMore(Message, frozen=True, kw_only=True, gc=False):
    """Sent by the node to itself to continue with the current plan."""


class Previews:
    """The plans that were requested from one node, in order."""

    def __init__(self, leader: _Leader) -> None:
        self._leader = leader
        self._waiting: deque[DescribeState | PlanRebalance] = deque()
        self._slices: Generator[None, None, Value] | None = None
        self.copies = BackupCopies(leader)

    def queue_plan(self, asked: DescribeState | PlanRebalance) -> None:
        """Compute the plan for this question when it is next in the queue."""
        if len(self._waiting) >= MAX_WAITING_PLANS:
            self._send_answer(asked, {"busy": len(self._waiting)})
            return
        self._waiting.append(asked)
        if len(self._waiting) == 1:
            self._schedule_step()

    def compute_step(self, _: PlanMore) -> None:
        """Compute one step."""
        if not self._waiting:
            return
        if self._slices is None:
            self._slices = self._compute_plan(self._waiting[0])
        try:
            next(self._slices)
        except StopIteration as end:
            self._finish_plan(end.value)
        except Exception as error:
            self._leader.context.log.exception("no plan made cluster=%s", self._leader.cluster)
            self._finish_plan({"failed": repr(error)})
        else:
            self._schedule_step()

    def _finish_plan(self, value: Value) -> None:
        self._slices = None
        self._send_answer(self._waiting.popleft(), value)
        if self._waiting:
            self._schedule_step()

    def _schedule_step(self) -> None:
        self._leader.to_self(PlanMore())

    def _send_answer(self, asked: DescribeState | PlanRebalance, value: Value) -> None:
        # Moves are only answered with a complete plan. After an error, the front door asks again.
        error = None if isinstance(asked, DescribeState) or "plan" in value else str(value)
        if asked.reply_to is not None:
            answer = NodeAnswer(ref=asked.ref, node=self._leader.node, value=value, error=error)
            self._leader.context.send(asked.reply_to, answer)

    def _compute_plan(self, asked: DescribeState | PlanRebalance) -> Generator[None, None, Value]:
        leader = self._leader
        if isinstance(asked, PlanRebalance):
            plan = yield from even_slices(leader.state, asked.max_moves)
            return even_plan_view(plan, leader.state, leader.address_of)
        if asked.question.about == COPY.about:
            return (yield from self.copies.copy_state())
        plan_request = asked.question.of
        assert plan_request is not None, "a question about a plan contains the plan request"
        databases = database_conditions(leader.state, leader.loop)
        pools = pool_conditions(leader.state, leader.loop)
        heirs = {condition.pool.stack: [heir.engine for heir in condition.heirs] for condition in pools}
        images = LocalImages() if leader.loop is None else leader.loop.controllers.spare_images.describe_images()
        leader.hold_applying()
        try:
            copy = yield from fork_slices(leader.state)
        finally:
            leader.resume_applying()
        term, loop = leader.raft.term, leader.loop
        now_ms = copy.clock_ms() if loop is None else loop.term.clock_ms()
        measured = None if loop is None else loop.controllers.usage.measured
        if isinstance(plan_request, SurvivalPlanRequest):
            survival = yield from survival_slices(copy, term, now_ms, measured, images, heirs)
            survival = survival_with_standbys(survival, databases)
            return survival_view(survival, leader.address_of) | {"voters": self._count_voters(1)}
        known = copy.stack(plan_request.name) if isinstance(plan_request, StackPlanRequest) else None
        dangers = list_planned_dangers(copy, plan_request)
        planned = yield from plan_slices(copy, plan_request, term, now_ms, measured, heirs)
        if isinstance(plan_request, LossPlanRequest):
            planned = images.correct_plan(planned, plan_request.nodes)
        value = plan_view(plan_with_standbys(planned, plan_request, databases), leader.address_of)
        if isinstance(plan_request, StackPlanRequest) and planned.refusal is None:
            value["version"] = 0 if known is None else known.version
        if dangers and planned.refusal is None:
            value["dangers"] = dangers
        if isinstance(plan_request, LossPlanRequest) and planned.refusal is None:
            voters = leader.raft.membership.names.voters
            value["voters"] = self._count_voters(sum(voter in plan_request.nodes for voter in voters))
        return value

    def _count_voters(self, lost: int) -> Value:
        """Count the voters that would remain, and say whether they are a majority."""
        count = len(self._leader.raft.membership.voters)
        return {"count": count, "left": count - lost, "is_majority": count - lost > count // 2}


def survival_view(survival: Survival, address: Address) -> Value:
    """Convert the report to values that are ready for JSON."""
    return {
        "index": survival.made_at,
        "summary": {
            "nodes": survival.nodes,
            "survivable": survival.survivable,
            "not_survivable": len(survival.losses),
            "not_looked_at": len(survival.unknown),
        },
        "losses": [
            {
                "node": address(loss.node),
                "waits": loss.waits,
                "services": dict(loss.services[:MAX_SHOWN]),
            }
            for loss in survival.losses[:MAX_SHOWN]
        ],
        "not_looked_at": [address(node) for node in survival.unknown[:MAX_SHOWN]],
    }


def plan_view(planned: Planned, address: Address) -> Value:
    """Convert the plan to values that are ready for JSON. Shorten long lists, and count the omitted items."""
    if planned.refusal is not None:
        return {"refused": {"code": planned.refusal.code, "reason": planned.refusal.reason}}
    services, steps = planned.services, planned.steps
    nodes = {node for service in services for node, _, _ in service.nodes}
    summary = {
        field: sum(getattr(service, field) for service in services)
        for field in ("starts", "stops", "moves", "replaces", "keeps", "waits")
    }
    return {
        "index": planned.made_at,
        "summary": summary
        | {
            "waited": sum(service.waited for service in services),
            "services": len(services),
            "nodes": len(nodes),
            "steps": len(steps),
            "takes_s": steps[-1].at_ms / 1_000 if steps else 0.0,
        },
        "services": [_planned_service_view(service, address) for service in services[:MAX_SHOWN]],
        "services_not_shown": max(0, len(services) - MAX_SHOWN),
        "steps": [
            {
                "at_s": step.at_ms / 1_000,
                "starts": step.starts,
                "stops": step.stops,
                "services": list(step.services[:MAX_STEPS_SHOWN]),
            }
            for step in steps[:MAX_STEPS_SHOWN]
        ],
        "is_complete": planned.is_complete,
    }


def _planned_service_view(service: ServicePlanned, address: Address) -> Value:
    before, after = service.before, service.after
    view: Value = {
        "name": service.name,
        "version": 0 if before is None else before.version,
        "is_new": before is None,
        "is_removed": after is None,
        "replicas": {
            "before": 0 if before is None else before.replicas,
            "after": 0 if after is None else after.replicas,
        },
        "changes": [msgspec.to_builtins(change) for change in service.changes],
    }
    view |= {
        field: getattr(service, field) for field in ("starts", "stops", "moves", "replaces", "keeps", "waits", "waited")
    }
    view["nodes"] = {
        address(node): {"starts": starts, "stops": stops} for node, starts, stops in service.nodes[:MAX_SHOWN]
    }
    view["nodes_not_shown"] = max(0, len(service.nodes) - MAX_SHOWN)
    if service.preempted_by:
        view["preempted_by"] = dict(service.preempted_by)
    if before is None and after is not None:
        view["spec"] = spec_view(after.spec)
    if service.image:
        view["image"] = service.image
    if service.replacement is not None:
        view["replacement"] = view_replacement(service.replacement)
    if service.interruption:
        view["interruption"] = service.interruption
    if service.reason:
        view["reason"] = service.reason
    if service.waits:
        view["waiting"] = {
            "replicas": service.waits,
            "summary": service.summary,
            "nodes": {address(node): why for node, why in service.failed_filters[:MAX_SHOWN]},
        }
    return view
