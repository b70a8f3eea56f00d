"""Sends events to clients: one thread reads the event log and writes to all of them.

    Watchers ── one thread: woken by the log, and when a heartbeat or a deadline is due
    ├── EventStream   Server-Sent Events, until the client disconnects or the port closes
    └── EventQuery    a single JSON response, as soon as there is an event or the time is up

A client is a position in the log and a Line. Nothing is queued for it: a slow client receives more once it has read
the previous data, starting from its position, or learns that those events are no longer stored.
"""

import logging
from collections.abc import Callable
from threading import Event as Flag, Lock, Thread
from typing import NamedTuple

import msgspec

from raftyard.actors.real_time import monotonic

from ..access import CURRENT
from ..errors import Unavailable
from ..interface import Answer, Event, EventLog
from ..listening.streams import Line, Stream

log = logging.getLogger(__name__)

HEARTBEAT_S = 15.0
RECONNECT_MS = 1000
MAX_WATCHERS = 2000
MAX_UNSENT_BYTES = 256 << 10
SLOW_CLIENT_S = 0.05
BATCH = 1000
_FAR_S = 3600.0


class EventFilter(NamedTuple):
    """The requested events: of one cluster or all (None), and of some kinds or all (None)."""

    cluster: str | None = None
    kinds: frozenset[str] | None = None

    def takes(self, event: Event) -> bool:
        return (self.cluster is None or event.cluster == self.cluster) and (
            self.kinds is None or event.kind in self.kinds
        )


class Dropped(NamedTuple):
    """A range of events that the log no longer contains, from the first to the last `seq`. `last` (`to` in JSON) is
    None if the program has restarted since then, so that its log counts from 1 again."""

    first: int
    last: int | None

    def as_json(self) -> bytes:
        """`{"from":1,"to":20}`"""
        return msgspec.json.encode({"from": self.first, "to": self.last})


class Batch(NamedTuple):
    """Events in order. `last_seq` is the last one that was examined, whether or not it was requested; continue from
    there."""

    events: list[Event]
    last_seq: int
    dropped: Dropped | None
    is_all: bool


def read(events: EventLog, since: int, wanted: EventFilter, limit: int) -> Batch:
    """The first `limit` requested events after `since`."""
    dropped = None
    if since > events.last_seq:
        dropped, since = Dropped(since + 1, None), 0
    later = events.since(since)
    if later and later[0].seq > since + 1 and dropped is None:
        dropped = Dropped(since + 1, later[0].seq - 1)
    found: list[Event] = []
    last_seq = since
    for event in later:
        if len(found) == limit:
            return Batch(found, last_seq, dropped, is_all=False)
        last_seq = event.seq
        if wanted.takes(event):
            found.append(event)
    return Batch(found, last_seq, dropped, is_all=True)


def newest(events: EventLog, wanted: EventFilter, limit: int) -> Batch:
    """The last `limit` requested events."""
    known = events.since(0)
    found = [event for event in known if wanted.takes(event)][-limit:]
    return Batch(found, known[-1].seq if known else 0, None, is_all=True)


def as_json(batch: Batch, times: Answer) -> bytes:
    """`{"metadata": {"count", "last_seq", "dropped", "started_at", "now_ns"}, "results": [event, …]}`"""
    dropped = b"null" if batch.dropped is None else batch.dropped.as_json()
    head = b'{"metadata":{"count":%d,"last_seq":%d,"dropped":%s,%s},"results":['
    lines = b",".join(event.line() for event in batch.events)
    clock = msgspec.json.encode(times)[1:-1]  # without the braces
    return head % (len(batch.events), batch.last_seq, dropped, clock) + lines + b"]}\n"


def as_sse(batch: Batch) -> bytes:
    """Encode a batch as Server-Sent Events. A gap becomes an `events-dropped` event, whose ID makes the client resume
    at the end of the gap."""
    blocks = [b"id: %d\ndata: %s\n\n" % (event.seq, event.line()) for event in batch.events]
    if batch.dropped is not None:
        end = batch.dropped.last or 0
        blocks.insert(0, b"id: %d\nevent: events-dropped\ndata: %s\n\n" % (end, batch.dropped.as_json()))
    return b"".join(blocks)


