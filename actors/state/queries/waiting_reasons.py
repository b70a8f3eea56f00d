"""Why replicas wait, do not run, or are not updated. The causes and their sentences are in `causes/delays.py`.

Pending replicas are held back by another service, their data or their restart, or else no node can take them. `explain`
adds the reason of each node, which is the first filter in `state/tables/node_filters.py` that it fails.
"""

import math

import msgspec

from ...causes import delays
from ...causes.delays import Delay, Filter, NodeCounts
from ..admission.gate import as_admitted
from ..admission.starts import waits_to_start
from ..admission.waits import describe_waits
from ..services.updates import may_stop_first
from ..specs import constraints
from ..tables import exit_history
from ..tables.cluster_tables import ClusterTables
from ..tables.node_filters import NodeFilters
from ..tables.notices import notice_of
from ..tables.services import Service
from ..tables.tasks import Tasks
from ..values.records import Pending, ServiceRecord
from ..values.task_states import TaskState
from ..volumes.problems import cannot_leave, data_problem
from .pending_reasons import describe_last_exit, find_hold, why_pending
from .standbys import placed_database, why_members_stay
lazy from .queries import Queries

SLOW_MS = 10_000
"""Replicas that have been starting for this long are reported."""
MOST_NAMED = 10
"""The maximum number of services that a reason names. Each service could wait for hundreds."""


# for the whole service


def find_delay(service: Service, tables: ClusterTables, now_ms: int | None = None) -> Delay | None:
    """Find what keeps a service from running as it should.

    now_ms: the time on the cluster clock, if it is later than in the log.
    """
    if not service.pending:
        return _why_not_running(service, tables, now_ms)
    held_back = why_held_back(service, tables, now_ms)
    return why_pending(as_admitted(tables, service), tables, held_back, is_recorded=False)


def why_held_back(service: Service, tables: ClusterTables, now_ms: int | None = None) -> Delay | None:
    """What the replicas wait for if it is not room on a node: another service, their data, or their restart."""
    others = describe_waits(waits_to_start(tables, service), MOST_NAMED)
    service = as_admitted(tables, service)
    if not others and tables.template_number_to_start(service) is None:
        others = ("its update, which changes its volumes",)
    return find_hold(service, tables, others, now_ms, is_recorded=False)


def _why_not_running(service: Service, tables: ClusterTables, now_ms: int | None) -> Delay | None:
    """What prevents a service from running as it should, although no replica is pending."""
    if service.is_stopped:
        return None
    nodes, replicas = tables.nodes, max(service.replicas, service.placed)
    is_nowhere = service.spec.is_global and not service.replicas and not service.placed
    database = placed_database(tables.volumes, service.name)
    if database is not None and (why := why_members_stay(database, service, tables)):
        return why
    if service.misplaced and service.volumes and database is None:
        stays = cannot_leave(service, tables)
        if stays is not None:
            return delays.StaysWithData(count=service.misplaced, replicas=replicas, data=stays)
    if is_nowhere or (service.misplaced and database is None):
        filters = NodeFilters(tables.volumes, nodes.room(), service.located, lambda: tables.held(service))
        if is_nowhere or not filters.passed:
            count = 0 if is_nowhere else service.misplaced
            return delays.Unsuitable(count=count, replicas=replicas, nodes=NodeCounts(filters.counts()))
    data = data_problem(service, tables) if service.volumes else None
    if data is not None and data.kind == "divided":
        return delays.DataDivided(volume=data.volume, where=data.where)
    if given_up := service.done - service.completed:
        is_cron = service.spec.is_cron
        return delays.GivenUp(
            count=given_up, replicas=service.replicas, last=describe_last_exit(service), is_cron=is_cron
        )
    if not service.placed:
        return None
    now_ms = tables.clock_ms if now_ms is None else now_ms
    if tables.notices and (notice := notice_of(service, tables, now_ms)):
        return notice
    return _why_slow(service, tables, now_ms)


