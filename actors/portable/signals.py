"""Signals, of which Windows only has a few."""

import signal
from collections.abc import Iterator
from contextlib import contextmanager
lazy import ctypes

from .machine import IS_WINDOWS

_ON_LINUX = """HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT CHLD CONT STOP TSTP TTIN
TTOU URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS"""

SIGNAL_NUMBERS = (
    {f"SIG{name}": number for number, name in enumerate(_ON_LINUX.split(), 1)}
    if IS_WINDOWS
    else {name: member.value for name, member in signal.Signals.__members__.items()}
)
"""The signals of replicas. On Windows, replicas are simulated, and have Linux's signals."""
SIGNAL_NAMES = {number: name for name, number in reversed(SIGNAL_NUMBERS.items())}


def existing_signals(*names: str) -> tuple[signal.Signals, ...]:
    """Select the signals that this process can receive."""
    return tuple(getattr(signal, name) for name in names if hasattr(signal, name))


@contextmanager
def children_ignore_ctrl_c() -> Iterator[None]:
    """Keep the terminal's Ctrl-C from the processes that start in this block. They inherit the setting."""
    if hasattr(signal, "pthread_sigmask"):
        signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
        try:
            yield
        finally:
            signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGINT})
    else:
        set_handler = vars(ctypes)["windll"].kernel32.SetConsoleCtrlHandler
        set_handler(None, True)
        try:
            yield
        finally:
            set_handler(None, False)
