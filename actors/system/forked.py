"""Notifies objects after a fork. The new process has copies of them, but not their threads."""

import os
from typing import Protocol
from weakref import WeakSet


class Forkable(Protocol):
    """An object with threads or locks. `forked` is called in the new process before anything else runs there. It must
    not acquire a lock, because a thread that no longer exists may hold it."""

    def forked(self) -> None: ...


_listeners: WeakSet[Forkable] = WeakSet()


def tell_if_forked(listener: Forkable) -> None:
    """Call `listener.forked()` in each process that is forked from this one, such as the workers of multiprocessing."""
    _listeners.add(listener)


def _notify_listeners() -> None:
    for listener in list(_listeners):
        listener.forked()


if hasattr(os, "register_at_fork"):  # Windows cannot fork.
    os.register_at_fork(after_in_child=_notify_listeners)
