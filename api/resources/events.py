"""Events: as a list, by long polling, or as a stream that can be resumed."""

from falcon import Request, Response

from ..errors import Malformed
from ..formats.query import EVENTS, WHOLE, EventRange, event_range
from ..interface import Clusters
from ..schemas import EventList
from ..table import Resource
from .event_streams import EventFilter, EventQuery, EventStream, Watchers, as_json, newest, read

EVENT_STREAM = "text/event-stream"


class EventsResource(Resource):
    """/events, and /clusters/{cluster}/events"""

    gives = {"GET": EventList}
    asks = {"GET": EVENTS}
    streams = (EVENT_STREAM,)

    def __init__(self, clusters: Clusters, watchers: Watchers) -> None:
        self._clusters = clusters
        self._watchers = watchers

    def on_get(self, req: Request, resp: Response, cluster: str | None = None) -> None:
        """Events after ?since=, with ?wait=10s by long polling, with Accept: text/event-stream as a stream."""
        asked = event_range(req, self._clusters.event_kinds())
        log = self._clusters.event_log(cluster)
        wanted = EventFilter(cluster, asked.kinds)
        if EVENT_STREAM in (req.accept or ""):
            self._stream(req, resp, asked, wanted, log.last_seq)
        elif asked.wait_s is not None:
            self._wait(resp, asked, wanted, log.last_seq)
        elif asked.since is None:
            resp.data = as_json(newest(log, wanted, asked.limit), self._clusters.times())
        else:
            resp.data = as_json(read(log, asked.since, wanted, asked.limit), self._clusters.times())

    def _wait(self, resp: Response, asked: EventRange, wanted: EventFilter, last_seq: int) -> None:
        assert asked.wait_s is not None
        self._watchers.check_room()
        since = last_seq if asked.since is None else asked.since
        resp.stream = EventQuery(self._watchers, wanted, since, asked.limit, asked.wait_s)

    def _stream(self, req: Request, resp: Response, asked: EventRange, wanted: EventFilter, last_seq: int) -> None:
        if asked.wait_s is not None:
            raise Malformed("a stream does not support wait", "omit wait, or do not accept text/event-stream")
        self._watchers.check_room()
        resumed = _last_event_id(req)
        since = resumed if resumed is not None else asked.since
        resp.content_type = EVENT_STREAM
        # For proxies such as nginx, which would otherwise buffer events.
        resp.set_header("X-Accel-Buffering", "no")
        resp.stream = EventStream(self._watchers, wanted, last_seq if since is None else since)


def _last_event_id(req: Request) -> int | None:
    """Return the position of a reconnecting client from its Last-Event-ID header, which is more recent than the ?since=
    in its URL."""
    text = req.get_header("Last-Event-ID")
    if not text:
        return None
    if WHOLE.fullmatch(text) is None:
        raise Malformed(f"Last-Event-ID {text} is not a number", "send the id of the last event you have")
    return int(text)
