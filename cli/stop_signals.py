"""Ctrl-C and SIGTERM: a command ends with an exception, so that its resources are released; a server waits for them."""

import atexit
import signal
import socket
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from types import FrameType

_SIGNALS = (signal.SIGINT, signal.SIGTERM)


class Stopped(KeyboardInterrupt):
    """A signal has ended the command. `number` is the signal's number."""

    def __init__(self, number: int) -> None:
        super().__init__(number)
        self.number = number

    def __str__(self) -> str:
        return "Ctrl-C" if self.number == signal.SIGINT else signal.Signals(self.number).name

    @property
    def exit_code(self) -> int:
        """The exit code that shells use: 130 for Ctrl-C, 143 for SIGTERM."""
        return 128 + self.number


def signals_raise() -> AbstractContextManager[None]:
    """Within this block, SIGINT and SIGTERM raise Stopped in the main thread. So does SIGHUP when the terminal closes,
    unless `nohup` has disabled it. A second signal raises Stopped again, for impatient users."""
    return handling_signals((*_SIGNALS, *_find_hangup()), raise_stopped)


def raise_stopped(number: int, frame: FrameType | None) -> None:
    raise Stopped(number)


@contextmanager
def handling_signals(numbers: Iterable[int], handler: Callable[[int, FrameType | None], None] | int) -> Iterator[None]:
    """Give these signals another handler within this block."""
    before = {}
    # Only the main thread can set signal handlers. In other threads, this block belongs to a program that uses the
    # library.
    with suppress(ValueError):
        for number in numbers:
            before[number] = signal.signal(number, handler)
    try:
        yield
    finally:
        for number, former in before.items():
            signal.signal(number, former)


def _find_hangup() -> list[int]:
    """Return SIGHUP, if this system has it, and this process does not ignore it."""
    number = getattr(signal, "SIGHUP", None)
    return [] if number is None or signal.getsignal(number) == signal.SIG_IGN else [number]


class StopRequest:
    """Catches SIGINT and SIGTERM for the rest of the process's life, so that a server can wait for them. Only the main
    thread can create it.

    It waits on a wakeup socket, because a thread that waits for an Event can miss a signal: any thread may receive it,
    but Python runs handlers only in the main thread, which it does not wake up.
    """

    def __init__(self) -> None:
        self.has_arrived = False
        self._woken, wakes = socket.socketpair()
        wakes.setblocking(False)
        signal.set_wakeup_fd(wakes.detach(), warn_on_full_buffer=False)
        for number in _SIGNALS:
            signal.signal(number, self._handle)

    def wait(self, timeout_s: float | None = None) -> bool:
        """Wait for a signal. Returns False if none arrives in time."""
        self._woken.settimeout(timeout_s)
        with suppress(TimeoutError):
            while not self.has_arrived:
                if self._woken.recv(1)[0] in _SIGNALS:
                    self.has_arrived = True
        if self.has_arrived:
            # Python resets its own handlers while it exits, and a second signal would then change the exit code.
            # Any earlier, child processes would inherit this, and a shutdown would wait for them.
            for number in _SIGNALS:
                atexit.register(signal.signal, number, signal.SIG_IGN)
        return self.has_arrived

    def _handle(self, number: int, frame: FrameType | None) -> None:
        self.has_arrived = True
