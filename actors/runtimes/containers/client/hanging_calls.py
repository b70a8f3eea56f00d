"""Remembers the containers for which a kind of call hangs, although their engine answers all others.

Docker cannot inspect a container while something holds its lock, such as a stuck mount or logging driver. From version
23 on, it never finds the last lines of a log that somebody has truncated (moby#45728).
"""

import time
from collections.abc import Iterator
from contextlib import contextmanager
from importlib import import_module


class CallHangs(Exception):
    """A call about a single container has timed out."""


@contextmanager
def noticing_timeouts() -> Iterator[None]:
    """Convert read timeouts to CallHangs, so that they are not taken to mean that the whole engine is unreachable."""
    try:
        yield
    except (import_module("requests").ReadTimeout, import_module("urllib3.exceptions").ReadTimeoutError) as error:
        raise CallHangs from error


class HangingCalls:
    """Tracks timeouts of one kind of call. After a timeout, the call is skipped for that container for `rest_s`."""

    def __init__(self, rest_s: float) -> None:
        self._rest_s = rest_s
        self._again_s: dict[str, float] = {}

    @contextmanager
    def attempt(self, container: str) -> Iterator[None]:
        """Raise CallHangs if the call in this block times out, or has just done so."""
        if container in self._again_s and time.monotonic() < self._again_s.get(container, 0.0):
            raise CallHangs
        try:
            with noticing_timeouts():
                yield
        except CallHangs:
            now_s = time.monotonic()
            resting = {id: again_s for id, again_s in self._again_s.items() if again_s > now_s}
            self._again_s = resting | {container: now_s + self._rest_s}
            raise
