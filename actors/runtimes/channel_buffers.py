"""The bytes of a channel that the other side has not taken yet, with their positions."""

from collections import deque
from collections.abc import Callable
from threading import Lock

MOST_INPUT = MOST_OUTPUT = 1 << 20
"""How many bytes may be buffered in each direction before the faster side has to wait."""
MOST_ANSWERED = 1 << 19
"""The most bytes in one answer."""

Part = tuple[bytes, bool]
"""Output, and whether it was written to standard error."""


class WrongPosition(Exception):
    """The client has skipped some bytes, or asks for bytes that it has already confirmed."""


class ChannelBuffers:
    """The input and output buffers of a channel, shared by its session and the thread of the replica's end.

    `changed` is called when the replica's end has news for the client, and not again until the news has been read.
    """

    def __init__(self, changed: Callable[[], None]) -> None:
        self.on_client: Callable[[], None] = lambda: None
        """Called when the client has news for the replica's end."""
        self._changed = changed
        self._is_told = False
        self._lock = Lock()
        self._input = bytearray()
        self._ends_input = False
        self.taken = 0
        """The number of bytes of input that were taken from the client."""
        self._output: deque[Part] = deque()
        self._start = self._end = 0
        """The positions at which the buffered output begins and ends."""
        self.exit_code: int | None = None
        """None until the channel has ended."""
        self.problem = ""
        """Why there is no exit code of a command."""

    # -- the client's side

    def put(self, offset: int, data: bytes, *, ends: bool = False) -> bool:
        """Take as much input as there is room for. Returns whether that was all. Bytes that were taken before are
        ignored. Raises WrongPosition."""
        with self._lock:
            if offset > self.taken:
                raise WrongPosition(f"the input continues at {self.taken}, not at {offset}")
            if self.exit_code is not None or self._ends_input:
                self.taken = max(self.taken, offset + len(data))
                return True
            new = data[self.taken - offset :]
            new = new[: MOST_INPUT - len(self._input)]
            self._input += new
            self.taken += len(new)
            is_all = self.taken >= offset + len(data)
            self._ends_input = ends and is_all
        if new or self._ends_input:
            self.on_client()
        return is_all

    def read(self, after: int) -> list[Part]:
        """Return the next output after this position. Everything before it is dropped. Raises WrongPosition."""
        with self._lock:
            if not self._start <= after <= self._end:
                raise WrongPosition(f"output is available from {self._start} to {self._end}, not after {after}")
            was_full = self._is_full()
            while self._output and self._start + len(self._output[0][0]) <= after:
                self._start += len(self._output.popleft()[0])
            if after > self._start:
                data, is_error = self._output.popleft()
                self._output.appendleft((data[after - self._start :], is_error))
                self._start = after
            parts: list[Part] = []
            left = MOST_ANSWERED
            for data, is_error in self._output:
                if left <= 0:
                    break
                parts.append((data[:left], is_error))
                left -= len(data)
            self._is_told = False
            has_room = was_full and not self._is_full()
        if has_room:
            self.on_client()
        return parts

    @property
    def end_position(self) -> int:
        """The position after all output so far."""
        return self._end

    # -- the replica's side

    def next_input(self, most: int = 1 << 16) -> bytes:
        """Return what the client has sent. Confirm it with `consume`."""
        with self._lock:
            return bytes(self._input[:most])

    def consume(self, count: int) -> None:
        with self._lock:
            del self._input[:count]
        self._tell()

    def refuse_input(self) -> None:
        """Discard all further input, because nobody reads it any more."""
        with self._lock:
            self._input.clear()
            self._ends_input = True
        self._tell()

    @property
    def has_input_ended(self) -> bool:
        """Whether the client sends no more, and everything was consumed."""
        with self._lock:
            return self._ends_input and not self._input

    @property
    def has_room(self) -> bool:
        """Whether output can be added. Output beyond the limit is still accepted, so that no read has to be split."""
        with self._lock:
            return not self._is_full()

    def _is_full(self) -> bool:
        return self._end - self._start >= MOST_OUTPUT

    def add(self, data: bytes, is_error: bool = False) -> None:
        if not data:
            return
        with self._lock:
            self._output.append((data, is_error))
            self._end += len(data)
        self._tell()

    def end(self, exit_code: int, problem: str = "") -> None:
        """Mark the end of the output. Only the first call counts."""
        with self._lock:
            if self.exit_code is None:
                self.exit_code = exit_code
                self.problem = problem
                self._input.clear()
        self._tell()

    def _tell(self) -> None:
        with self._lock:
            is_first = not self._is_told
            self._is_told = True
        if is_first:
            self._changed()

    def noted(self) -> None:
        """Record that the session is handling the news, so that `changed` is called again for the next news."""
        with self._lock:
            self._is_told = False


REFUSED = 125
"""The exit code that is reported if no command could be run, as in docker."""
