"""Applies the task states that agents report, for all tasks at once.

A task that has ended by itself is recorded, counts against an update, and gets a time for its restart."""

from collections import Counter

import msgspec
import numpy as np

from ..older_rollbacks import deployments
from ..rules import Rules
from ..services import host_faults, jobs, like_compose, outcomes, served, updates
from ..services.order import older_order, withdrawals
from ..services.starts import evidence
from ..specs.service import restart_of
from ..tables import exit_history, restarts, resting_slots, version_that_ran, volume_places
from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service, is_completed
from ..tables.tasks import Tasks, TaskTable
from ..values.changes import Change
from ..values.number_runs import Ints, Mask, are_among, expand, find_bounds
from ..values.task_states import NUMBERS, RUNNING, STATES, TaskState
from ..volumes import known_data, moves as volume_move_commands

_ENDED = int(TaskState.COMPLETE)
"""The first state of tasks that have ended."""
_IS_STATE = np.zeros(max(NUMBERS) + 1, dtype=bool)
"""bool[number]: whether this number is a valid task state."""
_IS_STATE[sorted(NUMBERS)] = True


def take_reports(tables: ClusterTables, change: Change, reports: list[tuple[int, Ints]]) -> bool:
    """Advance tasks to the reported states. Each report is the number of a node, and its rows (first task ID, count,
    state). Returns whether a task has ended unexpectedly."""
    reported, states = _newer_states(tables.tasks, reports)
    were_running, age_ms = reported.states == RUNNING, tables.clock_ms - reported.updated_ms
    for changed, sign in (((states == RUNNING) & ~were_running, +1), (were_running, -1)):
        if replicas := reported[changed].desired():
            tables.count_running(replicas.on(tables.nodes.ready), sign)
    tables.tasks.set_state(reported, states, tables.clock_ms)
    if tables.rules >= Rules.LOST_REPLICAS_RETURN:
        version_that_ran.record_starts(tables, reported)
    if tables.volumes.places:
        volume_places.take_report(tables, reported)
        volume_move_commands.take_report(tables, change, reported)
        known_data.record_data(tables, reported)
    if tables.rules >= Rules.CONTAINERS_ARE_LIKE_COMPOSE and tables.nodes.has_real:
        running = reported.desired().running()
        like_compose.note_running(tables, change, running)
        resting_slots.forget_running(tables, change, running)
    is_failed = (states >= _ENDED) & (reported.desired_states == RUNNING)
    failed = reported[is_failed]
    if failed:
        _take_failed(tables, change, failed, were_running[is_failed], age_ms[is_failed])
    for number, reached in _counted(reported.nodes, states).items():
        change.emit("tasks-reported", name=tables.nodes.records[number].name, states=reached)
    tables.forget_tasks(change, reported[states >= _ENDED])
    return bool(failed)


def _newer_states(table: TaskTable, reports: list[tuple[int, Ints]]) -> tuple[Tasks, Ints]:
    """Return the tasks whose state the reports advance, each once, with the latest reported state. A node can only
    report on its own tasks."""
    numbers = np.array([number for number, _ in reports]).repeat([len(runs) for _, runs in reports])
    runs = np.concatenate([runs for _, runs in reports])
    told = runs[:, 2]
    usable = (told >= 0) & (told < _IS_STATE.size)
    usable[usable] = _IS_STATE[told[usable]]
    first, count, state = runs[usable].T
    low, many = table.between(first, count)
    rows, states, numbers = expand(low, many), state.repeat(many), numbers[usable].repeat(many)
    forward = (table.node[rows] == numbers) & (states > table.state[rows])
    rows, states = rows[forward], states[forward]
    order = np.lexsort((states, rows))
    rows, states = rows[order], states[order]
    last = find_bounds(rows[1:] != rows[:-1])[1 : rows.size + 1] - 1
    return Tasks(table, rows[last]), states[last]


def _take_failed(tables: ClusterTables, change: Change, failed: Tasks, were_running: Mask, age_ms: Ints) -> None:
    """Handle tasks that have ended although they should run. `age_ms` is how long each was in its previous state."""
    change.touch(failed.node_numbers())
    services = failed.services
    reached = _counted(services, failed.states)
    for number, many, runs in failed.runs_by_service():
        name = tables.services.all[number].name
        change.emit_runs("tasks-ended", runs, service=name, replicas=many, states=reached[number])
    for number in reached:
        service, mine = tables.services.all[number], services == number
        is_early = ~were_running | (age_ms <= updates.policy_of(service).monitor_s * 1_000)
        host_faults.excuse_failures(tables, service, failed[mine & is_early])
        failures = updates.failures_among(failed[mine & is_early], service, tables.rules)
        _record(tables, service, failed[mine], (were_running * age_ms)[mine])
        resting_slots.record_ends(tables, change, service, failed[mine])
        jobs.resume_if_completed(tables, change, service, failed[mine])
        has_lasted = service.update is None and not service.spec.is_job and bool((mine & ~is_early).any())
        if has_lasted or (service.spec.is_job and is_completed(service) and not service.has_paused_update):
            served.mark_served(service)
            deployments.record_success(tables, service)
        crashed = mine & (failed.states == TaskState.FAILED) & (failed.versions == service.template)
        if crashed.any() and not service.stopped_slots:
            outcomes.record_crashes(tables, service, int(crashed.sum()), int((were_running * age_ms)[crashed].max()))
        if service.spec.is_cron and tables.rules >= Rules.SUCCESS_NEEDS_EVIDENCE:
            outcomes.record_outcome(tables, service)  # Its history only keeps the last runs.
        load, template = service.spec.simulate, service.template
        updates.count_failures(service, change, failures, tables.clock_ms, keeps_count=bool(tables.rules))
        if not service.follows_older_order:
            withdrawals.withdraw_if_rolled_back(tables, change, service, template)
        elif failures:
            older_order.withdraw_waiting_updates(tables, change, service)
        tables.tell_load(change, service, load)
        tables.mark_for_recount((number,))


