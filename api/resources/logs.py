"""Logs: the output of replicas as a list, as plain text, or as a stream."""

import secrets
import time
from collections.abc import Iterator
from typing import Any

from falcon import Request, Response
from msgspec.structs import replace

from raftyard.actors.errors import command_line
from raftyard.actors.messages.replicas import ALL_LINES
from raftyard.actors.requests import DescribeLogs, DescribeRequests

from ..access import caller_of
from ..errors import NotFound, Problem
from ..formats.log_pages import JSON_LINES, TEXT, AsJsonLines, AsList, AsPages, AsText, LogFormat
from ..formats.query import LOGS, WHOLE, flag, is_followed, log_query
from ..interface import ANSWER_S, Clusters, LogLines
from ..schemas import LogList
from ..table import Resource
from .event_streams import MAX_UNSENT_BYTES, SLOW_CLIENT_S, EventFilter, Watcher, Watchers

POLL_S = 0.5
"""How often a stream asks for new lines."""


class LogsResource(Resource):
    """/clusters/{cluster}/services/{service}/logs and /clusters/{cluster}/tasks/{task}/logs"""

    gives: dict[str, Any] = {"GET": LogList}
    asks = {"GET": LOGS}
    streams = (JSON_LINES, TEXT)

    def __init__(self, clusters: Clusters, watchers: Watchers) -> None:
        self._clusters = clusters
        self._watchers = watchers

    def on_get(
        self, req: Request, resp: Response, cluster: str, service: str | None = None, task: str | None = None
    ) -> None:
        """The last lines of each replica; ?follow=true continues with new ones. Accept: text/plain returns plain
        text."""
        if task is not None and WHOLE.fullmatch(task) is None:
            hint = f"use a number from GET /clusters/{cluster}/tasks"
            raise NotFound(f"no task {task!r}", hint, command=command_line("task", "list", cluster=cluster))
        caller = caller_of(req.env)
        stacks = None if caller.reads_all else caller.stacks_in(cluster)
        query = log_query(req, service, None if task is None else int(task), time.time_ns(), stacks)
        self.respond(req, resp, cluster, query)

    def respond(self, req: Request, resp: Response, cluster: str, query: DescribeLogs) -> None:
        """Send the selected lines in the format that the request asks for."""
        format = _select_format(req)
        reading = _Reading(query, format, is_followed=is_followed(req), has_tail=req.has_param("tail"))
        # The first page decides the status, and is usually the only one.
        first = b"" if reading.is_followed else reading.take(self._clusters.logs(cluster, reading.query))
        if reading.is_over:
            resp.content_type, resp.data = format.content_type, first
            return
        self._watchers.check_room()
        resp.content_type = format.content_type
        # For proxies such as nginx, which would otherwise buffer lines.
        resp.set_header("X-Accel-Buffering", "no")
        resp.stream = LogStream(self._watchers, self._clusters, cluster, reading, first)


def _select_format(req: Request) -> LogFormat:
    if flag(req, "pages"):
        return AsPages()
    if TEXT in (req.accept or ""):
        return AsText()
    return AsJsonLines() if is_followed(req) else AsList()


