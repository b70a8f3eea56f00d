"""Notices changes in a folder without polling. It uses dnotify, because Python has no binding for inotify."""

from __future__ import annotations

import fcntl
import os
import signal
import time
from collections.abc import Callable
from threading import Thread

_POLL_S = 0.05
"""The polling interval on kernels without dnotify."""


def watch(folder: str, changed: Callable[[], None]) -> None:
    """Call `changed` whenever a file may have been written. Call this before starting any other thread: it blocks the
    kernel's signal, and only later threads inherit that mask. In any other thread, the signal would end the process."""
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGIO})
    try:
        events = fcntl.DN_CREATE | fcntl.DN_MODIFY | fcntl.DN_RENAME | fcntl.DN_MULTISHOT
        fcntl.fcntl(os.open(folder, os.O_RDONLY), fcntl.F_NOTIFY, events)
        is_notified = True
    except OSError:
        is_notified = False

    def follow() -> None:
        while True:
            if is_notified:
                signal.sigwait({signal.SIGIO})
            else:
                time.sleep(_POLL_S)
            changed()

    Thread(target=follow, daemon=True).start()
