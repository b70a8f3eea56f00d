"""Notices loops that poll a queue, an event or a future without ever waiting or reading a clock."""

import queue
import sys
from concurrent.futures import Future
from functools import wraps
from threading import Event, Thread
from typing import Any

from ..standard_waits import Replacement, find_program


def _count_calls(owner: type, method: str) -> Replacement:
    real = getattr(owner, method)

    @wraps(real)
    def count_and_call(*arguments: Any, **options: Any) -> Any:
        waits = find_program(sys._getframe(1))
        if waits is not None and waits.system.one_clock:
            waits.count_check()
        return real(*arguments, **options)

    return Replacement(owner, method, real, count_and_call)


_QUEUES = (queue.Queue, vars(queue)["_PySimpleQueue"])
BUSY_WAITS: list[Replacement] = [
    *[_count_calls(kind, method) for kind in _QUEUES for method in ("get", "get_nowait", "empty", "qsize")],
    _count_calls(Event, "is_set"),
    _count_calls(Future, "done"),
    _count_calls(Thread, "is_alive"),
]
