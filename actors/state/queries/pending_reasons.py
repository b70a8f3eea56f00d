"""Why replicas are pending, apart from other services: their data, their restart, or the lack of a node.

The result of a service call records such a sentence. With `is_recorded`, it must be the same in all versions of
Raftyard, so it ignores the room that is reserved for other services.
"""

from ...causes import delays
from ...causes.delays import Delay, NodeCounts
from ...causes.excerpts import find_error_line
from ...causes.stored import describe
from ..services.dependencies import circle_of, describe_condition, is_met
from ..specs.circles import CIRCLE_HINT, in_words
from ..tables import exit_history, restarts
from ..tables.cluster_tables import ClusterTables
from ..tables.node_filters import NodeFilters
from ..tables.services import Service
from ..tables.version_that_ran import as_placed
from ..values.task_states import TaskState
from ..volumes.problems import cannot_start
from .standbys import obstacles, placed_database


def why_call_waits(services: list[Service], tables: ClusterTables) -> str:
    """What the result of a call records about the waiting replicas of its services, for the first ten by name."""
    short = [service for service in services if service.pending]
    reasons = [str(_find_recorded_delay(service, tables)) for service in short[:10]]
    if len(services) > 1:
        reasons = [f"{service.name}: {why}" for service, why in zip(short, reasons, strict=False)]
    if len(short) > 10:
        reasons.append(f"and {len(short) - 10} more services")
    return "; ".join(reasons)


def _find_recorded_delay(service: Service, tables: ClusterTables) -> Delay:
    """Only name the conditions of a first start. The leader's rules for new versions stay out of the state."""
    conditions = () if service.has_begun else service.spec.depends_on.items()
    unmet = [(name, how) for name, how in conditions if not is_met(tables.services.find(name), how, tables)]
    others = tuple([describe_condition(name, condition, tables) for name, condition in unmet])
    if not others and tables.template_number_to_start(service) is None:
        others = ("its update",)
    held_back = find_hold(service, tables, others, None, is_recorded=True)
    return why_pending(service, tables, held_back, is_recorded=True)


def why_pending(service: Service, tables: ClusterTables, held_back: Delay | None, *, is_recorded: bool) -> Delay:
    """Say why replicas are pending, given the result of `find_hold`."""
    by = tables.preempted.get(service.number)
    delay = held_back or _why_no_node(as_placed(tables, service), tables, is_recorded=is_recorded)
    return delays.Preempted(by=by, delay=delay) if by else delay


def find_hold(
    service: Service, tables: ClusterTables, others: tuple[str, ...], now_ms: int | None, *, is_recorded: bool
) -> Delay | None:
    """Find what the replicas wait for if it is not room on a node: the `others`, their data, or their restart."""
    if others:
        circle = circle_of(service, tables)
        return delays.WaitsForServices(others=others, circle=f"{in_words(circle)}: {CIRCLE_HINT}" if circle else "")
    database = placed_database(tables.volumes, service.name)
    if database is not None and (found := dict(obstacles(database, tables))):
        return delays.MembersWait(found)
    placed = as_placed(tables, service)
    away = cannot_start(placed, tables) if placed.volumes and database is None else None
    if away is not None:
        is_busy = tables.volumes.moving.is_blocked(away.volume) and not is_recorded
        kind = delays.DataBusy if is_busy else delays.DataAway
        return kind(pending=_pending(service, is_recorded=is_recorded), data=away)
    now_ms = tables.clock_ms if now_ms is None else now_ms
    delay = restarts.delay(service.restarts, now_ms)
    if delay is None or not 0 < service.pending <= delay.slots:
        return None
    was_rejected = not is_recorded and _was_rejected(service)
    return delays.Restarting(
        pending=_pending(service, is_recorded=is_recorded),
        retry_s=max(0.1, round((delay.next_ms - now_ms) / 1_000, 1)),
        attempts=delay.attempts,
        was_rejected=was_rejected,
        last=_last_error(service) if was_rejected else describe_last_exit(service, is_recorded=is_recorded),
    )


def describe_last_exit(service: Service, *, is_recorded: bool = False) -> str:
    """How the last replica ended, as far as this was reported, with the line that says why."""
    if not service.exits:
        return ""
    last = service.exits[-1]
    how = "last exit" if last.code is None else f"last exit code {last.code}"
    event, *output = last.reason.strip().split("\n")
    if is_recorded:  # Old log entries have to yield the same events.
        line = [event, *output][-1]
    elif last.code is None or not output:
        line = event  # What follows is the output of a health check.
    else:
        line = find_error_line(output)
    if line:
        return f"{how}: {line}"
    return "" if last.code is None else how


def _last_error(service: Service) -> str:
    """Why the last replica did not start. Further lines of the error are advice."""
    line = describe(service.exits[-1].reason).strip().partition("\n")[0] if service.exits else ""
    return f"last error: {line}" if line else ""


def _was_rejected(service: Service) -> bool:
    """Whether the service's last task was rejected, and so never ran."""
    return any(past.state == TaskState.REJECTED for past in exit_history.newest(service.history, 1))


def _pending(service: Service, *, is_recorded: bool) -> delays.Pending:
    return delays.Pending(count=service.pending, replicas=service.replicas, is_recorded=is_recorded)


def _why_no_node(service: Service, tables: ClusterTables, *, is_recorded: bool) -> Delay:
    nodes, pending = tables.nodes, _pending(service, is_recorded=is_recorded)
    ready = nodes.count(nodes.ready)
    if not ready:
        return delays.NoNodeReady(pending=pending, known=len(nodes.present()))
    room = nodes.room()
    free, capacity = int(room.slots.sum()), int(nodes.capacity[nodes.open].sum())
    reserved = []
    if not is_recorded:
        reserved = tables.returning().take(room, service.name, service.spec.priority, service.needs)
    filters = NodeFilters(tables.volumes, room, service.located, lambda: tables.held(service))
    if filters.passed:
        return delays.AboutToBePlaced()
    counts = filters.counts(is_recorded=is_recorded)
    if any(failed.kind not in ("down", "slots") for failed in counts):
        return delays.NoSuitableNode(pending=pending, nodes=NodeCounts(counts))
    return delays.NoRoom(
        pending=pending,
        free=free,
        capacity=capacity,
        ready_nodes=ready,
        kept=sum(needs.slots * int(taken.sum()) for needs, taken in reserved),
        size=service.size,
        widest=int(room.slots.max()),
    )
