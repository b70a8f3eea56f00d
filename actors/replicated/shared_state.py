"""SharedState: a replicated state machine with any number of dictionaries, locks and queues, each with its name."""

from collections import deque
from collections.abc import Callable
from inspect import signature
from typing import Any

import msgspec


class _Held(msgspec.Struct, array_like=True):
    """A held lock or a taken job, until it is released or its lease ends."""

    name: str
    lease_ms: int
    until_ms: int
    item: Any = None
    attempt: int = 0
    """How often a job has been taken. 0 for a lock."""


class _Snapshot(msgspec.Struct, array_like=True):
    dictionaries: dict[str, dict[str, Any]]
    queues: dict[str, list[tuple[Any, int]]]
    held: dict[int, _Held]
    tokens: int


CHANGED_KEPT = 100
_EMPTYING = frozenset(("pop", "pop any", "update", "clear", "replace", "take"))
"""The commands after which a dictionary or queue may be empty."""

_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(_Snapshot).decode


class SharedState:
    """The state machine of shared objects. Pass it to Replicated, and use it through SharedDict, SharedLock and
    SharedQueue."""

    group_time_ms = 0
    """Set by the group: see docs/state-machine-api.md. Leases are measured with it."""

    def __init__(self) -> None:
        self._dictionaries: dict[str, dict[str, Any]] = {}
        self._queues: dict[str, deque[tuple[Any, int]]] = {}
        """Jobs, with how often each was taken before."""
        self._held: dict[int, _Held] = {}
        """The held locks and taken jobs, by token."""
        self._locks: dict[str, int] = {}
        self._tokens = 0
        self._changed: dict[str, None] | None = None
        """See `take_changed`."""
        self._expired_ms = 0
        self._commands: dict[str, Callable[..., Any]] = {
            "set": self._set,
            "pop": self._pop,
            "pop any": lambda name: self._pop(name, next(reversed(self._dictionary(name)), "")),
            "default": lambda name, key, value: self._dictionary(name).setdefault(key, value),
            "update": lambda name, items: self._dictionary(name).update(items),
            "clear": lambda name: self._dictionary(name).clear(),
            "replace": self._replace,
            "acquire": self._acquire,
            "put": lambda name, item: self._queue(name).append((item, 0)),
            "take": self._take,
            "release": self._release,
            "renew": self._renew,
        }
        self._arguments = {verb: len(signature(method).parameters) for verb, method in self._commands.items()}
        """How many arguments each verb takes."""

    def apply(self, command: list[Any]) -> Any:
        """Apply a command, which is [verb, arguments…], with the arguments of the method for that verb."""
        if self.group_time_ms > self._expired_ms:
            self._end_leases()
        if not self._is_known(command):
            raise ValueError(
                f"SharedState has no command {str(command)[:60]!r}; change it through SharedDict, SharedLock and "
                "SharedQueue, or write a state machine of your own"
            )
        verb, *arguments = command
        if verb not in ("release", "renew"):
            self._note(arguments[0])
        result = self._commands[verb](*arguments)
        if verb in _EMPTYING:
            self._forget_if_empty(arguments[0])
        return result

    def _is_known(self, command: Any) -> bool:
        match command:
            case [str(verb), *arguments]:
                return len(arguments) == self._arguments.get(verb)
        return False

    def read(self, query: list[str]) -> Any:
        """Answer a query. `get NAME KEY` returns a list with the value, or an empty list. The other queries only take a
        NAME."""
        match query:
            case ["get", name, key]:
                found = self._dictionaries.get(name, {})
                return [found[key]] if key in found else []
            case ["items", name]:
                return self._dictionaries.get(name, {})
            case ["size", name]:
                return len(self._dictionaries.get(name, {}))
            case ["holder", name]:
                return self._locks.get(name, 0)
            case ["waiting", name]:
                return len(self._queues.get(name, ()))
        raise ValueError(f"unknown query {query}; read a SharedState through SharedDict, SharedLock and SharedQueue")

    def snapshot(self) -> bytes:
        """Encode the state. Leases end at a time on the group's clock, which continues after a restore."""
        queues = {name: list(queue) for name, queue in self._queues.items()}
        return _encode(_Snapshot(self._dictionaries, queues, self._held, self._tokens))

    def restore(self, data: bytes) -> None:
        """See ReplicatedMachine."""
        found = _decode(data)
        self._dictionaries = found.dictionaries
        self._held = found.held
        self._tokens = found.tokens
        self._queues = {name: deque(queue) for name, queue in found.queues.items()}
        self._locks = {held.name: token for token, held in self._held.items() if not held.attempt}
        self._expired_ms = 0
        self._changed = None

    def take_changed(self) -> dict[str, None] | None:
        """Return the names that may have changed since the last call, or None if any name may have."""
        changed = self._changed
        self._changed = {}
        return changed

    def _note(self, name: str) -> None:
        if self._changed is not None:
            self._changed[name] = None
            if len(self._changed) > CHANGED_KEPT:
                self._changed = None

    def _forget_if_empty(self, name: str) -> None:
        """Drop an empty dictionary or queue. Programs may use a new name for each job, such as a queue for its
        answer."""
        if not self._dictionaries.get(name, True):
            del self._dictionaries[name]
        if not self._queues.get(name, True):
            del self._queues[name]

    # -- dictionaries ----------------------------------------------------------------------------------------

    def _dictionary(self, name: str) -> dict[str, Any]:
        return self._dictionaries.setdefault(name, {})

    def _set(self, name: str, key: str, value: Any) -> None:
        self._dictionary(name)[key] = value

    def _pop(self, name: str, key: str) -> list[Any]:
        """Remove a key, and return it with its value, or an empty list if it is missing."""
        found = self._dictionary(name)
        return [key, found.pop(key)] if key in found else []

    def _replace(self, name: str, key: str, old: Any, new: Any) -> bool:
        found = self._dictionary(name)
        if key not in found or found[key] != old:
            return False
        found[key] = new
        return True

    # -- locks and queues ------------------------------------------------------------------------------------

    def _queue(self, name: str) -> deque[tuple[Any, int]]:
        return self._queues.setdefault(name, deque())

    def _acquire(self, name: str, lease_ms: int) -> list[int]:
        """Try to acquire a lock. Returns the new token or 0, the token of the holder, and the remaining time of its
        lease."""
        holder = self._locks.get(name)
        if holder is not None:
            return [0, holder, self._held[holder].until_ms - self.group_time_ms]
        token = self._locks[name] = self._hold(_Held(name, lease_ms, self.group_time_ms + lease_ms))
        return [token, token, lease_ms]

    def _take(self, name: str, lease_ms: int) -> list[Any]:
        """Take the first job, and return its token, item and attempt, or an empty list if there is none."""
        queue = self._queue(name)
        if not queue:
            return []
        item, attempts = queue.popleft()
        held = _Held(name, lease_ms, self.group_time_ms + lease_ms, item, attempts + 1)
        return [self._hold(held), item, held.attempt]

    def _hold(self, held: _Held) -> int:
        self._tokens += 1
        self._held[self._tokens] = held
        return self._tokens

    def _release(self, token: int, is_done: bool) -> bool:
        """Release a lock or a job, and return whether it was still held. A job that is not done returns to the front of
        its queue."""
        held = self._held.pop(token, None)
        if held is None:
            return False
        self._note(held.name)
        if not held.attempt:
            del self._locks[held.name]
        elif not is_done:
            self._queue(held.name).appendleft((held.item, held.attempt))
        return True

    def _renew(self, tokens: list[int]) -> list[int]:
        """Renew leases, and return the tokens that are no longer held."""
        for token in tokens:
            if token in self._held:
                held = self._held[token]
                held.until_ms = self.group_time_ms + held.lease_ms
        return [token for token in tokens if token not in self._held]

    def _end_leases(self) -> None:
        self._expired_ms = now_ms = self.group_time_ms
        # The newest first, so that jobs return to their queue in their former order.
        for token in [token for token, held in reversed(self._held.items()) if held.until_ms <= now_ms]:
            self._release(token, False)
