"""Pauses containers without freezing a command that is just starting in them.

If that happens, runc never returns from its exec, and the container cannot be unpaused until its cgroup is thawed by
hand (seen with Docker 20.10 and runc 1.1).
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from threading import Condition

from ...interface import EngineConflict
from ..client.api import EngineApi, EngineFailure

_CHECKS_S = 10.0
"""How long a pause waits for health checks to end. A check that takes longer has at least finished starting by then."""
_TRIES, _AGAIN_S = 100, 0.05


class ContainerPauses:
    """Pauses containers, and makes sure that a pause and a health check of the same container do not overlap."""

    def __init__(self, api: EngineApi) -> None:
        self._api = api
        self._changed = Condition()
        self._checks: Counter[str] = Counter()
        self._pausing: Counter[str] = Counter()
        self._left_paused: dict[str, None] = {}
        """Containers that the engine has failed to unpause."""

    @contextmanager
    def checking(self, id: str) -> Iterator[bool]:
        """Yield whether a health check may run in this container now. If it may, pauses wait for the block to end."""
        with self._changed:
            may_run = not self._pausing[id]
            self._checks += Counter({id: may_run})
        try:
            yield may_run
        finally:
            with self._changed:
                self._checks -= Counter({id: may_run})
                self._changed.notify_all()

    @contextmanager
    def paused(self, ids: Sequence[str]) -> Iterator[None]:
        with self._changed:
            self._pausing += Counter(ids)
            self._changed.wait_for(lambda: not any(self._checks[id] for id in ids), _CHECKS_S)
        try:
            for id in ids:
                self._await_starts(id)
                with self._api.client() as client:
                    client.pause(id)
            yield
        finally:
            try:
                self.unpause(ids)
            finally:
                with self._changed:
                    self._pausing -= Counter(ids)

    def _await_starts(self, id: str) -> None:
        """Wait until no command is starting in a container, because users and other programs run commands, too. A
        command that is starting has no process yet."""
        for _ in range(_TRIES):
            with suppress(EngineFailure), self._api.client() as client:  # A command may have ended meanwhile.
                commands = [
                    client.exec_inspect(exec_id) for exec_id in client.inspect_container(id).get("ExecIDs") or ()
                ]
                if not any(command["Running"] and not command.get("Pid") for command in commands):
                    return
            time.sleep(_AGAIN_S)
        raise EngineConflict("a container cannot be paused, because a command is starting in it")

    def unpause(self, ids: Sequence[str] = ()) -> None:
        """Unpause these containers, and any that could not be unpaused earlier. Raises EngineAway."""
        self._left_paused |= dict.fromkeys(ids)
        for id in tuple(self._left_paused):
            with suppress(EngineFailure), self._api.client() as client:  # It may have ended, or not be paused.
                client.unpause(id)
            self._left_paused.pop(id, None)
