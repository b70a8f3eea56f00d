"""Requests the pages of each version of a site, because a canary without visitors only proves that it listens.

A version is asked when it begins to serve here, so a release that stops first also has something to compare with. If it
fails, it is asked less and less often. The requests bypass the proxy, so they count in no log, metric or status.
`rollouts/pages.py` judges the responses.
"""

from collections.abc import Collection
from concurrent.futures import Future

import msgspec

from ...rollouts.pages import MAINTENANCE, SILENCE, PageAnswer
from .backend import Backend
from .site_replicas import ReplicaPage, RequestPage, SiteReplica, SiteReplicas, Version

MIN_PAUSE_S = 1.0
JUDGED_PAUSE_S = 3.0
"""The longest pause between two requests while the leader is waiting for the result."""
MAX_ASKING_S = 3_600.0
"""After this time, a version that has never worked is only asked when the leader wants to know."""
MAX_LAST_REQUEST_S = 1.0
"""How long the last request to a version may delay its stop."""
MAX_REQUESTS_AT_ONCE = 16
MAX_FORMER_VERSIONS = 1_000


class _Visits(msgspec.Struct, kw_only=True):
    """The requests to one version for one page. The times are those at which requests were sent."""

    page: ReplicaPage
    first_at_s: float
    last_at_s: float
    status: int | None = None
    has_worked: bool = False
    pending: tuple[float, Future[int | None]] | None = None

    def take_response(self) -> None:
        if self.pending is not None and self.pending[1].done():
            self.last_at_s, status = self.pending[0], self.pending[1].result()
            self.pending = None
            self.record_status(status)

    def record_status(self, status: int | None) -> None:
        if status is None and self.status is None:
            return  # It does not listen yet.
        # A version that goes from errors to silence has not got any better.
        if status or (self.status or 0) < 500:
            self.status = status or SILENCE
        self.has_worked |= self.describe(0.0).is_working

    def is_due(self, now_s: float, *, is_judged: bool) -> bool:
        if self.pending is not None:
            return False
        if self.status is None:
            return True
        asked_for_s, paused_s = self.last_at_s - self.first_at_s, now_s - self.last_at_s
        if is_judged and paused_s >= JUDGED_PAUSE_S:
            return True
        return not self.has_worked and asked_for_s < MAX_ASKING_S and paused_s >= max(MIN_PAUSE_S, asked_for_s)

    def describe(self, now_s: float) -> PageAnswer:
        page, first_s, last_s = self.page, now_s - self.first_at_s, now_s - self.last_at_s
        return PageAnswer(page.url, self.status, first_s, last_s, self.has_worked, page.is_listed, page.expected)


class PageVisits:
    """The last responses of the versions that serve on this host, or have served."""

    def __init__(self, request_page: RequestPage) -> None:
        self._request_page = request_page
        self._serving: dict[Version, SiteReplica] = {}
        self._visits: dict[Version, list[_Visits]] = {}
        self._last_requests: list[tuple[_Visits, float, Future[int | None]]] = []

    def set_replicas(self, sites: SiteReplicas, now_s: float, gate_statuses: dict[str, dict[str, int]]) -> None:
        """Learn which versions serve from now on, and ask the new ones. `gate_statuses` are the good answers that
        replicas have just given at their gates, by ID and URL, which need no further request."""
        before, self._serving = self._serving, {replica.version: replica for replica in sites.serving}
        for version, replica in self._serving.items():
            known = self._visits[version] if version in before else []
            statuses = gate_statuses.get(replica.id, {})
            self._visits[version] = [_continue_visits(page, known, statuses, now_s) for page in replica.pages]
        staying = {version[:2] for version in self._serving}
        for version in before:
            if version[:2] in sites.successors and version[:2] not in staying:
                self._send_last_requests(version, now_s)
        former = [version for version in self._visits if version not in self._serving]
        for version in former[:-MAX_FORMER_VERSIONS]:
            del self._visits[version]
        self.send_due_requests(now_s)

    def _send_last_requests(self, version: Version, now_s: float) -> None:
        """Ask a version once more before it stops first, because its first answers may be weeks old."""
        self._last_requests += [(visits, now_s, self._request_page(visits.page)) for visits in self._visits[version]]

    def list_leaving(self, now_s: float) -> tuple[Backend, ...]:
        """Take the answers of the replicas that are about to stop, and list the ones that have yet to answer."""
        waiting = []
        for visits, sent_s, response in self._last_requests:
            status = response.result() if response.done() else None
            # Other server errors excuse nothing, because the release's migration may have caused them.
            if status and (status < 500 or status == MAINTENANCE):
                visits.record_status(status)
            if not response.done() and now_s < sent_s + MAX_LAST_REQUEST_S:
                waiting.append((visits, sent_s, response))
        self._last_requests = waiting
        return tuple([visits.page.backend for visits, _, _ in waiting])

    def send_due_requests(self, now_s: float, judged: Collection[tuple[str, int]] = ()) -> None:
        """Take the responses that have arrived, and ask again. `judged` has the cluster and number of each site about
        which the leader is in doubt. All its versions are asked, because the cause may be a shared one."""
        room, due = MAX_REQUESTS_AT_ONCE, []
        for version in self._serving:
            for visits in self._visits[version]:
                visits.take_response()
                room -= visits.pending is not None
                if visits.is_due(now_s, is_judged=version[:2] in judged):
                    due.append(visits)
        due.sort(key=lambda visits: visits.last_at_s)
        for visits in due[: max(0, room)]:
            if visits.status is None:
                visits.first_at_s = now_s
            visits.pending = now_s, self._request_page(visits.page)

    def describe_pages(self, version: Version, now_s: float) -> list[PageAnswer]:
        """Say what a version has answered. The list is empty if it has not been asked here."""
        pages = self._visits.get(version, [])
        for visits in pages:
            visits.take_response()
        return [visits.describe(now_s) for visits in pages]


def _continue_visits(page: ReplicaPage, known: list[_Visits], statuses: dict[str, int], now_s: float) -> _Visits:
    """Return the visits of a page, which may continue with another replica of the same version."""
    for visits in known:
        if (visits.page.url, visits.page.is_listed, visits.page.expected) == (page.url, page.is_listed, page.expected):
            visits.page = page
            return visits
    visits = _Visits(page=page, first_at_s=now_s, last_at_s=now_s)
    visits.record_status(statuses.get(page.url))
    return visits
