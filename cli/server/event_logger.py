"""Writes the sentences of `raftyard events` to the server's log, under a rate limit."""

import logging
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from threading import Event as Flag, Thread

import msgspec

from raftyard.actors.parsing.printable import printable
from raftyard.actors.problems.words import counted
from raftyard.actors.state.history.recording import section_of
from raftyard.actors.state.specs.secrets_in_text import hidden_message
from raftyard.api.interface import Event, EventLog

from ..output.event_sentences import Line, has_sentence, sentences

WINDOW_S = 60.0
MAX_LINES = {"changes": 1_000, "problems": 200, "decisions": 200, "activity": 200}
"""The maximum number of lines in one window, for each section of the history."""
MAX_REPEATS = 10
"""The maximum number of lines of one kind about the same subject in one window. Changes are exempt."""
MAX_LINE = 1_000
GATHER_S = 0.1
"""How long events are collected before they are logged, so that events that happen together share a line."""

_log = logging.getLogger("raftyard.events")


class EventLogger:
    """Logs the events that follow the event number `since`, except for the event number `printed`, which was already
    shown."""

    def __init__(self, events: EventLog, since: int = 0, printed: int | None = None) -> None:
        self._events = events
        self._printed = printed
        self._seq = since
        self._replicas: dict[str, dict[str, int]] = {}
        self._counts: Counter[object] = Counter()
        self.window_end_s = 0.0
        self.omitted = 0

    def log_new_events(self, now_s: float) -> None:
        if now_s >= self.window_end_s:
            self.log_omissions()
            self._counts.clear()
            self.window_end_s = now_s + WINDOW_S
        # Simulated time can be turned back.
        self._seq = min(self._seq, self._events.last_seq)
        events = self._events.since(self._seq)
        if not events:
            return
        self.omitted += events[0].seq - self._seq - 1
        self._seq = events[-1].seq
        by_cluster: dict[str, list[Event]] = {}
        for event in events:
            if has_sentence(event.kind) and event.seq != self._printed:
                by_cluster.setdefault(event.cluster or "0", []).append(event)
        for cluster, own in by_cluster.items():
            decoded = [msgspec.json.decode(event.line()) for event in own]
            for line in sentences(decoded, self._replicas.setdefault(cluster, {})):
                self._log_line(line, cluster)

    def log_omissions(self) -> None:
        if self.omitted:
            _log.info("%s not logged because of the rate limit; see raftyard events", counted(self.omitted, "event"))
            self.omitted = 0

    def _log_line(self, line: Line, cluster: str) -> None:
        data = line.events[-1]["data"]
        section = section_of(line.kind, data)
        subject = cluster, line.kind, data.get("service"), data.get("name"), data.get("volume")
        is_repeated = section != "changes" and self._counts[subject] >= MAX_REPEATS
        if is_repeated or self._counts[section] >= MAX_LINES[section]:
            self.omitted += len(line.events)
            return
        self._counts.update((section, subject))
        # These may quote other programs, and a log can have more readers than the cluster.
        data |= {field: hidden_message(data[field]) for field in ("reason", "message") if data.get(field)}
        _log.info("%s%s", printable(line.text[:MAX_LINE]), "" if cluster == "0" else f" cluster={cluster}")


@contextmanager
def logging_events(events: EventLog, since: int = 0, printed: int | None = None) -> Iterator[None]:
    """Log events in a thread of their own, which sleeps while nothing happens."""
    if not _log.isEnabledFor(logging.INFO):
        yield
        return
    logger, has_news, is_over = EventLogger(events, since, printed), Flag(), Flag()

    def follow() -> None:
        while True:
            is_last = is_over.wait(GATHER_S)
            has_news.clear()
            try:
                logger.log_new_events(time.monotonic())
            except Exception:
                _log.exception("some events could not be logged")
            if is_last:
                logger.log_omissions()
                return
            if not is_over.is_set():
                has_news.wait(max(0.0, logger.window_end_s - time.monotonic()) if logger.omitted else None)

    unsubscribe = events.subscribe(lambda _: has_news.set())
    thread = Thread(target=follow, name="raftyard-event-log", daemon=True)
    thread.start()
    try:
        yield
    finally:
        unsubscribe()
        is_over.set()
        has_news.set()
        thread.join(1.0)
