"""Waits for a condition in real time. Tests in virtual time advance their clock instead."""

import time
from collections.abc import Callable, Iterator

PATIENCE_S = 90.0  # for a machine that is busy with other things; nothing is expected to take a tenth of it


def until[T](look: Callable[[], T | None], within_s: float = PATIENCE_S) -> T:
    """What `look` returns, as soon as it is something."""
    for _ in attempts(within_s):
        if found := look():
            return found
    raise AssertionError(f"not within {within_s:g} s: {getattr(look, '__code__', look)}")


def attempts(within_s: float) -> Iterator[None]:
    """Yields at once, and then after growing pauses until the time is over. Many attempts start programs, which take
    the processors from what they wait for, so pauses are also twice as long as the last attempt."""
    begin_s = now_s = time.monotonic()
    while True:
        yield
        took_s, waited_s = time.monotonic() - now_s, time.monotonic() - begin_s
        if waited_s >= within_s:
            return
        time.sleep(min(1.0, max(0.01 + waited_s / 10, 2 * took_s)))
        now_s = time.monotonic()
