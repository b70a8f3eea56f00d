"""Changes services in the order of their dependencies, and waits for each change."""

import time
from collections import deque
from collections.abc import Callable, Collection, Iterable, Mapping
from functools import partial

from raftyard.api.calling.polling import choose_rest_s, poll
from raftyard.projects.ordering import WaitingLine

MIN_PAUSE_S, MAX_PAUSE_S = 0.01, 0.25
PAUSE_SHARE = 0.05
"""The pause between two questions is this fraction of the time without progress."""


def change_in_order(
    waits_for: Mapping[str, Collection[str]],
    begin: Callable[[str], None],
    has_ended: Callable[[str], bool],
    each: Callable[[Callable[[str], None], list[str]], Iterable[None]] = map,
) -> None:
    """Begin the change of each key of `waits_for`, once the changes of all keys that it waits for have ended. `each`
    calls `begin` for the keys that are ready. However many changes are in progress, the server only gets one question
    at a time."""
    line = WaitingLine(waits_for)
    in_progress: deque[str] = deque()
    progressed_s = time.monotonic()
    while line:
        ready = line.take_ready()
        list(each(begin, ready))
        in_progress += ready
        name, asked_s = in_progress.popleft(), time.monotonic()
        if next(poll(partial(has_ended, name))):  # This sits out an election.
            line.finish(name)
            progressed_s = time.monotonic()
            continue
        in_progress.append(name)
        now_s = time.monotonic()
        pause_s = max(MIN_PAUSE_S, (now_s - progressed_s) * PAUSE_SHARE, choose_rest_s(now_s - asked_s))
        time.sleep(min(pause_s, MAX_PAUSE_S))
