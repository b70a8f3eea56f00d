"""Recognises replicas that end again and again, however long they run in between.

Once a replica has ended three times, it counts as crashing until it has run three times as long as it did between these
ends. So a replica that crashes every hour is reported, just like one that crashes every second."""

from collections.abc import Iterable, Mapping

import msgspec

from ..state.tables.exit_history import Past
from ..state.values.task_states import TaskState

ENDS = 3
RECOVERS_AFTER = 3
SHORTEST_MS = 10_000
"""The minimum assumed time between two ends. A replica that ends immediately thus counts as recovered once it has run
three times this long."""


class Loop(msgspec.Struct, frozen=True, kw_only=True):
    """A crash loop: the replica in `slot` has ended `count` times within `span_ms`, most recently at `last_ms`."""

    slot: int
    count: int
    span_ms: int
    last_ms: int
    is_crash: bool
    """Whether the last end was an error."""
    slots: int = 1
    """The number of replicas of the service that keep ending."""


def worst_loop(ended: Iterable[Past], template: int, running_since_ms: Mapping[int, int], now_ms: int) -> Loop | None:
    """Find the replica that has ended most often and has not recovered. Crashes rank above ends without an error.

    `ended` is ordered oldest first, and versions before `template` are ignored. `running_since_ms` has an entry for
    each slot with a replica, which is `now_ms` while the replica is starting.
    """
    by_slot: dict[int, list[Past]] = {}
    for past in ended:
        if past.version >= template:
            by_slot.setdefault(past.slot, []).append(past)
    loops = [loop for slot in sorted(by_slot) if (loop := _loop(by_slot[slot], running_since_ms.get(slot), now_ms))]
    worst = max(loops, key=lambda loop: (loop.is_crash, loop.count, loop.last_ms), default=None)
    return worst and msgspec.structs.replace(worst, slots=len(loops))


def _loop(ended: list[Past], running_since_ms: int | None, now_ms: int) -> Loop | None:
    """Describe the crash loop of one slot. Returns None if it has too few ends, or if its replica has recovered."""
    if len(ended) < ENDS:
        return None
    last = ended[-1]
    between_ms = max(SHORTEST_MS, (last.at_ms - ended[-ENDS].at_ms) // (ENDS - 1))
    # A reboot restarts the replica without a crash. No delay after a crash is as long as the time to recover.
    recovery_ms = RECOVERS_AFTER * between_ms
    if running_since_ms is not None and now_ms - min(running_since_ms, last.at_ms + recovery_ms) >= recovery_ms:
        return None
    return Loop(
        slot=last.slot,
        count=len(ended),
        span_ms=last.at_ms - ended[0].at_ms,
        last_ms=last.at_ms,
        is_crash=last.state != TaskState.COMPLETE,
    )
