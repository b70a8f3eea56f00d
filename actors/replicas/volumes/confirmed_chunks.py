"""The chunks of a copy that were sent, and not confirmed yet.

The connection between hosts loses messages while it is interrupted, so they are sent again. It also carries the
heartbeats of Raft, which must not wait for long, so the data in flight is limited to what the connection carries in a
moment.
"""

from ...messages import ChunksTaken, VolumeChunk
from ...units import NS_PER_MS, NS_PER_S

_FEWEST, _MOST = 4, 32
_QUICK_NS, _SLOW_NS = 50 * NS_PER_MS, 100 * NS_PER_MS
_AGAIN_NS = 3 * NS_PER_S


class ConfirmedChunks:
    """The chunks in flight. `taken` counts the chunks that were confirmed since the copy began."""

    def __init__(self, session: int) -> None:
        self.taken = 0
        self._session = session
        self._waiting: dict[int, tuple[int, VolumeChunk]] = {}
        """The unconfirmed chunks by number, with the time when they were sent."""
        self._most = _FEWEST

    @property
    def is_full(self) -> bool:
        """Whether to wait until more is confirmed."""
        return len(self._waiting) >= self._most

    def next(self, data: bytes, now_ns: int) -> VolumeChunk:
        """Wrap data in the next chunk, and remember that until it is confirmed."""
        number = self.taken + len(self._waiting)
        chunk = VolumeChunk(session=self._session, number=number, data=data)
        self._waiting[number] = now_ns, chunk
        return chunk

    def confirm(self, message: ChunksTaken, now_ns: int) -> int:
        """Record a confirmation, and return the number of bytes that have arrived."""
        arrived = 0
        while self.taken < message.taken and self.taken in self._waiting:
            sent_ns, chunk = self._waiting.pop(self.taken)
            self.taken += 1
            arrived += len(chunk.data)
            if now_ns - sent_ns < _QUICK_NS:
                self._most = min(self._most + 1, _MOST)
            elif now_ns - sent_ns > _SLOW_NS:
                self._most = max(self._most - 1, _FEWEST)
        return arrived

    def again(self, now_ns: int) -> tuple[VolumeChunk, ...]:
        """Return the chunks that were probably lost, and have to be sent again."""
        if not self._waiting or now_ns - min(sent_ns for sent_ns, _ in self._waiting.values()) < _AGAIN_NS:
            return ()
        self._waiting = {number: (now_ns, chunk) for number, (_, chunk) in self._waiting.items()}
        return tuple([chunk for _, chunk in self._waiting.values()])
