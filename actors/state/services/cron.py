"""Cron services: handles a run that is due while the previous one has not finished.

Members do not need to know the time or time zones to agree on this, because the leader reports which times have come.
"""

from shlex import quote

import msgspec

from ..rules import Rules
from ..tables import exit_history, restarts
from ..tables.cluster_tables import ClusterTables, Handlers
from ..tables.services import Service
from ..values import commands as c
from ..values.changes import Change
from ..values.records import CronStatus, Outcome, Refused
from .order.older_order import adopt_newest_version

DURATIONS_KEPT = 10


def run_due(tables: ClusterTables, change: Change, command: c.RunDue) -> Outcome:
    """Record that scheduled times of a service have been reached, and start the run that is due."""
    service = tables.services.known(command.name)
    if not service.spec.is_cron or service.version != command.version:
        reason = f"{command.name} is at version {service.version}; this was decided on version {command.version}"
        raise Refused("stale-version", reason)
    if service.is_stopped:
        return Outcome(duplicate=True, version=service.version)
    cron = service.cron or CronStatus()
    if cron.decided_ms is not None and command.up_to_ms <= cron.decided_ms:
        if not command.is_reset or command.up_to_ms == cron.decided_ms:
            return Outcome(duplicate=True, version=service.version)
        change.emit("cron-reset", service=service.name, decided_ms=cron.decided_ms, up_to_ms=command.up_to_ms)
    service.cron = msgspec.structs.replace(cron, decided_ms=command.up_to_ms, missed=cron.missed + command.missed)
    if command.missed:
        change.emit("cron-missed", service=service.name, missed=command.missed, up_to_ms=command.up_to_ms)
    if command.run_ms is not None:
        _run(tables, change, service, command.run_ms)
    return Outcome(services=True, version=service.version)


def run_now(tables: ClusterTables, change: Change, command: c.RunNow) -> Outcome:
    """Start an extra run at a user's request, outside the schedule."""
    service = tables.services.known(command.name)
    if command.version is not None and command.version != service.version:
        reason = f"{command.name} is at version {service.version}, not {command.version}"
        raise Refused("stale-version", f"{reason}; read it again before you run it")
    if not service.spec.is_cron:
        reason = f"{command.name} is {service.spec.mode} and has no schedule"
        raise Refused("no-cron", f"{reason}; to run a command once, use `raftyard run`")
    if service.is_stopped:
        raise Refused("no-replicas", f"{command.name} is stopped; start it first")
    if not service.spec.replicas:
        raise Refused("no-replicas", f"{command.name} has 0 replicas; give it 1 or more")
    left = _unfinished(tables, service)
    if left and service.spec.overlap == "forbid":
        reason = f"{left} of {service.replicas} replicas of the previous run have not finished"
        advice = f"wait for them, replace them with `raftyard restart {quote(command.name)}`, or set overlap to allow"
        raise Refused("overlap", f"{reason}; {advice}")
    service.cron = service.cron or CronStatus()
    _run(tables, change, service, command.now_ms)
    return Outcome(services=True, version=service.version)


def replace_run(tables: ClusterTables, change: Change, service: Service) -> None:
    """Stop the run that is in progress, and start a new one. Raises Refused."""
    cron = service.cron
    if cron is None or service.replicas == service.done or tables.rules < Rules.REPLICAS_RESTART_ALONE:
        reason = f"{service.name} runs on a schedule, and has no run to replace"
        raise Refused("invalid", f"{reason}; to start one now, run `raftyard service run {quote(service.name)}`")
    _run(tables, change, service, change.at_ms or cron.decided_ms or 0, replaces=True)


def _unfinished(tables: ClusterTables, service: Service) -> int:
    """The replicas of the previous run that have not finished. With `forbid`, this is 0 if all of them have failed
    and wait for their restart. Otherwise, a run that always fails would prevent all later ones."""
    left = service.replicas - service.done
    fails = left == service.held - service.done
    return 0 if tables.rules >= Rules.FAILING_CRON_RUNS_YIELD and service.spec.overlap == "forbid" and fails else left


def _run(tables: ClusterTables, change: Change, service: Service, run_ms: int, *, replaces: bool = False) -> None:
    """Start a run, unless an unfinished earlier run prevents it. With `replaces`, the earlier run is stopped
    instead."""
    spec, cron = service.spec, service.cron
    assert cron is not None
    left = _unfinished(tables, service)
    is_counted = tables.rules >= Rules.RUNS_AND_KILLS_ARE_COUNTED
    if left and spec.overlap == "forbid" and not replaces:
        service.cron = msgspec.structs.replace(cron, left_out=cron.left_out + 1, blocked=cron.blocked + is_counted)
        reason = f"{left} of {service.replicas} replicas of the previous run have not finished"
        change.emit("cron-left-out", service=service.name, due_ms=run_ms, reason=reason)
        return
    if is_counted and service.completed and service.done == service.replicas:
        cron = _with_duration(cron, service)
    if left and (replaces or spec.overlap == "replace"):
        tables.stop_all(change, service)
        left = 0
    if service.admitted:
        service.template = service.admitted
    elif service.follows_older_order and service.template != service.version:
        adopt_newest_version(tables, service)
    service.set_restarts(restarts.not_done(service.restarts) if left else b"")
    service.set_replicas(left + spec.replicas)
    service.cron = msgspec.structs.replace(
        cron, run_ms=run_ms, started_ms=tables.clock_ms, runs=cron.runs + 1, blocked=0
    )
    tables.mark_for_recount((service.number,))
    tables.services.settle(service)
    change.emit("cron-run", service=service.name, due_ms=run_ms, replicas=spec.replicas)


def _with_duration(cron: CronStatus, service: Service) -> CronStatus:
    """Record the duration of the last run, which has completed."""
    ended_ms = max([past.at_ms for past in exit_history.newest(service.history, 1)], default=0)
    durations_ms = (*cron.durations_ms, max(0, ended_ms - cron.started_ms))
    return msgspec.structs.replace(cron, durations_ms=durations_ms[-DURATIONS_KEPT:])


HANDLERS: Handlers = {c.RunDue: run_due, c.RunNow: run_now}
