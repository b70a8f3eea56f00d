"""Judges a new version by its pages, which hosts request because a quiet site has no visitors to do so.

`ingress/ports/page_visits.py` sends the requests. A page that the user has listed must be served. The front page only
has to do as well as before, because many sites answer 404 there.
"""

from collections.abc import Sequence
from enum import IntEnum
from http import HTTPStatus
from typing import NamedTuple

from .judgements import DOWN_S, MAX_START_S, Judgement

SLOW_PAGE_S = 1.0
"""Most first responses take less than this. Only slower ones need to hold an update."""
SWITCH_S = 1.0
"""For how long the requests of a site may still reach a backend's replica that has been replaced."""
SILENCE, REDIRECT_LOOP, MAINTENANCE = 0, 508, 503
"""The first two stand for a request that has ended without a response, and for redirects that never end."""
STARTING = (SILENCE, 404, 502, 503, 504)
"""What servers answer until their application has started."""


class Grade(IntEnum):
    """How good an answer is."""

    SILENT = 0
    BROKEN = 1
    REFUSED = 2
    SERVED = 3


def grade_status(status: int, expected: int = 0) -> Grade:
    """Say how good an answer is. A site that asks for a password works, unless the user expects another status."""
    if status == SILENCE:
        return Grade.SILENT
    is_served = status == expected if expected else status < 400 or status == HTTPStatus.UNAUTHORIZED
    if is_served:
        return Grade.SERVED
    return Grade.BROKEN if status >= 500 else Grade.REFUSED


def describe_request(url: str) -> str:
    """Name a request without its query, which may contain a key."""
    address, mark, _ = url.partition("?")
    return f"GET {address}{mark and '?…'}"


def describe_status(status: int, expected: int = 0) -> str:
    answer = {SILENCE: "silence", REDIRECT_LOOP: "a redirect loop"}.get(status, f"status {status}")
    return f"{answer} instead of {expected}" if expected and status != expected else answer


class PageAnswer(NamedTuple):
    """What a version has answered to one host's requests for a page. Hosts exchange this, so fields are only added."""

    url: str
    status: int | None
    """The status of the last response. None while the first is awaited."""
    first_s: float
    """How long ago the first request reached it."""
    last_s: float
    """How long ago the last request that has ended was sent."""
    has_worked: bool
    is_listed: bool = False
    """Whether it is one of the user's `check_pages`."""
    expected: int = 0

    @property
    def grade(self) -> Grade:
        return grade_status(self.status or SILENCE, self.expected)

    @property
    def is_working(self) -> bool:
        return self.grade >= (Grade.SERVED if self.is_listed else Grade.REFUSED)

    @property
    def has_only_failed(self) -> bool:
        return bool(self.status) and not self.has_worked

    @property
    def patience_s(self) -> float:
        """For how long it may give this answer."""
        return MAX_START_S if (self.status or SILENCE) in STARTING else DOWN_S

    def describe_response(self) -> str:
        return f"{describe_request(self.url)} with {describe_status(self.status or SILENCE, self.expected)}"


Answers = Sequence[PageAnswer]


def find_failing(pages: Answers) -> PageAnswer | None:
    """Return the page that has failed for longest, and has not worked on any host."""
    worked = {page.url for page in pages if page.has_worked}
    failing = [page for page in pages if page.has_only_failed and page.url not in worked]
    return max(failing, key=lambda page: page.first_s, default=None)


def find_refusal(old: Answers, new: Answers) -> PageAnswer | None:
    """Return a page that the new version refuses with status 400, unless the old version did so, too."""
    refused = {page.url for page in old if page.status == HTTPStatus.BAD_REQUEST}
    bad = [page for page in new if page.status == HTTPStatus.BAD_REQUEST and page.grade < Grade.SERVED]
    return next((page for page in bad if page.url not in refused), None)


def is_in_maintenance(old: Answers, new: Answers) -> bool:
    """Check whether both versions say so for a page. The errors of visitors then say nothing about the release."""
    closed = {page.url for page in old if page.status == MAINTENANCE}
    return any(page.url in closed and page.status == MAINTENANCE and not page.is_working for page in new)