class Watchers:
    """All clients that wait for events. Without any, there is no thread and no subscription to the log."""

    def __init__(
        self,
        log_of_all: Callable[[], EventLog],
        heartbeat_s: float = HEARTBEAT_S,
        now: Callable[[], float] = monotonic,
        *,
        times: Callable[[], Answer],
    ) -> None:
        self.heartbeat_s = heartbeat_s
        self.times = times
        self.now = now
        self._log_of_all = log_of_all
        self._watching: dict[Watcher, None] = {}
        self._lock = Lock()
        self._woken = Flag()
        self._is_running = False
        self._thread: Thread | None = None
        # Many clients are at the same position and request the same events, so these are read and encoded once per
        # round.
        self._said: dict[tuple[int, EventFilter], tuple[Batch, bytes]] = {}

    def check_room(self) -> None:
        """Raise Unavailable if the maximum number of clients is already waiting."""
        if len(self._watching) >= MAX_WATCHERS:
            raise Unavailable(f"{MAX_WATCHERS} clients already wait for events", "close some of them", retry_after_s=5)

    def add(self, watcher: Watcher) -> None:
        with self._lock:
            self._watching[watcher] = None
            if not self._is_running:
                self._is_running = True
                self._thread = Thread(target=self._run, name="raftyard-events", daemon=True)
                self._thread.start()
        self._woken.set()

    def remove(self, watcher: Watcher) -> None:
        with self._lock:
            self._watching.pop(watcher, None)
        self._woken.set()

    def join(self, timeout_s: float) -> None:
        """Wait for the thread, which ends after its last client."""
        with self._lock:
            thread = self._thread
        if thread is not None:
            thread.join(timeout_s)

    def wake(self) -> None:
        self._woken.set()

    def read(self, since: int, wanted: EventFilter) -> tuple[Batch, bytes]:
        """Return the events after `since`, both as a batch and encoded as Server-Sent Events. Watchers call this during
        a round."""
        key = (since, wanted)
        if key not in self._said:
            batch = read(self._log_of_all(), since, wanted, BATCH)
            self._said[key] = batch, as_sse(batch)
        return self._said[key]

    def _run(self) -> None:
        unsubscribe = self._log_of_all().subscribe(self._happened)
        try:
            while self._has_watchers():
                due = self._round()
                self._woken.wait(max(0.0, due - self.now()))
        finally:
            unsubscribe()

    def _happened(self, _event: Event) -> None:
        if not self._woken.is_set():
            self._woken.set()

    def _has_watchers(self) -> bool:
        with self._lock:
            self._is_running = bool(self._watching)
            return self._is_running

    def _round(self) -> float:
        """Serve all clients. Returns when the next round is due if nothing happens before."""
        self._woken.clear()
        self._said.clear()
        due = self.now() + _FAR_S
        with self._lock:
            watching = tuple(self._watching)
        for watcher in watching:
            next_turn = self._turn(watcher)
            if next_turn is None:
                self.remove(watcher)
            else:
                due = min(due, next_turn)
        return due

    def _turn(self, watcher: Watcher) -> float | None:
        try:
            if watcher.caller is not None and not watcher.caller.is_valid():
                watcher.line.end()  # The event that says so has started this round.
                return None
            return watcher.turn()
        except Exception:
            log.exception("an event watcher is dropped")
            watcher.line.end()
            return None


class Watcher(Stream):
    """A position in the log, and the connection to a client that requests later events."""

    line: Line

    def __init__(self, watchers: Watchers, wanted: EventFilter, since: int) -> None:
        self._watchers = watchers
        self._wanted = wanted
        self._since = since
        self._is_stopping = False
        self.caller = CURRENT.get()

    def attach(self, line: Line) -> None:
        self.line = line
        self._watchers.add(self)

    def closed(self) -> None:
        """The client has disconnected."""
        self._watchers.remove(self)

    def stop(self) -> None:
        """The port is closing."""
        self._is_stopping = True
        self._watchers.wake()

    def turn(self) -> float | None:
        """Send new events. Returns the time by which this must be called again, or None if the watcher is finished."""
        raise NotImplementedError


class EventStream(Watcher):
    """Sends Server-Sent Events from `since` on."""

    def __init__(self, watchers: Watchers, wanted: EventFilter, since: int) -> None:
        super().__init__(watchers, wanted, since)
        self._beat = 0.0

    def attach(self, line: Line) -> None:
        """Confirm the connection immediately, and specify the delay before reconnecting.

        An EventSource resumes from the last ID that it received. Without one at the beginning, it would miss what
        happens while it reconnects before the first event.
        """
        line.send(b"retry: %d\nid: %d\n\n" % (RECONNECT_MS, self._since))
        self._beat = self._watchers.now() + self._watchers.heartbeat_s
        super().attach(line)

    def turn(self) -> float | None:
        """Send events, or a heartbeat."""
        now = self._watchers.now()
        if self._is_stopping:
            self.line.end()
            return None
        if self.line.unsent() > MAX_UNSENT_BYTES:
            return now + SLOW_CLIENT_S
        batch, data = self._watchers.read(self._since, self._wanted)
        self._since = batch.last_seq
        if not data and now >= self._beat:
            # An ID without data advances the client's Last-Event-ID past events that it did not request.
            data = b": heartbeat\nid: %d\n\n" % self._since
        if data:
            if not self.line.send(data):
                return None
            self._beat = now + self._watchers.heartbeat_s
        return self._beat if batch.is_all else now


class EventQuery(Watcher):
    """Sends a single response with the events after `since`, or an empty one after `wait_s`."""

    def __init__(self, watchers: Watchers, wanted: EventFilter, since: int, limit: int, wait_s: float) -> None:
        super().__init__(watchers, wanted, since)
        self._limit = limit
        self._until = watchers.now() + wait_s

    def turn(self) -> float | None:
        """Send the response if it is time."""
        batch, _ = self._watchers.read(self._since, self._wanted)
        has_news = bool(batch.events) or batch.dropped is not None
        if not has_news and not self._is_stopping and self._watchers.now() < self._until:
            self._since = batch.last_seq
            return self._until
        self.line.send(as_json(_first(batch, self._limit), self._watchers.times()))
        self.line.end()
        return None


def _first(batch: Batch, limit: int) -> Batch:
    if len(batch.events) <= limit:
        return batch
    events = batch.events[:limit]
    return Batch(events, events[-1].seq, batch.dropped, is_all=False)
