"""The queue of service calls, which are executed one at a time, merged while they wait, and stored when they are
complete."""

from collections import OrderedDict

import msgspec

from ..values.commands import ServiceCall
from ..values.records import CallRecord, CallStatus

FINISHED_KEPT = 1_000
"""The number of completed calls that are stored with their IDs."""

KEY_KEPT_MS = 300_000
"""A call with an idempotency key is stored for at least this long after its end, however many others follow."""

SHARES_KEPT = 250_000
"""The maximum number of (node, replicas) pairs in all completed calls together. The oldest calls lose their
distribution first."""


class QueuedCall(msgspec.Struct, kw_only=True, array_like=True):
    """A call while it waits and afterwards. `absorbed` are the older calls that are executed with it."""

    call: ServiceCall
    log_index: int
    status: CallStatus = "spreading pending"
    executed_index: int | None = None
    merged_into: str | None = None
    absorbed: tuple[str, ...] = ()
    placed: int = 0
    pending: int = 0
    reason: str = ""
    shares: tuple[tuple[str, int], ...] = ()
    ended_ms: int = 0
    """On the cluster clock."""
    done: int = 0
    """The number of services that were set already, while a call with many of them is executed in parts."""
    author: str = ""
    """Who has submitted it."""

    def is_for(self, call: ServiceCall) -> bool:
        """Check whether `call` requests the same as this call. The order of fields in the body does not matter."""
        if self.call.body == call.body:
            return True
        try:
            return bool(msgspec.json.decode(self.call.body) == msgspec.json.decode(call.body))
        except msgspec.DecodeError, UnicodeDecodeError:
            return False

    def names(self) -> frozenset[str]:
        return frozenset(request.name for request in self.call.services)

    def record(self) -> CallRecord:
        call = self.call
        return CallRecord(
            id=call.id,
            status=self.status,
            services=call.services,
            body=call.body,
            received_ms=call.received_ms,
            idempotency_key=call.idempotency_key,
            log_index=self.log_index,
            executed_index=self.executed_index,
            merged_into=self.merged_into,
            absorbed=self.absorbed,
            placed=self.placed,
            pending=self.pending,
            reason=self.reason,
            load_distribution=self.shares,
            done=self.done,
        )


class Result(msgspec.Struct, frozen=True, kw_only=True):
    """How a call ended."""

    status: CallStatus
    index: int
    placed: int = 0
    pending: int = 0
    reason: str = ""
    shares: tuple[tuple[str, int], ...] = ()
    clock_ms: int = 0


