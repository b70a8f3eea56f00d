"""The parts of an answer about a service that describe its usage, and decisions based on usage or time."""

from typing import cast

from ...responses import AutoscaleView, CronView, ServiceDetail
from ...state.machine import ClusterState
from ...state.values.records import CronStatus, ServiceRecord
from ..services.cron_schedules import WrongSchedule, shown
lazy from ..loop import ControlLoop


def add_usage_and_schedule(
    view: ServiceDetail, state: ClusterState, record: ServiceRecord, loop: ControlLoop | None
) -> None:
    """Add the service's usage, autoscaling and cron schedule, as far as it has them."""
    used = None if loop is None else loop.controllers.usage.of_service(record.name)
    if used is not None:
        view["usage"] = used.view()
    if record.spec.autoscale is not None:
        view["autoscale"] = _autoscale_view(state, record, loop)
    if record.spec.is_cron:
        view["cron"] = _cron_view(state, record, loop)


def _cron_view(state: ClusterState, record: ServiceRecord, loop: ControlLoop | None) -> CronView:
    cron = record.cron or CronStatus()
    value = cast(CronView, {} if loop is None else loop.controllers.cron.view(record))
    value |= {"last_run": None, "runs": cron.runs, "left_out": cron.left_out, "missed": cron.missed}
    if cron.run_ms is not None:
        now_ms = state.clock_ms() if loop is None else loop.term.shown_ms()
        value["last_run"] = {
            "due": _format_due_time(cron.run_ms, record.spec.time_zone),
            "age_s": max(0, now_ms - cron.started_ms) / 1_000,
            "replicas": record.replicas,
            "completed": record.completed,
            "given_up": record.done - record.completed,
            "is_over": record.done == record.replicas,
        }
        if cron.blocked:
            value["blocked"] = cron.blocked
    return value


def _format_due_time(wall_ms: int, zone: str) -> str:
    try:
        return shown(wall_ms, zone)
    except WrongSchedule:
        return shown(wall_ms, "UTC")


def _autoscale_view(state: ClusterState, record: ServiceRecord, loop: ControlLoop | None) -> AutoscaleView:
    policy, last = record.spec.autoscale, record.scaled
    assert policy is not None
    now_ms = state.clock_ms() if loop is None else loop.term.shown_ms()
    return {
        "min": policy.min,
        "max": policy.max,
        "now": "" if loop is None else loop.controllers.autoscaler.last_reason(record.name),
        "last": None
        if last is None
        else {
            "was": last.was,
            "replicas": last.replicas,
            "why": last.why,
            "age_s": max(0, now_ms - last.at_ms) / 1_000,
        },
    }