def _why_slow(service: Service, tables: ClusterTables, now_ms: int) -> Delay | None:
    """Find replicas that have been starting for a long time."""
    if tables.running.get(service.number) == service.placed:
        return None
    starting = tables.replicas_of(service).on(tables.nodes.ready).before(TaskState.RUNNING)
    longest_ms = now_ms - starting.first_change_ms() if starting else 0
    if longest_ms < SLOW_MS:
        return None
    # How another version has ended says nothing about this one.
    task = service.exits[-1].task if service.exits else None
    ended = [past for past in exit_history.newest(service.history, exit_history.EXITS_KEPT) if past.task == task]
    has_ended = any(starting.of_version(past.version).in_slots([past.slot]) for past in ended)
    last = describe_last_exit(service) if has_ended else ""
    return delays.SlowStart(count=len(starting), replicas=service.replicas, longest_s=longest_ms // 1_000, last=last)


# node by node


class Explanation(msgspec.Struct, frozen=True, kw_only=True):
    """Why the replicas of a service wait.

    `summary` counts nodes by the reason why they cannot take a replica. `nodes` contains the reason of each node, or of
    the nodes that joined first. If replicas do not wait for a node, `summary` says what they wait for, and `nodes` is
    empty."""

    pending: Pending
    summary: str
    nodes: tuple[tuple[str, str], ...]


def explain(state: Queries, service: str, most: int | None = None, now_ms: int | None = None) -> Explanation | None:
    """Why the replicas of a service wait. None if none waits or the service does not exist.

    most: the maximum number of nodes with individual reasons, or None for all. now_ms: the time on the cluster clock,
    if it is later than in the log.
    """
    record, pending = state.service(service), state.pending_of(service, now_ms)
    if record is None or pending is None:
        return None
    held_back = state.why_held_back(service, now_ms)
    if held_back:
        return Explanation(pending=pending, summary=str(held_back), nodes=())
    filters = _filters(state, record)
    nodes = tuple([(node.name, filters.reason(node)) for node in state.nodes()[:most]])
    return Explanation(pending=pending, summary=_summary(filters), nodes=nodes)


class Obstacle(msgspec.Struct, frozen=True, kw_only=True):
    """Why no node takes the waiting replicas of a service.

    `nodes` counts the nodes for each reason. `is_room` is true if only free slots are missing. `label` is a label that
    a constraint requires and no node has, as `name=value`.
    """

    nodes: NodeCounts
    is_room: bool = False
    label: str = ""


def obstacle(state: Queries, record: ServiceRecord, now_ms: int) -> Obstacle | None:
    """Find what keeps a service's replicas off all nodes. None if the wait ends by itself, or is for something other
    than a node."""
    if state.why_held_back(record.name, now_ms):
        return None
    delay = state.delay_of(record.name, now_ms) if record.pending else None
    delay = delay.delay if isinstance(delay, delays.Preempted) else delay
    if delay is None or isinstance(delay, delays.AboutToBePlaced):
        return None
    nodes = _all_nodes(_filters(state, record))
    return Obstacle(nodes=nodes, is_room=isinstance(delay, delays.NoRoom), label=_missing_label(state, record))


def is_held_up(state: Queries, service: str) -> bool:
    """Whether replicas of a service are waiting although a node could take one, and nothing else holds them back."""
    record = state.service(service)
    if record is None or not record.pending or state.why_held_back(service):
        return False
    return bool(_filters(state, record).passed)


def why_update_waits(state: Queries, service: str, now_ms: int | None = None) -> str:
    """Why an update does not continue: it waits for a job, for room, or for a new replica to run. Otherwise empty."""
    return str(find_update_delay(state, service, now_ms) or "")


def find_update_delay(state: Queries, service: str, now_ms: int | None = None) -> Delay | None:
    """Find the cause that `why_update_waits` describes."""
    record, policy = state.service(service), state.active_update(service)
    if record is None or policy is None:
        return None
    if jobs := state.waits_for(service):
        return delays.UpdateWaitsForJobs(jobs)
    replicas = state.desired_tasks(service)
    new = replicas.of_version(record.template)
    now_ms = state.clock_ms() if now_ms is None else now_ms
    starting = new.before(TaskState.RUNNING)
    longest_ms = now_ms - starting.first_change_ms() if starting else 0
    if longest_ms >= SLOW_MS:
        return delays.SlowUpdate(count=len(starting), longest_s=longest_ms // 1_000)
    if len(new) == len(replicas):
        return None if record.pending else state.delay_of(service, now_ms)
    if new and (canary_ms := state.canary_ms(record, now_ms)) is not None:
        return None if math.isinf(canary_ms) else delays.Monitoring(left_s=math.ceil(canary_ms / 1_000))
    filters = _filters(state, record)
    if filters.passed:
        return None
    if state.starts_first(service) and not may_stop_first(record):
        return delays.NoRoomForUpdate(summary=_summary(filters), starts_first=True)
    if starting or record.update is None or now_ms - record.update.started_ms < SLOW_MS:
        return None
    is_resting = now_ms - new.last_change_ms(0) < policy.delay_s * 1_000
    if is_resting or _fits_in_place(state, record, replicas - new, policy.parallelism or len(replicas)):
        return None
    return delays.NoRoomForUpdate(summary=_summary(filters), starts_first=False)


def _fits_in_place(state: Queries, record: ServiceRecord, old: Tasks, at_once: int) -> bool:
    """Check whether any node would have room for a new replica after `at_once` of its old ones have stopped."""
    room, held = state.room_for(record), state.held_by_node(record.name)
    for needs, counts in old.on(state.node_table().ready).per_needs_and_node(held.size):
        leaving = counts.clip(max=at_once)
        room.take(state.needs(needs), -leaving)
        held = held - leaving
    return bool(NodeFilters(state.volume_table(), room, record.located, lambda: held).passed)


def _filters(state: Queries, record: ServiceRecord) -> NodeFilters:
    spec = state.find_older_placement(record.name) or record.located
    room = state.room_for(msgspec.structs.replace(record, spec=spec))
    return NodeFilters(state.volume_table(), room, spec, lambda: state.held_by_node(record.name))


def _summary(filters: NodeFilters) -> str:
    """Sum up the filters as SwarmKit does: `no suitable node (too few free slots on 3 nodes; down on 1 node)`."""
    return str(_all_nodes(filters)) if filters.passed else f"no suitable node ({_all_nodes(filters)})"


def _all_nodes(filters: NodeFilters) -> NodeCounts:
    """The number of nodes for each reason, including the nodes that have room."""
    return NodeCounts(filters.counts() | ({Filter("passed"): filters.passed} if filters.passed else {}))


def _missing_label(state: Queries, record: ServiceRecord) -> str:
    """The label that no node has, as `name=value`, if a constraint demands one."""
    for rule in record.spec.placement.constraints:
        parsed = constraints.parse(rule)
        if parsed.attribute.startswith(constraints.LABELS) and parsed.operator == "==":
            name = parsed.attribute.removeprefix(constraints.LABELS)
            if not any(parsed.is_met(dict(node.labels).get(name, "")) for node in state.nodes()):
                return f"{name}={rule.partition('==')[2].strip()}"
    return ""