def is_starting_silently(old: Answers, new: Answers) -> bool:
    """Check whether the new version listens before its application has started, as Tomcat does."""
    return bool(new) and not any(page.status for page in new) and any(page.has_worked for page in old)


def judge_pages(old: Answers, new: Answers, *, began_s: float, ready_s: float, is_update: bool) -> Judgement:
    """Compare the pages of two versions, and return the worst result. `judge_traffic` describes the other arguments."""
    judgements = []
    for url in dict.fromkeys([page.url for page in new]):
        before = [page for page in old if page.url == url]
        after = [page for page in new if page.url == url]
        judgements.append(_judge_page(before, after, began_s=began_s, ready_s=ready_s, is_update=is_update))
    return max(judgements, key=lambda judgement: judgement.severity, default=Judgement("no-evidence"))


def _judge_page(old: Answers, new: Answers, *, began_s: float, ready_s: float, is_update: bool) -> Judgement:
    """Compare what two versions have answered for one page, on all hosts."""
    best = max(old, key=lambda page: page.grade, default=None)
    is_compared = is_update and any(page.has_worked for page in old)
    is_lost = is_compared and best is not None and best.grade > max(page.grade for page in new) == Grade.REFUSED
    if any(page.has_worked for page in new) and not is_lost:
        return Judgement("worked")

    page = max(new, key=lambda page: (page.grade, page.first_s))
    is_pending = page.status is None and page.first_s < SLOW_PAGE_S
    is_unimportant = not page.status and not (is_compared or page.is_listed)
    if is_pending or is_unimportant or is_in_maintenance(old, new):
        return Judgement("no-evidence")

    has_lasted = min(page.first_s, began_s, ready_s) - page.last_s >= page.patience_s
    reason = f"the new version answered {page.describe_response()} for {page.patience_s:.0f} s"
    if is_compared and best is not None and best.is_working:
        failure = Judgement("failed", f"{reason}, and the old one with {best.status}")
        return failure if has_lasted else Judgement("in-doubt")
    if is_compared and ready_s < began_s:
        # The old version has stopped working with a dependency that this release has replaced. That excuses nothing.
        return Judgement("down", reason) if has_lasted else Judgement("in-doubt")
    if not page.is_listed and (find_failing(old) or not page.status):
        return Judgement("no-evidence")  # This page has always failed, so visitors probably use other paths.
    return Judgement("down", reason) if has_lasted else Judgement("suspected")


def judge_site_pages(before: Answers, now: Answers, *, running_s: float, ready_s: float) -> Judgement:
    """Judge a backend by the pages of an unchanged site in front of it. The backend has been new for `running_s`."""
    fresh = [page for page in now if page.status is not None and page.last_s < running_s - SWITCH_S]
    # A host on which the site no longer runs keeps its last answers.
    awaited = {page.url for page in before if page.is_working} - {page.url for page in fresh}
    judgements = [Judgement("in-doubt")] if awaited and running_s < DOWN_S else []
    for page in fresh:
        earlier = [other.grade for other in before if other.url == page.url and other.is_working]
        if not earlier or page.status == MAINTENANCE:
            judgements.append(Judgement("no-evidence"))
        elif page.grade >= max(earlier):
            judgements.append(Judgement("worked"))
        elif ready_s - page.last_s < page.patience_s:
            judgements.append(Judgement("in-doubt"))
        else:
            reason = f"the site answered {page.describe_response()} for {page.patience_s:.0f} s"
            judgements.append(Judgement("failed", f"{reason}, although that page worked before"))
    return max(judgements, key=lambda judgement: judgement.severity, default=Judgement("no-evidence"))


def update_baseline(before: Answers, now: Answers, *, began_s: float) -> Answers:
    """Return what a site answered before its backend was replaced. The first answers that a trial finds may be weeks
    old, so the request at its beginning counts instead, unless the backend had already stopped."""
    first = [page for page in now if began_s - SLOW_PAGE_S < page.last_s <= began_s]
    answered = [page for page in first if page.status not in (None, SILENCE, 502, 504)]
    urls = {page.url for page in answered}
    return [*[page for page in before if page.url not in urls], *answered]
