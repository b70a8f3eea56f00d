"""Client sessions: a command that is repeated because its answer was lost is applied only once (§6.3).

`Sessions` wraps any state machine. A client names its session, numbers its commands, and uses the same number for a
retry. What is stored and forgotten only depends on the log, so it is the same on every member.
"""

from collections import OrderedDict
from collections.abc import Callable, Generator
from typing import Any, Literal, Protocol
from zlib import crc32

import msgspec

MAX_RESULTS = 20_000
"""The number of answers that a session stores if its client does not acknowledge them."""


class Machine(Protocol):
    """A replicated state machine. `apply` must only depend on what was applied before.

    If a snapshot takes long, the state machine can also have `snapshot_slices()`: a generator that yields after each
    step and finally returns the same bytes. Nothing is applied in between.
    """

    def apply(self, index: int, command: bytes) -> Any: ...

    def snapshot(self) -> bytes: ...

    def restore(self, data: bytes) -> None: ...


_ENCODER = msgspec.msgpack.Encoder()
_ENVELOPE = msgspec.msgpack.Decoder(tuple[str, int, int, bytes])
_DECODE = msgspec.msgpack.Decoder().decode
_NOTHING = _ENCODER.encode(None)


class Applied(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The result of one log entry."""

    session: str
    sequence: int
    answer: bytes = _NOTHING
    """The result of the state machine, in encoded form. It is only decoded on request, because only one member needs
    it."""
    duplicate: bool = False
    """The command had already been applied, and this is the original answer."""
    refused: Literal["", "no envelope", "session expired", "another command", "result forgotten"] = ""
    """Why it was not applied: `session expired`, `result forgotten`, `another command`, `no envelope`."""
    decode: Callable[[bytes], Any] = _DECODE

    @property
    def result(self) -> Any:
        """The decoded answer. A retry gets the same answer as the first attempt. Tuples become lists."""
        return self.decode(self.answer)


def encode(session: str, sequence: int, command: bytes, acknowledged: int = 0) -> bytes:
    """The log entry for a command. With an empty session, it is applied every time.

    `acknowledged`: the client has received the answers up to this number and will not request them again.
    """
    return _ENCODER.encode((session, sequence, acknowledged, command))


def decode(payload: bytes) -> tuple[str, int, int, bytes]:
    """(session, sequence, acknowledged, command). Raises msgspec.DecodeError."""
    return _ENVELOPE.decode(payload)


def encode_time(now_ms: int, number: int = 0) -> bytes:
    """Encode the log entry that tells sessions for how long the cluster has had a leader. It is recognized by its empty
    command, as real commands are never empty.

    `number`: changes are numbered from this value on, if it is higher than their log indexes (see `Sessions.ahead`).
    """
    return _ENCODER.encode(("", now_ms, number, b""))


class _Session:
    __slots__ = ("last_index", "last_ms", "acknowledged", "results")

    def __init__(self, last_index: int, acknowledged: int, results: dict[int, tuple[bytes, int]], last_ms: int) -> None:
        self.last_index = last_index
        self.last_ms = last_ms
        self.acknowledged = acknowledged
        self.results = results
        """Sequence number -> encoded result and the command's checksum, in the order of application."""


class Sessions:
    """A state machine whose commands can be retried.

    A session expires if it is not used for `idle_entries` log entries, or if it is the longest unused one of more
    than `max_sessions`. Its commands are then rejected, and never applied again. Its name is stored until
    `max_expired` others have expired. If the log contains the time, no session expires before it has been unused for
    `valid_ms`, unless there are more than `most_sessions`. A session stores `max_results` answers that its client has
    not acknowledged, each with a checksum of its command: if a number is used for a different command, it is not a
    retry. Results must be values that msgpack supports; `result_type` restores their type.
    """

    def __init__(
        self,
        machine: Machine,
        *,
        idle_entries: int = 1_000_000,
        max_sessions: int = 10_000,
        max_expired: int = 100_000,
        max_results: int = MAX_RESULTS,
        valid_ms: int = 0,
        most_sessions: int = 0,
        result_type: Any = Any,
    ) -> None:
        self.machine = machine
        self._idle_entries = idle_entries
        self._max_sessions = max_sessions
        self._max_expired = max_expired
        self._max_results = max_results
        self._valid_ms = valid_ms
        self._most_sessions = max(most_sessions, max_sessions)
        self.now_ms = 0
        """The cluster clock, as last recorded in the log."""
        self.ahead = 0
        """The offset between the number of a change and its log index. If all data is restored from an older copy, log
        indexes are reused for other commands, but the numbers of changes are not."""
        self._decode = _DECODE if result_type is Any else msgspec.msgpack.Decoder(result_type).decode
        # Both are ordered by their last use. Sessions move to the end at every use. With a plain dict, finding the
        # first key would take longer and longer, because it skips all removed entries.
        self._sessions: OrderedDict[str, _Session] = OrderedDict()
        self._newest: _Session | None = None
        """The most recently used session, which is the last one in `_sessions`."""
        self._expired: OrderedDict[str, None] = OrderedDict()

    def __len__(self) -> int:
        return len(self._sessions)

    def apply(self, index: int, payload: bytes) -> Applied:
        """Apply the entry at index, or return its earlier answer. Never raises because of a client's data."""
        try:
            session, sequence, acknowledged, command = _ENVELOPE.decode(payload)
        except msgspec.DecodeError:
            return Applied(session="", sequence=0, refused="no envelope")
        if not session and not command:
            self.now_ms = max(self.now_ms, sequence)
            self.ahead = max(self.ahead, acknowledged - index)
            return Applied(session="", sequence=sequence)
        if not session:
            answer = _ENCODER.encode(self.machine.apply(index, command))
            return Applied(session="", sequence=sequence, answer=answer, decode=self._decode)
        if index > self._idle_entries or len(self._sessions) > self._max_sessions:
            self._expire(index - self._idle_entries)
        known = self._use(session, index, acknowledged)
        if known is None:
            return Applied(session=session, sequence=sequence, refused="session expired")
        results = known.results
        if sequence in results:
            answer, check = results[sequence]
            if check not in (0, crc32(command)):
                return Applied(session=session, sequence=sequence, refused="another command")
            return Applied(session=session, sequence=sequence, answer=answer, duplicate=True, decode=self._decode)
        if sequence <= known.acknowledged:
            return Applied(session=session, sequence=sequence, duplicate=True, refused="result forgotten")
        answer = _ENCODER.encode(self.machine.apply(index, command))
        results[sequence] = answer, crc32(command)
        if len(results) > self._max_results:
            self._forget_results(known, acknowledged)
        return Applied(session=session, sequence=sequence, answer=answer, decode=self._decode)

    def snapshot(self) -> bytes:
        """The state of the state machine and the session table, which only make sense together."""
        parts = (self._table(), list(self._expired), self.machine.snapshot())
        # Fields at the end are omitted while they are empty.
        if self.ahead:
            return _ENCODER.encode((*parts, self.now_ms, self.ahead))
        if self.now_ms:
            return _ENCODER.encode((*parts, self.now_ms))
        return _ENCODER.encode(parts)

    def snapshot_slices(self) -> Generator[None, None, bytes]:
        """Create `snapshot` in steps: yields after each one that may take milliseconds, and returns the bytes."""
        slices = getattr(self.machine, "snapshot_slices", None)
        if slices is None or self.now_ms or self.ahead:
            return self.snapshot()
        machine = yield from slices()
        yield
        head = _ENCODER.encode((self._table(), list(self._expired)))
        # An array of two is extended to three, because the state machine's bytes are too large to be encoded in one
        # step.
        return b"".join((b"\x93", head[1:], _binary_head(len(machine)), machine))

    def restore(self, data: bytes) -> None:
        """Restore the state of the snapshot. Raises msgspec.DecodeError, in which case nothing has changed."""
        found = _SNAPSHOT.decode(data)
        self.machine.restore(found.machine)
        self.now_ms, self.ahead = found.now_ms, found.ahead
        self._sessions = OrderedDict(
            (
                row.name,
                _Session(
                    row.last_index,
                    row.acknowledged,
                    {result.sequence: (result.answer, result.check) for result in row.results},
                    row.last_ms,
                ),
            )
            for row in found.table
        )
        self._expired = OrderedDict.fromkeys(found.expired)

    def _table(self) -> list[tuple[Any, ...]]:
        return [
            (
                name,
                known.last_index,
                known.acknowledged,
                [(sequence, answer, check) for sequence, (answer, check) in known.results.items()],
                *((known.last_ms,) if self.now_ms else ()),
            )
            for name, known in self._sessions.items()
        ]

    def _use(self, name: str, index: int, acknowledged: int) -> _Session | None:
        """Return the session with this name, and mark it as used. A new session is created, and None is returned for an
        expired one. An unknown session whose client acknowledges an answer cannot be new, so it counts as expired."""
        known = self._sessions.get(name)
        if known is None:
            if acknowledged or name in self._expired:
                return None
            known = self._sessions[name] = self._newest = _Session(index, 0, {}, self.now_ms)
            self._expire(0)
            return known
        if known is not self._newest:
            self._sessions.move_to_end(name)
            self._newest = known
        known.last_index = index
        known.last_ms = self.now_ms
        if acknowledged > known.acknowledged:
            self._forget_results(known, acknowledged)
        return known

    def _expire(self, unused_since: int) -> None:
        sessions = self._sessions
        while sessions:
            name = next(iter(sessions))
            if len(sessions) <= self._max_sessions and sessions[name].last_index >= unused_since:
                return
            if self.now_ms - sessions[name].last_ms < self._valid_ms and len(sessions) <= self._most_sessions:
                return
            del sessions[name]
            self._expired[name] = None
            if len(self._expired) > self._max_expired:
                self._expired.popitem(last=False)

    def _forget_results(self, known: _Session, acknowledged: int) -> None:
        results = known.results
        if acknowledged > known.acknowledged:
            # The shorter of the two, because a client that acknowledges answers one by one must not cause a search of
            # all open ones.
            if acknowledged - known.acknowledged <= len(results):
                number = known.acknowledged
                while number < acknowledged:  # usually one, for which a range takes longer
                    number += 1
                    results.pop(number, None)
            else:
                known.results = results = {
                    number: result for number, result in results.items() if number > acknowledged
                }
            known.acknowledged = acknowledged
            if len(results) <= self._max_results:
                return
        while len(results) > self._max_results:
            # Usually the next number, which is found without a search.
            oldest = known.acknowledged + 1
            if oldest not in results:
                oldest = min(results)
            known.acknowledged = oldest
            del results[oldest]


def _binary_head(size: int) -> bytes:
    """The header of a msgpack byte string of this size."""
    if size < 1 << 8:
        return b"\xc4" + size.to_bytes(1, "big")
    if size < 1 << 16:
        return b"\xc5" + size.to_bytes(2, "big")
    return b"\xc6" + size.to_bytes(4, "big")


class _Result(msgspec.Struct, frozen=True, array_like=True, gc=False):
    sequence: int
    answer: bytes
    check: int = 0
    """The checksum of the command, or 0 if it is not known, as in the snapshots of older versions."""


class _Row(msgspec.Struct, frozen=True, array_like=True, gc=False):
    name: str
    last_index: int
    acknowledged: int
    results: list[_Result]
    last_ms: int = 0


class _Snapshot(msgspec.Struct, frozen=True, array_like=True, gc=False):
    table: list[_Row]
    expired: list[str]
    machine: bytes
    now_ms: int = 0
    ahead: int = 0


_SNAPSHOT = msgspec.msgpack.Decoder(_Snapshot)
