"""Notices that the resolvers of the engine, which know all names outside of the cluster, have stopped answering."""

from __future__ import annotations

import time
from collections.abc import Callable
from threading import Event

_AGAIN_S = 2.0
_MAX_FAILED_PROBES = 2


class Resolvers:
    """Watches the engine's resolvers with `probe`, which returns whether one of these `servers` works. Resolvers that
    have never passed a probe are not reported, because the machine may have none.

    The result for a single name only triggers a probe. A name can fail although the resolvers work, and the engine
    answers for its own containers although they do not.
    """

    def __init__(self, servers: tuple[str, ...], probe: Callable[[str], bool]) -> None:
        self._servers = servers
        self._probe = probe
        self._has_worked = False
        self._failed_probes = 0
        self._is_doubted = Event()

    @property
    def are_silent(self) -> bool:
        return self._has_worked and self._failed_probes >= _MAX_FAILED_PROBES

    def note_result(self, server: str, *, has_answered: bool) -> None:
        """Record whether a server has answered a request. Servers that only individual services use are ignored."""
        if server not in self._servers:
            return
        if has_answered:
            self._failed_probes = 0
        if has_answered != self._has_worked:
            self._is_doubted.set()

    def probe_servers(self) -> bool:
        """Probe the servers once. Returns False if they have worked before, but do not now."""
        if any(map(self._probe, self._servers)):
            self._has_worked = True
            self._failed_probes = 0
        else:
            self._failed_probes += 1
        return not (self._has_worked and self._failed_probes)

    def watch_forever(self) -> None:
        """Probe the servers at the start, after each unexpected result, and for as long as they are missed."""
        while True:
            is_well = self.probe_servers()
            time.sleep(_AGAIN_S)
            if is_well:
                self._is_doubted.wait()
                self._is_doubted.clear()
