"""The pipes through which `splice` moves large transfers within the kernel."""

from __future__ import annotations

import os

PIPE_SIZE = 1 << 20
_SPARE_PIPES = 16
_SET_PIPE_SIZE = 1031  # F_SETPIPE_SZ, which the module fcntl does not define on all systems


class Pipes:
    """Pipes for splice. A direction only uses one while it transfers data, or while the recipient is slower."""

    def __init__(self) -> None:
        self.can_splice = hasattr(os, "splice")
        self._spare: list[tuple[int, int]] = []

    def take(self) -> tuple[int, int]:
        """Return the read end and the write end of a free pipe. Raises OSError if there are too many open files."""
        if self._spare:
            return self._spare.pop()
        pipe = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        try:
            import fcntl

            fcntl.fcntl(pipe[1], _SET_PIPE_SIZE, PIPE_SIZE)
        except OSError:
            pass  # The pipe stays smaller, because the memory for pipes is limited for each user.
        return pipe

    def give_back(self, pipe: tuple[int, int]) -> None:
        """Put an empty pipe back for reuse."""
        if len(self._spare) < _SPARE_PIPES:
            self._spare.append(pipe)
        else:
            self.drop(pipe)

    @staticmethod
    def drop(pipe: tuple[int, int]) -> None:
        """Close a pipe that may still contain data."""
        os.close(pipe[0])
        os.close(pipe[1])
