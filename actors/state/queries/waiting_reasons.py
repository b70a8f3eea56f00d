"""Why replicas wait, do not run, or are not updated, in words for users.

`why_waiting` answers in a sentence: replicas are held back by another service, their data or their restart, or else no
node can take them. `explain` adds the reason of each node, which is the first filter in `state/tables/node_filters.py`
that it fails. This is part of `state/` because the result of a service call records the sentence.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from ..services.dependencies import CIRCLE_HINT, circle_of, in_words, unmet, unmet_for_update
from ..specs import constraints
from ..specs.volumes import starts_first
from ..tables import exit_history, restarts
from ..tables.cluster_tables import ClusterTables
from ..tables.node_filters import TOO_FEW_SLOTS, NodeFilters
from ..tables.nodes import Room
from ..tables.services import Service
from ..tasks.notices import notice_of
from ..values.records import Pending, ServiceRecord
from ..values.task_states import TaskState
from ..volumes.problems import cannot_leave, cannot_start, data_problem
from .standbys import placed_database, why_members_stay, why_members_wait

if TYPE_CHECKING:
    from .queries import Queries

ROOM = "room for the next plan"
"""For a node that can take another replica."""
_NEXT_PLAN = "about to be placed"
_NO_ROOM = "no room: "
SLOW_MS = 10_000
"""Replicas that have been starting for this long are reported."""
MOST_NAMED = 10
"""The maximum number of services that a reason names. Each service could wait for hundreds."""


# in a sentence


def why_waiting(
    service: Service, tables: ClusterTables, now_ms: int | None = None, *, is_recorded: bool = False
) -> str:
    """A sentence about the waiting replicas of a service. Empty if none waits.

    now_ms: the time on the cluster clock, if it is later than in the log. is_recorded: the sentence becomes part of the
    state, so it is the same in all versions. It names all other services, and ignores the room that they keep.
    """
    if not service.pending:
        return ""
    by = tables.preempted.get(service.number)
    why = why_held_back(service, tables, now_ms, is_recorded=is_recorded)
    why = why or _why_no_node(service, tables, is_recorded=is_recorded)
    return (f"preempted by {by}; " if by else "") + why


def why_call_waits(services: list[Service], tables: ClusterTables) -> str:
    """What the result of a call records about the waiting replicas of its services, for the first ten by name."""
    short = [service for service in services if service.pending]
    told = [why_waiting(service, tables, is_recorded=True) for service in short[:10]]
    if len(services) > 1:
        told = [f"{service.name}: {why}" for service, why in zip(short, told, strict=False)]
    if len(short) > 10:
        told.append(f"and {len(short) - 10} more services")
    return "; ".join(told)


def why_held_back(
    service: Service, tables: ClusterTables, now_ms: int | None = None, *, is_recorded: bool = False
) -> str:
    """What the replicas wait for if it is not room on a node: another service, or their restart. Empty if it is room.
    `now_ms` and `is_recorded` are as above."""
    others = unmet(service, tables, None if is_recorded else MOST_NAMED + 1)
    if others:
        if not is_recorded and len(others) > MOST_NAMED:
            others = (*others[:MOST_NAMED], "others")
        circle = circle_of(service, tables)
        never = f"; {in_words(circle)}: {CIRCLE_HINT}" if circle else ""
        return f"not started yet: waiting for {', and for '.join(others)}{never}"
    if tables.version_to_start(service) is None:
        others = unmet_for_update(service, tables) or ("its update, which changes its volumes",)
        return f"not started yet: waiting for {', and for '.join(others)}"
    database = placed_database(tables.volumes, service.name)
    if database is not None and (why := why_members_wait(database, tables)):
        return why
    away = cannot_start(service, tables) if service.volumes and database is None else None
    if away is not None:
        return f"no suitable node: {_who(service, is_recorded=is_recorded)}; {away}"
    now_ms = tables.clock_ms if now_ms is None else now_ms
    delay = restarts.delay(service.restarts, now_ms)
    if delay is None or not 0 < service.pending <= delay.slots:
        return ""
    seconds = max(0.1, round((delay.next_ms - now_ms) / 1_000, 1))
    times, last = f"exited {delay.attempts} times" if delay.attempts > 1 else "exited once", _last_exit(service)
    if not is_recorded and _was_rejected(service):
        times, last = times.replace("exited", "failed to start"), _last_error(service)
    who = _who(service, is_recorded=is_recorded)
    return f"restarting: {who}; next attempt in {seconds:g} s; {times}{last}"


def why_not_running(service: Service, tables: ClusterTables, now_ms: int | None = None) -> str:
    """What prevents a service from running as it should, although no replica waits. Otherwise empty."""
    if service.pending or service.is_stopped:
        return ""
    nodes, name = tables.nodes, f"{service.misplaced} of {max(service.replicas, service.placed)} replicas"
    is_nowhere = service.spec.is_global and not service.replicas and not service.placed
    database = placed_database(tables.volumes, service.name)
    if database is not None and (why := why_members_stay(database, service, tables)):
        return why
    if service.misplaced and service.volumes and database is None:
        stays = cannot_leave(service, tables)
        if stays is not None:
            return f"{name} stay where they are: {stays}"
    if is_nowhere or (service.misplaced and database is None):
        filters = NodeFilters(tables.volumes, nodes.room(), service.located, lambda: tables.held(service))
        counts = _in_counts(filters.counts())
        if is_nowhere:
            return f"no suitable node: it runs on every suitable node, and there is none; {counts}"
        if not filters.passed:
            return f"no suitable node: {name} are on nodes that are no longer suitable, and stay there; {counts}"
    data = data_problem(service, tables) if service.volumes else None
    if data is not None and data.kind == "divided":
        return f"its volume {data.volume} has different data {data.where}"
    given_up = service.done - service.completed
    if given_up:
        who, again = f"{given_up} of {service.replicas} replicas", "restart the service"
        hint = "" if service.spec.is_cron else f"; to start them again, {again}"
        return f"given up: {who} ended, and will not be restarted{_last_exit(service)}{hint}"
    if not service.placed:
        return ""
    now_ms = tables.clock_ms if now_ms is None else now_ms
    if tables.notices and (notice := notice_of(service, tables, now_ms)):
        return notice
    return _why_slow(service, tables, now_ms)


def _why_slow(service: Service, tables: ClusterTables, now_ms: int) -> str:
    """A sentence about replicas that have been starting for a long time. Empty if there are none."""
    if tables.running.get(service.number) == service.placed:
        return ""
    starting = tables.replicas_of(service).on(tables.nodes.ready).before(TaskState.RUNNING)
    longest_ms = now_ms - starting.first_change_ms() if starting else 0
    if longest_ms < SLOW_MS:
        return ""
    # How another version has ended says nothing about this one.
    last = service.exits[-1].task if service.exits else None
    ended = [past for past in exit_history.newest(service.history, exit_history.EXITS_KEPT) if past.task == last]
    has_ended = any(starting.of_version(past.version).in_slots([past.slot]) for past in ended)
    late = f"for up to {longest_ms // 1_000} s{_last_exit(service) if has_ended else ''}"
    return f"starting: {len(starting)} of {service.replicas} replicas are not running, {late}"


def _last_exit(service: Service) -> str:
    """How the last replica ended, as far as this was reported, with the last line of its output."""
    if not service.exits:
        return ""
    last = service.exits[-1]
    how = "last exit" if last.code is None else f"last exit code {last.code}"
    line = last.reason.strip().rpartition("\n")[2]
    return f"; {how}: {line}" if line else f"; {how}" if last.code is not None else ""


def _last_error(service: Service) -> str:
    """Why the last replica did not start. Further lines of the error are advice."""
    line = service.exits[-1].reason.strip().partition("\n")[0] if service.exits else ""
    return f"; last error: {line}" if line else ""


def _was_rejected(service: Service) -> bool:
    """Whether its last task has never run."""
    return any(past.state == TaskState.REJECTED for past in exit_history.newest(service.history, 1))


def _who(service: Service, *, is_recorded: bool = False) -> str:
    """The replicas that wait. Earlier versions did not distinguish a single one."""
    verb = "is waiting" if service.pending == 1 and not is_recorded else "wait"
    return f"{service.pending} of {service.replicas} replicas {verb}"


def _why_no_node(service: Service, tables: ClusterTables, *, is_recorded: bool) -> str:
    nodes, who = tables.nodes, _who(service, is_recorded=is_recorded)
    ready = nodes.count(nodes.ready)
    if not ready:
        return f"no node is ready: {who}; {len(nodes.present())} nodes are known; start or add one"
    room = nodes.room()
    total, capacity = int(room.slots.sum()), int(nodes.capacity[nodes.open].sum())
    reserved = []
    if not is_recorded:
        reserved = tables.returning().take(room, service.name, service.spec.priority, service.needs)
    filters = NodeFilters(tables.volumes, room, service.located, lambda: tables.held(service))
    if filters.passed:
        return _NEXT_PLAN
    failed = filters.counts(is_recorded=is_recorded)
    if any(kind not in ("down", TOO_FEW_SLOTS) for kind in failed):
        return f"no suitable node: {who}; {_in_counts(failed)}"
    where = f"on {ready} ready node{'s' if ready > 1 else ''}"
    slots = sum(needs.slots * int(counts.sum()) for needs, counts in reserved)
    others = f", {slots} of them kept for replicas that wait for their restart" if slots else ""
    return f"{_NO_ROOM}{who}; {total} of {capacity} slots free {where}{others}{_need(service, room)}; {_HELP}"


_HELP = "add a node or reduce the number of replicas"


def _need(service: Service, room: Room) -> str:
    size, widest = service.size, int(room.slots.max())
    return "" if size == 1 else f"; each needs {size} slots, and no node has more than {widest} free"


def _in_counts(counts: dict[str, int]) -> str:
    """`too few free slots on 3 nodes; down on 1 node`, the most common first."""
    ordered = sorted(counts.items(), key=lambda item: (-item[1], item[0]))
    return "; ".join(f"{kind} on {count} node{'s' if count > 1 else ''}" for kind, count in ordered)


# node by node


class Explanation(msgspec.Struct, frozen=True, kw_only=True):
    """`summary` counts nodes by the reason why they cannot take a replica. `nodes` contains the reason of each node,
    or of those that joined first. If replicas do not wait for a node, `summary` says what they wait for, and `nodes`
    is empty."""

    pending: Pending
    summary: str
    nodes: tuple[tuple[str, str], ...]


def explain(
    state: Queries, service: str, most: int | None = None, now_ms: int | None = None
) -> Explanation | None:
    """Why the replicas of a service wait. None if none waits or the service does not exist.

    most: the maximum number of nodes with individual reasons, or None for all. now_ms: the time on the cluster clock,
    if it is later than in the log.
    """
    record, pending = state.service(service), state.pending_of(service, now_ms)
    if record is None or pending is None:
        return None
    held_back = state.why_held_back(service, now_ms)
    if held_back:
        return Explanation(pending=pending, summary=held_back, nodes=())
    filters = _filters(state, record)
    nodes = tuple([(node.name, filters.reason(node)) for node in state.nodes()[:most]])
    return Explanation(pending=pending, summary=_summary(filters), nodes=nodes)


class Obstacle(msgspec.Struct, frozen=True, kw_only=True):
    """Why no node takes the waiting replicas of a service.

    counts: the number of nodes for each reason. is_room: only free slots are missing. label: one that a constraint
    demands and no node has, as `name=value`.
    """

    counts: str
    is_room: bool
    label: str


def obstacle(state: Queries, record: ServiceRecord, now_ms: int) -> Obstacle | None:
    """None if the wait ends by itself, or is for something other than a node."""
    if state.why_held_back(record.name, now_ms):
        return None
    pending = state.pending_of(record.name, now_ms)
    if pending is None or pending.reason.endswith(_NEXT_PLAN):
        return None
    counts = _all_nodes(_filters(state, record))
    return Obstacle(counts=counts, is_room=_NO_ROOM in pending.reason, label=_missing_label(state, record))


def is_held_up(state: Queries, service: str) -> bool:
    """Whether replicas of a service wait although a node would take one, and nothing else is waited for."""
    record = state.service(service)
    if record is None or not record.pending or state.why_held_back(service):
        return False
    return bool(_filters(state, record).passed)


def why_update_waits(state: Queries, service: str, now_ms: int | None = None) -> str:
    """Why an update does not continue: it waits for a job, for room, or for a new replica to run. Otherwise empty."""
    record, policy = state.service(service), state.active_update(service)
    if record is None or policy is None:
        return ""
    jobs = state.unmet_for_update(service)
    if jobs:
        return f"waiting for {', and for '.join(jobs)}"
    replicas = state.desired_tasks(service)
    new = replicas.of_version(record.template)
    now_ms = state.clock_ms() if now_ms is None else now_ms
    starting = new.before(TaskState.RUNNING)
    longest_ms = now_ms - starting.first_change_ms() if starting else 0
    if longest_ms >= SLOW_MS:
        many = f"{len(starting)} new replicas are" if len(starting) > 1 else "1 new replica is"
        return f"{many} not running after {longest_ms // 1_000} s"
    if len(new) == len(replicas):
        return state.why_not_running(service, now_ms)
    filters = _filters(state, record)
    if filters.passed:
        return ""
    summary = _summary(filters)
    if starts_first(record.located, policy):
        return f"start-first needs room for an additional replica: {summary}; free some room, or use stop-first"
    if starting or record.update is None or now_ms - record.update.started_ms < SLOW_MS:
        return ""
    is_resting = now_ms - new.last_change_ms(0) < policy.delay_s * 1_000
    return "" if is_resting else f"no room for new replicas: {summary}"


def _filters(state: Queries, record: ServiceRecord) -> NodeFilters:
    room = state.room_for(record)
    return NodeFilters(state.volume_table(), room, record.located, lambda: state.held_by_node(record.name))


def _summary(filters: NodeFilters) -> str:
    """In the form that SwarmKit uses: `no suitable node (too few free slots on 3 nodes; down on 1 node)`."""
    return _all_nodes(filters) if filters.passed else f"no suitable node ({_all_nodes(filters)})"


def _all_nodes(filters: NodeFilters) -> str:
    """The number of nodes for each reason, including those that have room."""
    counts = filters.counts() | ({ROOM: filters.passed} if filters.passed else {})
    return _in_counts(counts) or "there are no nodes"


def _missing_label(state: Queries, record: ServiceRecord) -> str:
    """The label that no node has, as `name=value`, if a constraint demands one."""
    for rule in record.spec.placement.constraints:
        parsed = constraints.parse(rule)
        if parsed.attribute.startswith(constraints.LABELS) and parsed.operator == "==":
            name = parsed.attribute.removeprefix(constraints.LABELS)
            if not any(parsed.is_met(dict(node.labels).get(name, "")) for node in state.nodes()):
                return f"{name}={rule.partition('==')[2].strip()}"
    return ""
