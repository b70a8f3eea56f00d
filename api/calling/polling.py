"""How commands wait: they ask repeatedly, with a time limit, and sit out elections."""

import math
import time
from collections.abc import Callable, Iterator

from raftyard.actors.polling import poll_until_timeout

MAX_SILENCE_S = 120.0
"""Enough for an election, or for the restart of a server."""
_FIRST_PAUSE_S, _PAUSE_SHARE = 0.03, 0.2
_REST_FACTOR, _MAX_REST_S = 3, 1.5


def poll[Result](
    read: Callable[[], Result], timeout_s: float = math.inf, *, max_pause_s: float = 0.25
) -> Iterator[Result]:
    """Yield the results of `read`, at least one, until the time is up. Leave the loop when you have what you need.

    During an election there is no answer, but what the command waits for continues. So Unavailable is only raised if
    it has lasted for MAX_SILENCE_S, or until the time is up.
    """

    def choose_pause_s(passed_s: float) -> float:
        return min(_FIRST_PAUSE_S + passed_s * _PAUSE_SHARE, max_pause_s)

    return poll_until_timeout(
        lambda _: read(),
        timeout_s,
        now=time.monotonic,
        sleep=time.sleep,
        choose_pause_s=choose_pause_s,
        max_silence_s=MAX_SILENCE_S,
    )


def choose_rest_s(answer_s: float) -> float:
    """Return how long to leave the server alone after an answer that took this long. Otherwise, the questions about a
    large change would slow that change down."""
    return min(_REST_FACTOR * answer_s, _MAX_REST_S)


def wait_until(is_done: Callable[[], bool], timeout_s: float = math.inf) -> bool:
    """Poll a condition. Returns False if the time is up. Raises Unavailable, as `poll` does."""
    return any(poll(is_done, timeout_s))