class CallQueue:
    """The waiting and finished service calls. The first call in the queue is being executed (`spreading`), and is never
    merged."""

    def __init__(self, known: tuple[QueuedCall, ...] = ()) -> None:
        self._known: dict[str, QueuedCall] = {}
        self._line: dict[str, None] = {}
        self._open: dict[str, None] = {}
        self._finished: dict[str, None] = {}
        # Also in the order of their ends, because calls with a key are stored longer.
        self._without_key: OrderedDict[str, None] = OrderedDict()
        self._with_key: OrderedDict[str, None] = OrderedDict()
        self._keys: dict[str, str] = {}
        self._waiting_for: dict[str, dict[str, None]] = {}
        self._newest: dict[str, str] = {}
        self._shares = 0
        self._last: str | None = None
        for queued in known:
            self._remember(queued)

    def _remember(self, queued: QueuedCall) -> None:
        id = queued.call.id
        self._known[id] = queued
        if queued.call.idempotency_key is not None:
            self._keys[queued.call.idempotency_key] = id
        if self._last is None or queued.log_index >= self._known[self._last].log_index:
            self._last = id
        for name in sorted(queued.names()):
            newest = self._newest.get(name)
            if newest is None or self._known[newest].log_index < queued.log_index:
                self._newest[name] = id
        if queued.executed_index is not None:
            self._note_finished(queued)
            self._shares += len(queued.shares)
            return
        self._open[id] = None
        if queued.merged_into is None:
            self._line[id] = None
            for name in sorted(queued.names()):
                self._waiting_for.setdefault(name, {})[id] = None

    def _note_finished(self, queued: QueuedCall) -> None:
        """Move completed calls to the end, so that a snapshot contains them in the order of their ends."""
        id = queued.call.id
        self._finished[id] = None
        (self._without_key if queued.call.idempotency_key is None else self._with_key)[id] = None

    # reading

    def __len__(self) -> int:
        """Calls that are not complete, including merged ones."""
        return len(self._known) - len(self._finished)

    def head(self) -> QueuedCall | None:
        return self._known[next(iter(self._line))] if self._line else None

    def find(self, id: str) -> QueuedCall | None:
        return self._known.get(id)

    def find_same(self, call: ServiceCall) -> QueuedCall | None:
        """The call that this one repeats, with the same ID or idempotency key."""
        if call.id in self._known:
            return self._known[call.id]
        id = None if call.idempotency_key is None else self._keys.get(call.idempotency_key)
        return None if id is None else self._known[id]

    def last(self) -> QueuedCall | None:
        return None if self._last is None else self._known[self._last]

    def newest(self) -> dict[str, QueuedCall]:
        """The newest call for each service, as far as calls are stored."""
        return {name: self._known[id] for name, id in self._newest.items()}

    def unfinished(self) -> tuple[QueuedCall, ...]:
        """The unfinished calls, in the order of their submission."""
        return tuple(self._known[id] for id in self._open)

    def finished(self) -> tuple[QueuedCall, ...]:
        """The finished calls, in the order in which they ended."""
        return tuple(self._known[id] for id in self._finished)

    def dump(self) -> tuple[QueuedCall, ...]:
        """All data, in an order from which `CallQueue` creates the same queue."""
        return self.finished() + self.unfinished()

    # changing

    def submit(self, call: ServiceCall, index: int, author: str = "") -> QueuedCall:
        """Add a call to the queue. Waiting calls are merged into it if it replaces all of their services."""
        queued = QueuedCall(call=call, log_index=index, author=author)
        queued.absorbed = self._merge_into(queued)
        self._remember(queued)
        self._mark_head()
        return queued

    def _merge_into(self, newer: QueuedCall) -> tuple[str, ...]:
        names, head = newer.names(), self.head()
        rivals = {id: None for name in sorted(names) for id in self._waiting_for.get(name, ())}
        merged: list[str] = []
        for id in rivals:
            older = self._known[id]
            if older is not head and older.names() <= names and _says_as_much(newer.call, older.call):
                self._leave_line(older)
                merged += (*older.absorbed, id)
                older.absorbed = ()
        for id in merged:
            self._known[id].merged_into = newer.call.id
        return tuple(sorted(merged, key=lambda id: self._known[id].log_index))

    def _leave_line(self, queued: QueuedCall) -> None:
        del self._line[queued.call.id]
        for name in sorted(queued.names()):
            waiting = self._waiting_for[name]
            del waiting[queued.call.id]
            if not waiting:
                del self._waiting_for[name]

    def _mark_head(self) -> None:
        head = self.head()
        if head is not None:
            head.status = "spreading"

    def finish(self, result: Result) -> QueuedCall:
        """Complete the first call in the queue, and all calls that were merged into it."""
        head = self.head()
        assert head is not None, "no call is in line"
        self._leave_line(head)
        for id in (*head.absorbed, head.call.id):
            self._end(self._known[id], result)
        self._mark_head()
        self._forget_old(result.clock_ms)
        return head

    def _end(self, queued: QueuedCall, result: Result) -> None:
        queued.status, queued.executed_index = result.status, result.index
        queued.placed, queued.pending, queued.reason = result.placed, result.pending, result.reason
        queued.shares = result.shares
        queued.ended_ms = result.clock_ms
        self._shares += len(result.shares)
        del self._open[queued.call.id]
        self._note_finished(queued)

    def _forget_old(self, now_ms: int) -> None:
        for ended in (self._without_key, self._with_key):
            while len(ended) > FINISHED_KEPT:
                id = next(iter(ended))
                if ended is self._with_key and self._known[id].ended_ms > now_ms - KEY_KEPT_MS:
                    break
                del ended[id], self._finished[id]
                self._forget(self._known.pop(id))
        for id in self._finished:
            if self._shares <= SHARES_KEPT:
                break
            self._shares -= len(self._known[id].shares)
            self._known[id].shares = ()

    def _forget(self, queued: QueuedCall) -> None:
        self._shares -= len(queued.shares)
        key = queued.call.idempotency_key
        if key is not None and self._keys.get(key) == queued.call.id:
            del self._keys[key]
        for name in sorted(queued.names()):
            if self._newest[name] == queued.call.id:
                del self._newest[name]
        if self._last == queued.call.id:
            self._last = None


def _says_as_much(newer: ServiceCall, older: ServiceCall) -> bool:
    """Whether the newer call replaces everything that the older one specifies for the services in both."""
    said = {request.name: request for request in older.services}
    for request in newer.services:
        before = said.get(request.name)
        if before is None:
            continue
        if before.says_slots > request.says_slots or bool(before.description) > bool(request.description):
            return False
        if before.cluster is not None and request.cluster is None:
            return False
    return True