def _record(tables: ClusterTables, service: Service, ended: Tasks, ran_ms: Ints) -> None:
    """Record tasks that have ended by themselves, each after running for `ran_ms`, and when their slots restart."""
    slots, states, now_ms = ended.slots, ended.states, tables.clock_ms
    service.history = exit_history.added(service.history, ended, states, now_ms)
    if tables.rules >= Rules.SERVICES_SPREAD_AGAIN and _were_surplus(tables, service, ended):
        return
    # Overlapping runs of a cron service may have different templates, and all of them count.
    # While an update is paused, so do the tasks of the previous version.
    keeps_all = service.spec.is_cron or (tables.rules >= Rules.PAUSED_UPDATES_STOP and service.has_paused_update)
    current = (ended.versions == service.template) | keeps_all
    if tables.rules >= Rules.INTERRUPTED_REPLICAS_RESTART:
        stopped = current & (states == TaskState.SHUTDOWN)
        if stopped.any():
            service.set_restarts(restarts.interrupted(service.restarts, slots[stopped], now_ms))
            current &= ~stopped
    if version_that_ran.restarts_during_hold(tables, service):
        _delay_restarts(tables, service, ended, ran_ms)
        return
    if not current.any():
        return
    slots, succeeded, ran_ms = slots[current], states[current] == TaskState.COMPLETE, ran_ms[current]
    spec = service.spec
    policy = restart_of(spec, is_real=bool(ended.on(tables.nodes.is_real)))
    policy = evidence.without_hiding_restart(service, policy)
    if not tables.rules:
        service.set_restarts(restarts.ended(service.restarts, slots, succeeded, ran_ms, policy, spec.is_job, now_ms))
        return
    by_itself = np.ones(succeeded.size, dtype=bool)
    if tables.rules >= Rules.INTERRUPTED_REPLICAS_RESTART and policy.condition == "none":
        # Without an exit code, it has never run, was unhealthy, or was removed.
        others = [exit.task for exit in service.exits if exit.code is None]
        by_itself = ~are_among(ended.ids[current], np.array(others, dtype=np.int64))
    again = msgspec.structs.replace(policy, condition="on-failure")
    for mine, its_policy in ((by_itself, policy), (~by_itself, again)):
        if not mine.any():
            continue
        known, recent = restarts.ended_in_window(
            service.restarts,
            service.recent,
            slots[mine],
            succeeded[mine],
            ran_ms[mine],
            its_policy,
            spec.restart.reset_s,
            spec.is_job,
            now_ms,
        )
        service.set_restarts(known)
        service.recent = recent


def _delay_restarts(tables: ClusterTables, service: Service, ended: Tasks, ran_ms: Ints) -> None:
    """Delay the restarts of replicas that have ended while an update is held. Their slots are never given up, because
    the new version needs them. `version_that_ran.py` decides whether the old one returns."""
    policy = restart_of(service.spec, is_real=bool(ended.on(tables.nodes.is_real)))
    policy = msgspec.structs.replace(policy, condition="any", max_attempts=0)
    by_itself = ended.states != TaskState.SHUTDOWN
    rows = restarts.interrupted(service.restarts, ended.slots[~by_itself], tables.clock_ms)
    slots, succeeded = ended.slots[by_itself], ended.states[by_itself] == TaskState.COMPLETE
    service.set_restarts(restarts.ended(rows, slots, succeeded, ran_ms[by_itself], policy, False, tables.clock_ms))


def _were_surplus(tables: ClusterTables, service: Service, ended: Tasks) -> bool:
    """Whether the service has enough containers or processes without these, and none of them has to be replaced."""
    is_updating = service.update is not None and service.update.completed_ms is None
    if service.spec.mode != "replicated" or is_updating or service.misplaced or not ended.on(tables.nodes.is_real):
        return False
    return len((tables.replicas_of(service) - ended).before(TaskState.COMPLETE)) >= service.replicas


def _counted(numbers: Ints, states: Ints) -> dict[int, dict[str, int]]:
    """Count the tasks by node or service number, in ascending order, and within each by the name of their state."""
    counts = Counter((numbers * _IS_STATE.size + states).tolist())
    found: dict[int, dict[str, int]] = {}
    for key, count in sorted(counts.items()):
        number, state = divmod(key, _IS_STATE.size)
        found.setdefault(number, {})[STATES[state].name] = count
    return found
