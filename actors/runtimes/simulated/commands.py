"""What a simulated replica can do: a few commands, without files or other programs."""

import shlex
from collections.abc import Mapping

from ...messages import ChannelTarget
from ..channel_buffers import ChannelBuffers
from ..interface import EngineRefused, ObservedReplica

_KNOWN = ("cat", "echo", "env", "exit", "false", "hostname", "sh", "true")
_INTERRUPTED = 130
_CTRL_C, _CTRL_D = b"\x03", b"\x04"


class SimulatedReplicas:
    """The replicas that agents simulate. Where they run makes no difference."""

    def open_channel(self, seen: ObservedReplica, target: ChannelTarget, buffers: ChannelBuffers) -> SimulatedEnd:
        """See `Runtime`."""
        if target.port:
            raise EngineRefused("a simulated replica has no ports")
        return SimulatedEnd(seen, target, buffers)


class SimulatedEnd:
    """A command in a simulated replica. It reacts as soon as the client has sent something."""

    def __init__(self, seen: ObservedReplica, target: ChannelTarget, buffers: ChannelBuffers) -> None:
        self._hostname = f"{seen.service}.{seen.slot}"
        self._buffers = buffers
        self._tty = target.tty
        self._env: Mapping[str, str] = {"HOSTNAME": self._hostname, **target.env}
        self._line = b""
        self._reads = ""
        """The command that reads the input: `cat` or `sh`."""
        self._exit_code = 0
        """The exit code of the last command."""
        buffers.on_client = self._go_on
        exit_code = self._run(target.command)
        if exit_code is not None:
            buffers.end(exit_code)
        elif not target.stdin:
            self._end_of_input()

    def resize(self, rows: int, columns: int) -> None:
        """Do nothing, because nothing depends on the size."""

    def signal(self, name: str) -> None:
        """End the command, whatever the signal."""
        self._buffers.end(_INTERRUPTED)

    def close(self) -> None:
        self._buffers.end(_INTERRUPTED)

    def _run(self, words: tuple[str, ...]) -> int | None:
        """Run a command, and return its exit code, or None if it reads the input from now on."""
        match words:
            case ["echo", *said]:
                self._write(" ".join(said) + "\n")
            case ["env"]:
                self._write("".join(f"{name}={value}\n" for name, value in sorted(self._env.items())))
            case ["hostname"]:
                self._write(f"{self._hostname}\n")
            case ["true"] | []:
                pass
            case ["false"]:
                return 1
            case ["exit"]:
                return self._exit_code
            case ["exit", code] if code.isascii() and code.isdigit():
                return int(code) % 256
            case ["sh", "-c", script, *_]:
                return self._run_line(script)
            case ["cat"] | ["sh"] if not self._reads:
                self._reads = words[0]
                self._prompt()
                return None
            case _:
                known = ", ".join(_KNOWN)
                self._write(f"{words[0]}: not found; a simulated replica only has {known}\n", is_error=True)
                return 127
        return 0

    def _run_line(self, line: str) -> int | None:
        try:
            return self._run(tuple(shlex.split(line)))
        except ValueError as error:
            self._write(f"sh: {error}\n", is_error=True)
            return 2

    def _write(self, text: str, *, is_error: bool = False) -> None:
        data = text.encode()
        self._buffers.add(data.replace(b"\n", b"\r\n") if self._tty else data, is_error and not self._tty)

    def _prompt(self) -> None:
        if self._tty and self._reads == "sh":
            self._write("$ ")

    def _go_on(self) -> None:
        """Continue after the client has sent input or taken output."""
        while self._buffers.exit_code is None and self._buffers.has_room:
            data = self._buffers.next_input()
            if not data:
                break
            self._buffers.consume(len(data))
            self._read(data)
        if self._buffers.has_input_ended and self._buffers.exit_code is None:
            self._end_of_input()

    def _read(self, data: bytes) -> None:
        if self._tty:
            for number in data:
                self._type(bytes([number]))
        elif self._reads == "cat":
            self._buffers.add(data)
        else:
            *lines, self._line = (self._line + data).split(b"\n")
            for line in lines:
                self._enter(line)

    def _type(self, key: bytes) -> None:
        """Handle a key as a terminal does: echo it, and pass on whole lines."""
        if key == _CTRL_C:
            self._buffers.end(_INTERRUPTED)
        elif key == _CTRL_D:
            self._end_of_input()
        elif key in b"\r\n":
            line = self._line
            self._line = b""
            self._buffers.add(b"\r\n")
            if self._reads == "cat":
                self._buffers.add(line + b"\r\n")
            else:
                self._enter(line)
        else:
            self._line += key
            self._buffers.add(key)

    def _enter(self, line: bytes) -> None:
        """Run a line of the shell."""
        if self._buffers.exit_code is not None:
            return
        text = line.decode(errors="replace")
        self._exit_code = self._run_line(text) or 0
        if text.split()[:1] == ["exit"]:
            self._buffers.end(self._exit_code)
        else:
            self._prompt()

    def _end_of_input(self) -> None:
        if self._line and self._reads == "sh":
            line = self._line
            self._line = b""
            self._enter(line)
        self._buffers.end(self._exit_code)
