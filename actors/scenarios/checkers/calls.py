"""Service calls are executed once: applying the log from its first entry executes each accepted call exactly once."""

from collections.abc import Iterable
from hashlib import sha256
from typing import Any

from ...raft import sessions
from ...raft.core import Raft
from ...raft.events import Ready, is_application
from ...state.machine import ClusterState
from ...state.values import commands
from ..histories import History
from ..inside import Inside
from .base import Checker


class Retold:
    """Applies the agreed log of a cluster from its first entry, which shows what happened, and how often."""

    def __init__(self, entries: Iterable[tuple[int, bytes]]) -> None:
        self.state = ClusterState()
        self.executed: dict[str, int] = {}
        """How often each call was executed, either by itself or as part of the call that absorbed it."""
        self._term = 0
        machine = sessions.Sessions(self)
        for index, (term, payload) in enumerate(entries, start=1):
            self._term = term
            if is_application(payload):
                machine.apply(index, payload)
        self.digest = sha256(machine.snapshot()).digest()

    def apply(self, index: int, command: bytes) -> dict[str, Any]:
        """Apply a command as a node's state machine does, and count the calls that it executes."""
        outcome = self.state.apply(index, self._term, commands.decode(command))
        if outcome.ok and outcome.call is not None and outcome.call.executed_index == index:
            for call in (outcome.call.id, *outcome.call.absorbed):
                self.executed[call] = self.executed.get(call, 0) + 1
        is_finished = outcome.call is not None and outcome.call.executed_index is not None
        return {
            "ok": outcome.ok,
            "code": outcome.code,
            "reason": outcome.reason,
            "version": outcome.version,
            "is_finished": is_finished,
        }

    def snapshot(self) -> bytes:
        return self.state.snapshot()

    def restore(self, data: bytes) -> None:
        raise NotImplementedError("a log is only retold from its start")


class CallsExecutedOnce(Checker):
    """No call is executed twice, none that was reported as executed is missing, and none is unknown."""

    name = "calls-executed-once"
    promise = "a service call is executed at most once, and has been executed if it was reported so"
    for_live_too = True

    def __init__(self, inside: Inside, history: History) -> None:
        super().__init__(inside, history)
        self._entries: dict[int, tuple[int, bytes]] = {}

    def stepped(self, core: Raft, event: Any, ready: Ready) -> None:
        if ready.apply is None or core.cluster != self.inside.cluster:
            return
        first = ready.apply.first_index
        for index, entry in enumerate(zip(ready.apply.terms, ready.apply.payloads, strict=True), first):
            self._entries.setdefault(index, entry)

    def ended(self) -> None:
        # On the live clock, more calls are executed during this check, so the history must be read before the log.
        has_open_calls = self.history.open_calls > 0
        executed = list(self.history.executed)
        known = len(self._entries)
        if any(index not in self._entries for index in range(1, known + 1)):
            return  # No node has applied all entries, because the log before a snapshot was not observed.
        retold = Retold(self._entries[index] for index in range(1, known + 1))
        for call, times in retold.executed.items():
            self.demand(times == 1, f"call {call} was executed {times} times")
            made = has_open_calls or call in self.history.accepted
            self.demand(made, f"call {call} was executed, but never submitted")
        for call in executed:
            self.demand(call in retold.executed, f"call {call} was reported as executed, and is not in the agreed log")

    def why_unexercised(self) -> str | None:
        return None if self.history.accepted or self.history.open_calls else "no service call was submitted"
