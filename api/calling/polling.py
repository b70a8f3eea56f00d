"""How commands wait: they ask repeatedly, with a time limit, and sit out elections."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Iterator
from typing import TypeVar

from raftyard.actors.errors import Unavailable

Result = TypeVar("Result")
MAX_SILENCE_S = 120.0
"""Enough for an election, or for the restart of a server."""
_FIRST_PAUSE_S, _PAUSE_GROWTH = 0.03, 1.2


def poll(read: Callable[[], Result], timeout_s: float = math.inf, *, max_pause_s: float = 0.25) -> Iterator[Result]:
    """Yield the results of `read`, at least one, until the time is up. Leave the loop when you have what you need.

    During an election there is no answer, but what the command waits for continues. So Unavailable is only raised if
    it has lasted for MAX_SILENCE_S, or until the time is up.
    """
    until_s, pause_s = time.monotonic() + timeout_s, _FIRST_PAUSE_S
    give_up_s = math.inf
    while True:
        try:
            result = read()
        except Unavailable:
            give_up_s = min(give_up_s, time.monotonic() + MAX_SILENCE_S, until_s)
            if time.monotonic() >= give_up_s:
                raise
        else:
            give_up_s = math.inf
            yield result
            if time.monotonic() >= until_s:
                return
        time.sleep(pause_s)
        pause_s = min(pause_s * _PAUSE_GROWTH, max_pause_s)


def wait_until(is_done: Callable[[], bool], timeout_s: float = math.inf) -> bool:
    """Poll a condition. Returns False if the time is up. Raises Unavailable, as `poll` does."""
    return any(poll(is_done, timeout_s))
