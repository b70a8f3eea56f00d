"""Tells objects when they are in a forked process, which has copies of them, but not their threads."""

from __future__ import annotations

import os
from typing import Protocol
from weakref import WeakSet


class Forkable(Protocol):
    """An object that has to know. `forked` is called in the new process before anything else runs there, so it may not
    acquire a lock: a thread that does not exist any more can hold it."""

    def forked(self) -> None: ...


_told: WeakSet[Forkable] = WeakSet()


def tell_if_forked(one: Forkable) -> None:
    """Call `one.forked()` in each process that is forked from this one, such as the workers of multiprocessing."""
    _told.add(one)


def _tell() -> None:
    for one in list(_told):
        one.forked()


if hasattr(os, "register_at_fork"):  # Windows cannot fork.
    os.register_at_fork(after_in_child=_tell)
