"""A command that runs on this machine while its caller watches it. It ends with this program."""

import os
import signal
import subprocess
from collections.abc import Mapping, Sequence
from contextlib import suppress

from ...portable.files import read_or_empty
from ..interface import EngineRefused
from ..oom_scores import unprotected
from ..process_table import session_members, signal_group
from ..restic.commands import Result, count_transferred

_STOP_S = 3.0
# The pipe closes when this program ends, however that happens. restic removes its lock after SIGINT.
_LIFELINE = f"""
exec 3<&0 </dev/null
(read -r _ <&3 || {{ kill -INT 0; sleep {_STOP_S:g}; kill -KILL 0; }}) >/dev/null 2>&1 &
exec "$@" 3<&-
"""


class BackgroundCommand:
    """Implements `Command`. It inherits the open `files`."""

    def __init__(
        self, words: Sequence[str], variables: Mapping[str, str], cwd: str | None = None, files: Sequence[int] = ()
    ) -> None:
        read, self._lifeline = os.pipe()
        try:
            self._process = subprocess.Popen(
                ["/bin/sh", "-c", _LIFELINE, "sh", *unprotected(words)],
                cwd=cwd,
                env=variables,
                stdin=read,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                start_new_session=True,
                pass_fds=files,
            )
        except OSError as error:
            os.close(self._lifeline)
            raise EngineRefused(f"{words[0]} cannot run: {error}") from None
        finally:
            os.close(read)
        self._errors = b""

    @property
    def errors(self) -> str:
        return self._errors.decode(errors="replace")

    def wait(self, timeout_s: float) -> Result | None:
        try:
            output, errors = self._process.communicate(timeout=timeout_s)
        except subprocess.TimeoutExpired as so_far:
            self._errors = so_far.stderr or b""
            return None
        self._release()
        return Result(self._process.returncode, output.decode(errors="replace"), errors.decode(errors="replace"))

    def stop(self) -> str:
        errors = self.errors
        signal_group(self._process.pid, signal.SIGINT)
        with suppress(subprocess.TimeoutExpired):
            self._process.wait(_STOP_S)
        self.kill()
        self.wait(_STOP_S)
        self._release()
        return errors

    def kill(self) -> None:
        """End the command at once. Any thread may call this."""
        signal_group(self._process.pid, signal.SIGKILL)

    def has_ended(self) -> bool:
        return self._process.poll() is not None

    def transferred(self) -> int | None:
        counters = [read_or_empty(f"/proc/{pid}/io") for pid in session_members(self._process.pid)]
        return count_transferred("".join(counters))

    def _release(self) -> None:
        """Let the watcher end without doing anything."""
        if self._lifeline >= 0:
            with suppress(BrokenPipeError):
                os.write(self._lifeline, b"\n")
            os.close(self._lifeline)
            self._lifeline = -1
