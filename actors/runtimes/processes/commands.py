"""A command beside the process of a replica: with its environment, folder, user and limits."""

import fcntl
import os
import pty
import shutil
import signal as signals
import struct
import subprocess
import sys
import termios
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from tempfile import TemporaryFile
from typing import IO, Any

import msgspec

from ...messages import ChannelTarget
from ...programs import launcher
from ..channels.transfer import CannotRun, FileStream, Outputs, standard_error, standard_output
from ..oom_scores import unprotected
from ..process_table import list_by_variable, session_members
from ..reasons import signal_number
from .launch_spec import MARK, Launch
from .own_hosts import with_hosts

_PIPE = 1 << 20
"""The size of pipes. With the usual 64 KiB, both sides of a fast transfer mostly wait for each other."""
_HANG_UP_S = 1.0
"""The time that processes have to end when their terminal or client is gone."""
_ON_TERMINAL = ': <"$0"; exec "$@"'
"""A script that makes a terminal the command's controlling terminal, so that keys such as Ctrl-C send it signals. The
first terminal that a session leader opens becomes its controlling terminal."""

type _Start = Callable[..., subprocess.Popen[Any]]


class ProcessCommand:
    """An `End` for Transfer."""

    def __init__(self, launch: Launch, target: ChannelTarget) -> None:
        launch = _launch_of(launch, target)
        _check_command(launch)
        self._terminal: int | None = None
        self.outputs: Outputs = ()
        argv, env, cwd = launch.argv, launch.env, launch.cwd
        with TemporaryFile() as described:
            descriptors = []
            if launch.needs_launcher:
                described.write(msgspec.json.encode(launch))
                described.seek(0)
                descriptors = [described.fileno()]
                argv = (sys.executable, "-I", "-S", launcher.__file__, f"/dev/fd/{described.fileno()}")
                env, cwd = {"PATH": os.defpath}, "/"
            argv = unprotected(with_hosts(launch.hosts, argv))
            start: _Start = partial(subprocess.Popen, cwd=cwd, env=env, start_new_session=True, pass_fds=descriptors)
            if target.tty:
                self._start_on_terminal(start, argv, target)
            else:
                self._start_with_pipes(start, argv, target)

    def _start_with_pipes(self, start: _Start, argv: tuple[str, ...], target: ChannelTarget) -> None:
        stdin = subprocess.PIPE if target.stdin else subprocess.DEVNULL
        self._process = start(argv, stdin=stdin, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        output, errors = _stream(self._process.stdout), _stream(self._process.stderr)
        assert output is not None and errors is not None
        self.input = _stream(self._process.stdin)
        self.outputs = (output, standard_output), (errors, standard_error)
        self._streams = [output, errors, *([self.input] if self.input else [])]

    def _start_on_terminal(self, start: _Start, argv: tuple[str, ...], target: ChannelTarget) -> None:
        self._terminal, other = pty.openpty()
        try:
            self.resize(target.rows, target.columns)
            on_terminal = ["/bin/sh", "-c", _ON_TERMINAL, os.ttyname(other), *argv]
            self._process = start(on_terminal, stdin=other, stdout=other, stderr=other)
        except BaseException:
            os.close(self._terminal)
            raise
        finally:
            os.close(other)
        stream = FileStream(self._terminal, is_terminal=True)
        self.input = stream if target.stdin else None
        self.outputs = ((stream, standard_output),)
        self._streams = [stream]

    def exit_code(self, *, has_output: bool) -> int | None:
        code = self._process.poll()
        return 128 - code if code is not None and code < 0 else code

    def resize(self, rows: int, columns: int) -> None:
        if self._terminal is not None:
            fcntl.ioctl(self._terminal, termios.TIOCSWINSZ, struct.pack("HHHH", rows, columns, 0, 0))

    def signal(self, name: str) -> None:
        """Send a signal to the command, or to what currently has the terminal."""
        group = self._process.pid if self._terminal is None else os.tcgetpgrp(self._terminal)
        os.killpg(group, signal_number(name or "SIGTERM"))

    def close(self) -> None:
        for stream in self._streams:
            stream.close()
        end_s = time.monotonic() + _HANG_UP_S
        number = signals.SIGHUP
        while members := session_members(self._process.pid):
            for member in members:
                with suppress(ProcessLookupError, PermissionError):
                    os.kill(member, number)
            self._process.poll()
            time.sleep(0.01)
            if time.monotonic() > end_s:
                if number == signals.SIGKILL:
                    break  # It hangs in the kernel, for example on a network disk.
                number = signals.SIGKILL
                end_s = time.monotonic() + _HANG_UP_S
        self._process.poll()


def kill_marked(mark: str) -> None:
    """Kill the commands of a replica that has ended, including any that a killed server has left."""
    for pid in list_by_variable(MARK).get(mark, ()):
        with suppress(ProcessLookupError, PermissionError):
            os.kill(pid, signals.SIGKILL)


def _stream(file: IO[bytes] | None) -> FileStream | None:
    if file is None:
        return None
    with file:  # Otherwise, it would close its descriptor at an unknown time.
        descriptor = os.dup(file.fileno())
    with suppress(AttributeError, OSError):  # Only Linux has larger pipes, and not for everybody.
        fcntl.fcntl(descriptor, fcntl.F_SETPIPE_SZ, _PIPE)
    return FileStream(descriptor)


def _launch_of(launch: Launch, target: ChannelTarget) -> Launch:
    env = ({"TERM": "xterm"} if target.tty else {}) | launch.env | target.env | {MARK: launch.env[MARK]}
    return msgspec.structs.replace(
        launch,
        argv=target.command,
        env=env,
        cwd=target.working_dir or launch.cwd,
        user=target.user or launch.user,
    )


def _check_command(launch: Launch) -> None:
    """Raise CannotRun if the command cannot be run, with the exit code that a shell would return."""
    if not launch.argv:
        raise CannotRun(127, "the command is missing, and a process has no image that could provide it")
    name = launch.argv[0]
    if not os.path.isdir(launch.cwd):
        raise CannotRun(126, f"no such working directory: {launch.cwd}")
    if launch.user:
        try:
            owner, _ = launcher.owner_of(launch.user)
        except KeyError:
            raise CannotRun(126, f"no such user on this machine: {launch.user}") from None
        if os.geteuid() not in (0, owner):
            raise CannotRun(126, f"a command can run as user {launch.user} only if the server runs as root")
    path = os.path.join(launch.cwd, name) if "/" in name else name
    if shutil.which(path, path=launch.env.get("PATH")) is None:
        if "/" in name and os.path.exists(path):
            raise CannotRun(126, f"{name} cannot be executed")
        raise CannotRun(127, f"no such command: {name}")