class _Reading:
    """The position of a response in the logs. `query` asks for its next page."""

    def __init__(self, query: DescribeLogs, format: LogFormat, *, is_followed: bool, has_tail: bool) -> None:
        self._format = format
        self._has_tail = has_tail
        self.is_followed = is_followed
        self._began_ns = time.time_ns()
        self.has_caught_up = False
        self.is_over = False
        self._begin(query)

    def _begin(self, query: DescribeLogs) -> None:
        self.query: DescribeLogs = replace(query, reading=secrets.token_hex(8), step="begin")
        self._is_period_over = query.until_ns is not None and query.until_ns <= time.time_ns()

    def take(self, page: LogLines) -> bytes:
        """Advance past a page, and encode it."""
        is_missing_logs = not page.is_complete
        if page.has_earlier and not self._has_tail:
            lines = "requests of each host" if isinstance(self.query, DescribeRequests) else "lines of each replica"
            omission = f"only the last {self.query.tail:,} {lines} are included; add tail=all"
            page = page._replace(is_complete=False, omitted=(*page.omitted, omission))
        self.has_caught_up = not page.has_more
        if page.has_more:
            # A request that was deferred has asked under the name from its first pass.
            after = {**self.query.after, **page.after}
            self.query = replace(self.query, reading=page.reading, step="continue", after=after)
        elif self.is_followed and not self._is_period_over:
            after, since_ns = {**self.query.after, **page.after}, self.query.since_ns
            if is_missing_logs and self.query.tail < ALL_LINES:
                since_ns = max(since_ns, self._began_ns)  # Otherwise, a host that returns would send all that it has.
            self._begin(replace(self.query, tail=ALL_LINES, since_ns=since_ns, after=after, with_ended=False))
        else:
            self.is_over = True
        return self._format.encode(page)

    def fail(self, problem: Problem) -> bytes:
        """Handle a failed request for a page, and return the bytes to send. The response ends, unless a followed log is
        only temporarily unavailable."""
        if self.query.step == "continue":
            return self.break_off(problem.detail)
        self.is_over = problem.retry_after_s is None
        self._begin(self.query)
        return b""

    def break_off(self, reason: str) -> bytes:
        """End the response, and say why if pages are missing."""
        self.is_over = True
        return self._format.break_off(reason) if self.query.step == "continue" else b""


class LogStream(Watcher):
    """Sends pages as fast as the client reads them, and then new lines if it follows the log. Scheduled together with
    all other streams."""

    def __init__(self, watchers: Watchers, clusters: Clusters, cluster: str, reading: _Reading, first: bytes) -> None:
        super().__init__(watchers, EventFilter(), 0)
        self._clusters = clusters
        self._cluster = cluster
        self._reading = reading
        self._unsent = first
        self._due = 0.0
        self._is_asking = False
        self._found: LogLines | Problem | None = None

    def __iter__(self) -> Iterator[bytes]:
        """Yield the output when running under another web server. Such a server does not report how much its client has
        read, so the pages of existing lines are requested from the server's own thread, as it iterates."""
        reading = self._reading
        first, self._unsent = self._unsent, b""
        try:
            yield first
            while not (reading.has_caught_up or self._is_stopping):
                yield reading.take(self._clusters.logs(self._cluster, reading.query))
        except Problem as problem:
            yield reading.fail(problem)
        except GeneratorExit:
            self.closed()
            raise
        if not reading.is_over:
            yield from super().__iter__()

    def closed(self) -> None:
        """Handle the client's disconnection, and let the engines close the logs that nobody will read any more."""
        super().closed()
        reading = self._reading
        if not reading.is_over and reading.query.step == "continue":
            reading.is_over = True
            self._clusters.logs_later(self._cluster, replace(reading.query, step="end"), lambda _: None)

    def turn(self) -> float | None:
        """Write the page that has arrived, and ask again when it is time."""
        now, reading = self._watchers.now(), self._reading
        if self._is_stopping:
            self._unsent += reading.break_off("the server is stopping")
        elif self.line.unsent() > MAX_UNSENT_BYTES:
            return now + SLOW_CLIENT_S
        elif (found := self._found) is not None:
            self._found, self._is_asking = None, False
            self._unsent += reading.fail(found) if isinstance(found, Problem) else reading.take(found)
            self._due = now if reading.query.step == "continue" else now + POLL_S
        data, self._unsent = self._unsent, b""
        if data and not self.line.send(data):
            return None
        if reading.is_over:
            self.line.end()
            return None
        if not self._is_asking and now >= self._due:
            self._is_asking = True
            self._clusters.logs_later(self._cluster, reading.query, self._answered)
        return now + ANSWER_S if self._is_asking else self._due

    def _answered(self, found: LogLines | Problem) -> None:
        """Store the page or the error that has arrived, and wake the watchers' thread. May be called on any thread."""
        self._found = found
        self._watchers.wake()
