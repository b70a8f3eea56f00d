"""Connects the terminal, or the input and output, of this command to a channel."""

import os
import shutil
import signal
import sys
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from threading import Thread
from types import FrameType

import click

from raftyard.actors.errors import RaftyardError
from raftyard.actors.portable.signals import SIGNAL_NUMBERS, existing_signals
from raftyard.actors.portable.terminals import single_keys, wait_for_input

from ..stop_signals import Stopped, handling_signals, raise_stopped
from .channels import MOST_SENT, Channel

_STDIN, _STDOUT, _STDERR = 0, 1, 2
_FORWARDED = existing_signals("SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT")
_RESIZED = existing_signals("SIGWINCH")


def attach(channel: Channel, *, has_input: bool, has_terminal: bool) -> int:
    """Connect this process's input, output and signals to a channel until the remote command ends. Returns its exit
    code. Raises RaftyardError."""
    try:
        with _raw_terminal(channel) if has_terminal else _signals_forwarded(channel):
            if has_input:
                Thread(target=_send_input, args=(channel,), name="raftyard-input", daemon=True).start()
            return _show_output(channel)
    except Stopped as stopped:
        return stopped.exit_code
    except BrokenPipeError:
        # Whoever has read the output has ended, such as `head`.
        os.dup2(os.open(os.devnull, os.O_WRONLY), _STDOUT)
        return 128 + SIGNAL_NUMBERS["SIGPIPE"]
    finally:
        channel.close()


def size() -> tuple[int, int]:
    """The rows and columns of the terminal."""
    with suppress(OSError):
        columns, rows = os.get_terminal_size(_STDIN)
        return max(rows, 1), max(columns, 1)
    columns, rows = shutil.get_terminal_size()
    return max(rows, 1), max(columns, 1)


def _show_output(channel: Channel) -> int:
    while True:
        shown = channel.receive()
        for part in shown["output"]:
            _write(_STDERR if part["is_error"] else _STDOUT, part["data"])
        if shown["exit_code"] is not None:
            if shown["problem"]:
                click.echo(f"raftyard: {shown['problem']}", err=True)
            return int(shown["exit_code"])


def _write(descriptor: int, data: bytes) -> None:
    """Write all of `data` to a file descriptor, without translating or buffering it."""
    view = memoryview(data)
    while view:
        view = view[os.write(descriptor, view) :]


def _send_input(channel: Channel) -> None:
    # What the channel cannot send, the thread that waits for output reports.
    with suppress(RaftyardError):
        while data := _read_input():
            channel.send(data)
        channel.send(b"", ends=True)


def _read_input() -> bytes:
    """Wait for standard input, and return as much as is available and fits into one request. Returns no bytes at the
    end of the input."""
    data = b""
    with suppress(OSError):  # A terminal that was closed.
        while len(data) < MOST_SENT and (not data or wait_for_input(_STDIN, 0)):
            more = os.read(_STDIN, MOST_SENT - len(data))
            if not more:
                break
            data += more
    return data


@contextmanager
def _raw_terminal(channel: Channel) -> Iterator[None]:
    """Put the terminal into raw mode, so that every key is passed on, including Ctrl-C, and pass on changes of its
    size. The terminal is always restored afterwards."""

    def resize(number: int, frame: FrameType | None) -> None:
        rows, columns = size()
        Thread(target=channel.control, kwargs={"rows": rows, "columns": columns}, daemon=True).start()

    with (
        handling_signals(_FORWARDED, raise_stopped),
        handling_signals(_RESIZED, resize),
        single_keys(_STDIN, is_raw=True),
    ):
        yield


def _signals_forwarded(channel: Channel) -> AbstractContextManager[None]:
    """Forward the first signal to the remote command, which decides what it means. A second signal ends this
    process."""
    count = 0

    def forward(number: int, frame: FrameType | None) -> None:
        nonlocal count
        count += 1
        if count > 1:
            raise Stopped(number)
        name = signal.Signals(number).name
        Thread(target=channel.control, kwargs={"signal": name}, daemon=True).start()

    # With `nohup`, or in the background of a script, some are ignored.
    heard = [number for number in _FORWARDED if signal.getsignal(number) is not signal.SIG_IGN]
    return handling_signals(heard, forward)


def is_terminal() -> bool:
    """Check whether standard input and output are both terminals."""
    return sys.stdin is not None and sys.stdin.isatty() and sys.stdout.isatty()
