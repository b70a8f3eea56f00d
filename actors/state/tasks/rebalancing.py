"""Rebalancing: moves running replicas to other nodes as agreed on, a few at a time.

The log contains what moves where. Everything else follows from the state: which moves can now be completed or
started, or have to be dropped. A leader can therefore be lost at any point. A move stops a task and starts another
one in its slot, in one log entry. It is complete when the new task runs.
"""

import msgspec

from ...causes.delays import FilterKind
from ..tables.cluster_tables import ClusterTables, Handlers
from ..tables.node_filters import NodeFilters
from ..tables.rebalance import MOST_MOVES, MOST_PARALLEL, Move, MoveState, Rebalance
from ..values.changes import Change
from ..values.commands import GoOnRebalance, RebalanceMove, StartRebalance, StopRebalance
from ..values.records import Outcome, Refused
from ..values.task_states import TaskState
from . import plan_execution

STEPS_AT_ONCE = 8
"""The maximum number of moves that one entry processes, so that no handler takes long."""
_PASSING: tuple[FilterKind, ...] = ("slots", "resource", "port", "limit")
"""Obstacles that another move may remove."""


def start(tables: ClusterTables, change: Change, command: StartRebalance) -> Outcome:
    """Record the moves. The next entries carry them out."""
    known = tables.rebalance
    if known is not None and known.is_under_way:
        done = known.count("moved") + known.count("dropped")
        reason = f"a rebalance is in progress: {done} of {len(known.moves)} moves are done"
        raise Refused("rebalancing", f"{reason}; wait until it has ended, or stop it")
    fault = _fault_of(tables, command)
    if fault:
        raise Refused("invalid", fault)
    tables.rebalance = Rebalance(
        index=change.index,
        made_at=command.made_at,
        max_parallel=command.max_parallel,
        cost_before=command.cost_before,
        cost_after=command.cost_after,
        moves=tuple([Move(what=what) for what in command.moves]),
    )
    change.emit(
        "rebalance-started",
        moves=len(command.moves),
        max_parallel=command.max_parallel,
        cost_before=command.cost_before,
        cost_after=command.cost_after,
    )
    return Outcome(services=True)


def _fault_of(tables: ClusterTables, command: StartRebalance) -> str:
    if not 1 <= len(command.moves) <= MOST_MOVES:
        return f"{len(command.moves)} moves; use 1 to {MOST_MOVES}"
    if not 1 <= command.max_parallel <= MOST_PARALLEL:
        return f"{command.max_parallel} moves at once; use 1 to {MOST_PARALLEL}"
    nodes = len(tables.nodes.records)
    if any(not (0 <= move.source < nodes and 0 <= move.target < nodes) for move in command.moves):
        return "a move names a node that there never was"
    return ""


def stop(tables: ClusterTables, change: Change, _: StopRebalance) -> Outcome:
    """Start no more moves. Those in progress continue."""
    known = tables.rebalance
    if known is None or not known.is_under_way:
        raise Refused("not-rebalancing", "no rebalance is in progress")
    _write(tables, change, {number: move.dropped("stopped") for number, move in _waiting(known)})
    return Outcome(services=True)


def is_due(tables: ClusterTables) -> bool:
    """Whether `go_on` would change anything."""
    known = tables.rebalance
    return known is not None and known.is_under_way and bool(_ends(tables, known) or _next(tables, known))


def go_on(tables: ClusterTables, change: Change, _: GoOnRebalance) -> Outcome:
    """Complete, start or drop moves, as far as possible now."""
    known, steps = tables.rebalance, 0
    if known is not None and known.is_under_way:
        ended = _ends(tables, known)
        _write(tables, change, ended)
        steps = len(ended)
    while steps < STEPS_AT_ONCE and (known := tables.rebalance) is not None and known.is_under_way:
        step = _next(tables, known)
        if step is None:
            break
        number, move = step
        _write(tables, change, {number: _begin(tables, change, move) if move.state == "waiting" else move})
        steps += 1
    return Outcome(services=True) if steps else Outcome(duplicate=True)


def _waiting(rebalance: Rebalance) -> list[tuple[int, Move]]:
    return [(number, move) for number, move in enumerate(rebalance.moves) if move.state == "waiting"]


