"""Starts and joins the threads of a program, including its timers and the workers of its pools."""

import sys
from collections.abc import Callable
from functools import wraps
from threading import Thread, Timer, current_thread
from typing import Any

from ..plain_actors import starting_in
from ..promise import Promise
from ..stack import ThreadStack, real_join, real_start
from ..standard_waits import Replacement, find_program, find_simulation
from ..waits import Awaited, Waits
from .callers import module_of
from .locks import REAL_QUEUE

_ENDED = "_raftyard_ended"
"""The attribute of a program's thread with the promise of its end."""


@wraps(real_start)
def _start(thread: Thread) -> None:
    frame = sys._getframe(1)
    waits = find_program(frame)
    if waits is None or "_args" not in vars(thread) or thread.ident is not None:
        real_start(thread)  # It also raises the errors for threads that cannot be started.
        return
    arguments = vars(thread)["_args"]
    is_of_pool = module_of(frame) == "concurrent.futures.thread"
    if not waits.system.one_clock:
        name = "threading.Timer" if isinstance(thread, Timer) else "threading.Thread"
        waits.notices.suggest_one_clock("ThreadPoolExecutor" if is_of_pool else name, frame)
        _start_with(thread, thread.run)
    elif is_of_pool and any(isinstance(argument, REAL_QUEUE) for argument in arguments):
        waits.notices.warn("a ThreadPoolExecutor that is older than the system does not follow virtual time", frame)
        _start_with(thread, thread.run)
    else:
        start_simulated(thread, waits, find_pool=arguments[0] if is_of_pool else None)


def start_simulated(thread: Thread, waits: Waits, find_pool: Callable[[], Any] | None) -> None:
    """Start a thread that takes turns with the actors. `find_pool` returns the pool whose worker it is."""
    run = thread.run

    def run_in_turns() -> None:
        with starting_in(waits.system):
            stack.serve(run)

    def shut_down_pool() -> None:
        if find_pool is not None and (pool := find_pool()) is not None:
            pool.shutdown(wait=False, cancel_futures=True)

    stack = ThreadStack(thread, prepare_end=shut_down_pool)
    thread.daemon = True  # If the system is never closed, the thread waits for its turn forever.
    _start_with(thread, run_in_turns)
    waits.add_thread(stack)


def _start_with(thread: Thread, run: Callable[[], None]) -> None:
    ended: Promise[None] = Promise()

    def run_and_report_end() -> None:
        try:
            run()
        finally:
            del vars(thread)["run"]
            ended.keep()

    vars(thread).update({"run": run_and_report_end, _ENDED: ended})
    real_start(thread)


@wraps(real_join)
def _join(thread: Thread, timeout: float | None = None) -> None:
    waits, ended = find_simulation(), vars(thread).get(_ENDED)
    # A test that joins a real thread blocks nobody: that thread runs the system when it needs an answer.
    would_block = waits is not None and (waits.is_on_stack or waits.system.one_clock)
    if waits is None or not would_block or ended is None or thread is current_thread():
        real_join(thread, timeout)
    elif ended.kept or waits.wait(ended, timeout, Awaited.THREAD):
        real_join(thread)


THREADS = [Replacement(Thread, "start", real_start, _start), Replacement(Thread, "join", real_join, _join)]
