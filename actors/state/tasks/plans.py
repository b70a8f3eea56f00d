"""Decodes a plan, and validates it before anything is changed."""

import msgspec
import numpy as np

from ..values.commands import MAX_REPLICAS, Plan
from ..values.number_runs import PLAN, REPORT, Ints, overlap, unpack

MAX_SLOT = 2 * MAX_REPLICAS
"""The lowest unused slots are used first, so a number beyond this is an error."""


class ParsedPlan(msgspec.Struct, frozen=True):
    """The part of a plan for one service.

    `starts` has rows of (first slot, count, node number), `stops` of (first slot, count), and `retires` of (first task
    ID, count). `devices` has one mask for each row of `starts`, or is empty. `preempted_by` is the service for which
    `retires` makes room.
    """

    service: str
    starts: Ints
    stops: Ints
    retires: Ints
    devices: Ints
    preempted_by: str = ""
    admits: int = 0


def parse(plan: Plan) -> tuple[ParsedPlan, ...] | None:
    """The plan as rows. None if a part is invalid or contains a slot twice."""
    parts: list[ParsedPlan] = []
    for part in plan.services:
        starts, stops = unpack(part.starts, 3, PLAN), unpack(part.stops, 2, PLAN)
        retires = unpack(part.retires, 2, REPORT)
        if starts is None or stops is None or retires is None:
            return None
        if len(part.devices) not in (0, len(starts) * REPORT.itemsize):
            return None
        devices = np.frombuffer(part.devices, dtype=REPORT).astype(np.int64)
        if not (_is_sound(starts) and _is_sound(stops)) or overlap(retires[:, 0], retires[:, 1]):
            return None
        parts.append(ParsedPlan(part.service, starts, stops, retires, devices, part.preempted_by, part.admits))
    return tuple(parts)


def _is_sound(runs: Ints) -> bool:
    if not runs.size:
        return True
    first, count = runs[:, 0], runs[:, 1]
    return int((first + count).max()) <= MAX_SLOT and not overlap(first, count)
