"""Applies the steps of a handover (`copies/handovers.py`)."""

from msgspec.structs import replace

from ..tables.cluster_tables import ClusterTables, Handlers
from ..tables.volume_places import store_pool
from ..values.changes import Change
from ..values.commands import DecideHandover
from ..values.copies import Handover, HandoverStep, Pool
from ..values.records import Outcome
from .review import with_source
from .steps import place_volumes, stop_stack


def decide_handover(tables: ClusterTables, change: Change, command: DecideHandover) -> Outcome:
    """Apply a step, unless the pool has changed since the leader looked."""
    pool = tables.volumes.pools.get(command.stack)
    if pool is None or pool.revision != command.revision:
        return Outcome(duplicate=True)
    store_pool(tables, change, _apply_step(tables, change, pool, command.step))
    return Outcome(services=True)


def _apply_step(tables: ClusterTables, change: Change, pool: Pool, step: HandoverStep) -> Pool:
    handover = pool.handover or Handover()
    match step.verb:
        case "stop":
            stop_stack(tables, change, pool)
            return replace(pool, handover=handover)
        case "stopped":
            return replace(pool, handover=replace(handover, stopped_since=change.index))
        case "hand-over":
            place_volumes(tables, change, pool, step.engine, "volume-moved")
            return with_source(pool, step.engine, change.index, handover.stopped_since)
        case "give-up":
            return replace(pool, handover=replace(handover, is_stuck=True))
        case "resume":
            return replace(pool, handover=None)


HANDLERS: Handlers = {DecideHandover: decide_handover}
