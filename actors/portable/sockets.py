"""Options of listening sockets, and how many sockets a process can have."""

import socket
from contextlib import suppress
lazy import resource  # Windows lacks it.

from .machine import IS_WINDOWS

MAX_OPEN_FILES = 65_536
_MAX_OPEN_FILES_ON_MACOS = 10_240
"""Older versions of macOS refuse a higher limit, although their hard limit is infinite."""
_MAX_SELECTED = 512
"""On Windows, Python can wait for this many sockets at once."""


def allow_quick_restart(listener: socket.socket) -> None:
    """Let a port be opened while the connections of its previous owner linger. Windows does that by default, and
    would let two servers share the port with this option."""
    if not IS_WINDOWS:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)


def open_file_limit() -> int:
    """Return how many files and sockets this process can use, up to MAX_OPEN_FILES."""
    try:
        soft, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    except ImportError:
        return _MAX_SELECTED
    return MAX_OPEN_FILES if soft == resource.RLIM_INFINITY else min(soft, MAX_OPEN_FILES)


def raise_open_file_limit() -> None:
    """Raise the limit from the shell's default, often 1,024. Only commands do this, because a library should not
    change the limits of its process."""
    try:
        _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    except ImportError:
        return
    for wanted in (MAX_OPEN_FILES, _MAX_OPEN_FILES_ON_MACOS):
        allowed = wanted if hard == resource.RLIM_INFINITY else min(wanted, hard)
        if open_file_limit() < allowed:
            with suppress(ValueError):
                resource.setrlimit(resource.RLIMIT_NOFILE, (allowed, hard))
