"""Requests the pages of the new replicas that get no visitors yet, and of a serving replica beside each.

`rollouts/page_gate.py` has the rules. Each request has its own thread, so a silent site delays no other.
"""

import math
from concurrent.futures import Future

from ...rollouts.page_gate import PageGate
from ...rollouts.pages import SILENCE, describe_request
from .site_replicas import GateState, ReplicaPage, RequestPage, SiteReplica, SiteReplicas

MIN_PAUSE_S, MAX_PAUSE_S, PAUSE_SHARE = 0.02, 0.25, 0.1
"""The time between two looks at a pending request is this share of its age, within these bounds."""


class _GatedPage:
    """The rounds of requests for one page of a new replica."""

    def __init__(self, page: ReplicaPage, now_s: float) -> None:
        self.page = page
        self.gate = PageGate(is_listed=page.is_listed, expected=page.expected)
        self.status = SILENCE
        """The last answer of the new replica."""
        self._began_s = self._sent_s = self._answered_s = now_s
        self._new: Future[int | None] | None = None
        self._old: Future[int | None] | None = None

    def advance(self, request_page: RequestPage, old_page: ReplicaPage | None, now_s: float) -> float:
        """Take the next steps, and return the time until there may be another."""
        if self.gate.is_open:
            return math.inf
        if self._new is None:
            if now_s < self._began_s + self.gate.due_s:
                return max(MIN_PAUSE_S, self._began_s + self.gate.due_s - now_s)
            self._new, self._sent_s = request_page(self.page), now_s
        if self._new.done() and self._old is None:
            self.status = self._new.result() or SILENCE
            if old_page is not None and self.gate.needs_comparison(self.status):
                self._old = request_page(old_page)
        if not self._new.done() or (self._old is not None and not self._old.done()):
            return min(max(MIN_PAUSE_S, (now_s - self._sent_s) * PAUSE_SHARE), MAX_PAUSE_S)
        self.gate.take_answers(self.status, self._old.result() if self._old else None, now_s - self._began_s)
        self._new, self._old, self._answered_s = None, None, now_s
        return self.advance(request_page, old_page, now_s)

    def describe(self) -> GateState:
        gate = self.gate
        return GateState(
            is_open=gate.is_open,
            answers=gate.comparison and f"{describe_request(self.page.url)} {gate.comparison}",
            is_silent=gate.is_silent,
            failed_after_s=self._answered_s - self._began_s if gate.has_failed else 0.0,
        )


class PageGates:
    """The gates of the new replicas on this host."""

    def __init__(self, request_page: RequestPage) -> None:
        self._request_page = request_page
        self._sites = SiteReplicas()
        self._pages: dict[str, list[_GatedPage]] = {}
        """By the ID of the replica."""

    def set_replicas(self, sites: SiteReplicas, now_s: float) -> None:
        """Begin the gates of new replicas, and of replicas whose pages have changed. Forget all others."""
        self._sites = sites
        before, self._pages = self._pages, {}
        for replica in sites.gated:
            known = {gated.page: gated for gated in before.get(replica.id, ())}
            self._pages[replica.id] = [known.get(page) or _GatedPage(page, now_s) for page in replica.pages]

    def advance(self, now_s: float) -> float:
        """Take the responses, and send the requests that are due. Return the time until this is needed again."""
        pauses_s = [
            gated.advance(self._request_page, self._find_old_page(replica, gated.page), now_s)
            for replica in self._sites.gated
            for gated in self._pages[replica.id]
        ]
        return min(pauses_s, default=math.inf)

    def _find_old_page(self, new: SiteReplica, page: ReplicaPage) -> ReplicaPage | None:
        """Prefer the oldest version. The last old replica on a host may have left before a new one starts."""
        beside = [replica for replica in self._sites.serving if replica.version[:2] == new.version[:2]]
        beside.sort(key=lambda replica: replica.version)
        return next((old for replica in beside for old in replica.pages if old.url == page.url), None)

    def describe_gates(self) -> dict[str, GateState]:
        """Return the state of each replica's worst page, by ID."""
        return {id: max([gated.describe() for gated in pages], key=_rank_state) for id, pages in self._pages.items()}

    def list_good_statuses(self) -> dict[str, dict[str, int]]:
        """List the pages that the replicas have served, by ID and URL."""
        return {
            id: {gated.page.url: gated.status for gated in pages if not gated.gate.needs_comparison(gated.status)}
            for id, pages in self._pages.items()
        }


def _rank_state(state: GateState) -> tuple[bool, ...]:
    return state.failed_after_s > 0, not state.is_open, bool(state.answers)
