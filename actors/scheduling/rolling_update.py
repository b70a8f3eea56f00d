"""Determines the next step of a rolling update: which replicas of an older template leave, and how many new ones
start.

Everything follows from the current tasks. Replacements in progress count towards `parallelism`, so a new leader
continues where the previous one stopped. The first new container or process stays in progress for its `monitor` time.
"""

from collections.abc import Mapping

import msgspec

from ..state.machine import ClusterState
from ..state.services.updates import may_stop_first
from ..state.specs.service import UpdatePolicy
from ..state.tables import restarts
from ..state.tables.services import at_a_time
from ..state.tables.tasks import NO_TASKS, Tasks
from ..state.values.records import ServiceRecord
from .unfinished_starts import spared_by_rollback


class UpdateStep(msgspec.Struct, frozen=True, kw_only=True):
    """The next step of an update. `leaves` are the tasks that leave now, and `in_turn` all tasks that are still to be
    replaced, in order. With start-first, there may be `extra` replicas in addition to the desired number, and `starts`
    of them start now.

    With stop-first, the tasks that leave also depend on the room for new ones: up to `at_most` tasks of `in_turn` leave
    now, minus as many of the `missing` replicas as can be placed.

    may_stop_first: start-first is only a default, so old replicas make room if there is none. beside: the old replicas
    next to which a canary should start.
    """

    leaves: Tasks = NO_TASKS
    extra: int = 0
    starts: int = 0
    in_turn: Tasks = NO_TASKS
    at_most: int = 0
    missing: int = 0
    may_stop_first: bool = False
    beside: Tasks = NO_TASKS


def next_step(
    state: ClusterState,
    record: ServiceRecord,
    replicas: int,
    tasks: Tasks,
    alive: Tasks,
    now_ms: int,
    visits: Mapping[int, int] | None = None,
) -> UpdateStep:
    """Decide the next step of a service's update.

    tasks: its tasks that should run, by slot. alive: the tasks that are neither lost nor leaving. visits: its recent
    requests, by the number of the node."""
    update = state.active_update(record.name)
    if update is None:
        return UpdateStep(extra=_count_held_canaries(record, alive))
    if state.has_waiting_version(record.name):
        return UpdateStep(leaves=alive if state.is_in_way_of_step(record.name) else NO_TASKS)
    at_once = update.parallelism or replicas
    if returning := state.count_returning(record.name):
        return UpdateStep(leaves=_select_overtaken(state, record, alive), extra=at_once, starts=returning)
    old = _in_order(state, record, outdated(state, record, alive), visits)
    if not old:
        return UpdateStep()
    new = alive.of_version(record.template)
    done = len(rested(new, update, now_ms)) if state.canary_ms(record, now_ms) is None else 0
    under_way = len(new) - done
    desired = replicas - record.done
    if state.starts_first(record.name):
        starts = max(0, min(at_once - under_way, desired - len(new)))
        leaves = old.first(len(old) + done - desired)
        return UpdateStep(
            leaves=leaves,
            extra=at_once,
            starts=starts,
            in_turn=old,
            may_stop_first=may_stop_first(record) and not (under_way or leaves) and len(alive) >= desired,
            beside=old.running() if not new and record.replacement.has_canary else NO_TASKS,
        )
    missing = max(0, at_a_time(record.spec, desired) - len(alive))
    # A replica that failed and waits for its restart counts as in progress. One that cannot be placed delays no
    # others.
    crashed = min(missing, waiting_for_restart(state, record.name, tasks))
    if spared := spared_by_rollback(state, record, old):
        old = _in_order(state, record, old - spared, visits)
    return UpdateStep(in_turn=old, at_most=at_once - under_way - crashed, missing=missing - crashed)


def _select_overtaken(state: ClusterState, record: ServiceRecord, alive: Tasks) -> Tasks:
    """Select the replicas of overtaken updates that have not begun to serve."""
    previous = state.service_table().known(record.name).previous
    assert previous is not None, "replicas only return if there is a previous version"
    overtaken = outdated(state, record, alive).not_of_version(previous[0])
    return overtaken - overtaken.running()


def _count_held_canaries(record: ServiceRecord, alive: Tasks) -> int:
    """Count the new replicas that stay beside the old ones because a user has paused the update to look at them."""
    if record.update is None or not record.update.is_paused_update or record.update.failures:
        return 0
    if not record.replacement.has_canary:
        return 0
    new = alive.of_version(record.template)
    return min(len(new), record.spec.update.parallelism or record.replicas) if len(new) < len(alive) else 0


def _in_order(state: ClusterState, record: ServiceRecord, old: Tasks, visits: Mapping[int, int] | None) -> Tasks:
    """Sort old replicas in the order of their replacement: replicas on broken hosts, replicas that are not running, the
    canary of an overtaken release, then by the number of visitors, and then by slot."""
    if visits:
        old = old.by_node_weight(visits)
    if record.replacement.has_canary:
        old = old[(-old.versions).argsort(kind="stable")]
    old, table = old.running_last(), state.node_table()
    if not table.unwell:
        return old
    return old[(~table.with_health("broken"))[old.nodes].argsort(kind="stable")]


def outdated(state: ClusterState, record: ServiceRecord, tasks: Tasks) -> Tasks:
    """Select the tasks of another template that can be replaced. A global service's replicas cannot be replaced while
    their nodes are paused or broken. Replicas with data keep running on a broken node, where no successor could
    start."""
    old, table = tasks.not_of_version(record.template), state.node_table()
    if table.unwell and state.service_table().all[record.number].is_bound_to_data:
        old = old.on(~table.with_health("broken"))
    return old.on(~table.paused) if record.spec.is_global else old


def rested(tasks: Tasks, policy: UpdatePolicy, now_ms: int) -> Tasks:
    """Select the tasks that have run for the delay between two replacements."""
    return tasks.running().unchanged_for(policy.delay_s * 1_000, now_ms)


def waiting_for_restart(state: ClusterState, name: str, tasks: Tasks) -> int:
    """The number of slots that wait for their restart, and have none of these tasks."""
    slots = restarts.slots_of(state.restarts(name), restarts.WAITS)
    return len(slots) - len(tasks.in_slots(slots))