def _ends(tables: ClusterTables, rebalance: Rebalance) -> dict[int, Move]:
    """The moves in progress whose new task is running or never will."""
    found = {}
    for number, move in enumerate(rebalance.moves):
        if move.state != "moving":
            continue
        task, name = tables.desired_task(move.new_task), tables.nodes.records[move.what.target].name
        if task is None:
            found[number] = move.dropped(f"it did not keep running on {name}")
        elif not tables.nodes.ready[move.what.target]:
            found[number] = move.dropped(f"{name} went down")
        elif task.state == TaskState.RUNNING:
            found[number] = msgspec.structs.replace(move, state="moved")
    return found


def _next(tables: ClusterTables, rebalance: Rebalance) -> tuple[int, Move] | None:
    """Return the first waiting move with its position: unchanged if it can start, and otherwise marked as dropped.
    Return None if it has to wait for other moves."""
    moving = rebalance.count("moving")
    if moving >= rebalance.max_parallel:
        return None
    for number, move in _waiting(rebalance):
        kind, reason = _hindrance(tables, move.what)
        if kind in _PASSING and moving:
            return None  # A move in progress may make room.
        return number, move.dropped(reason) if kind else move
    return None


def _hindrance(tables: ClusterTables, move: RebalanceMove) -> tuple[str, str]:
    """(kind of obstacle, description) that prevents a move from starting. Empty if there is none."""
    nodes, task = tables.nodes, tables.desired_task(move.task)
    source, target = nodes.records[move.source], nodes.records[move.target]
    if task is None or task.node != move.source:
        return "gone", f"the replica no longer runs on {source.name}"
    if not nodes.ready[move.source] or nodes.draining[move.source]:
        return "source", f"{source.name} is {'draining' if nodes.ready[move.source] else 'down'}"
    service = tables.services.all[task.service]
    if service.update is not None and service.update.completed_ms is None:
        return "update", f"{service.name} is being updated: {service.update.state}"
    if target.status == "removed":
        return "removed", f"{target.name} was removed"
    filters = NodeFilters(tables.volumes, nodes.room(), service.located, lambda: tables.held(service))
    failed = filters.first_failed(target)
    return (failed.kind, f"{target.name}: {filters.reason(target)}") if failed else ("", "")


def _begin(tables: ClusterTables, change: Change, move: Move) -> Move:
    """Stop the task, and start another one in its slot on the target."""
    what, new_task = move.what, tables.tasks.next_id
    task = tables.desired_task(what.task)
    assert task is not None, "a move that may begin has its task"
    plan_execution.move(tables, change, what, tables.services.all[task.service].needs)
    if tables.desired_task(new_task) is None:
        return move.dropped("the target did not accept it; it is placed again")
    return msgspec.structs.replace(move, state="moving", new_task=new_task)


def _write(tables: ClusterTables, change: Change, changed: dict[int, Move]) -> None:
    """Record and report the progress of moves, and end the rebalance after the last one."""
    rebalance = tables.rebalance
    assert rebalance is not None
    if not changed:
        return
    moves = list(rebalance.moves)
    for number, move in changed.items():
        moves[number] = move
    rebalance = msgspec.structs.replace(rebalance, moves=tuple(moves))
    for state in ("moving", "moved", "dropped"):
        _tell(tables, change, state, [move for move in changed.values() if move.state == state])
    if not rebalance.count("waiting") and not rebalance.count("moving"):
        rebalance = msgspec.structs.replace(rebalance, ended_at=change.index)
        change.emit("rebalance-ended", moved=rebalance.count("moved"), dropped=rebalance.count("dropped"))
    tables.rebalance = rebalance


def _tell(tables: ClusterTables, change: Change, state: MoveState, moves: list[Move]) -> None:
    if not moves:
        return
    told = [
        (what.service, what.slot, *tables.nodes.names([what.source, what.target]))
        for what in (move.what for move in moves)
    ]
    reasons = {"reasons": tuple([move.reason for move in moves])} if state == "dropped" else {}
    change.emit("rebalance-moves", state=state, moves=tuple(told), **reasons)


HANDLERS: Handlers = {StartRebalance: start, GoOnRebalance: go_on, StopRebalance: stop}
