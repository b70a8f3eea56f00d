"""Judges a new version by its front page, which hosts request because a quiet site has no visitors to do so.

`ingress/ports/front_pages.py` sends the requests. Only server errors count against a version: many sites answer 401 or
404 there.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from .judgements import DOWN_S, Judgement

SLOW_PAGE_S = 1.0
"""Most first responses take less than this. Only slower ones need to hold an update."""
BAD_REQUEST = 400


class FrontPage(NamedTuple):
    """What a version has answered to the requests of one host. Hosts exchange this, so fields are only added."""

    url: str
    status: int | None
    """The status of the last response. None while the first is awaited, and 0 if a request has ended without one."""
    first_s: float
    """How long ago the first request reached it."""
    last_s: float
    """How long ago the last request that has ended was sent."""
    has_worked: bool

    @property
    def is_working(self) -> bool:
        return 0 < (self.status or 0) < 500

    @property
    def has_only_failed(self) -> bool:
        return not self.has_worked and (self.status or 0) >= 500

    def describe_response(self) -> str:
        return f"GET {self.url} with status {self.status}"


def find_failing(pages: Sequence[FrontPage]) -> FrontPage | None:
    """Return the page that has failed for longest, unless the version has worked on some host."""
    if any(page.has_worked for page in pages):
        return None
    return max([page for page in pages if page.has_only_failed], key=lambda page: page.first_s, default=None)


def find_refusal(old: Sequence[FrontPage], new: Sequence[FrontPage]) -> FrontPage | None:
    """Return a page that the new version refuses with status 400, unless the old version did so, too."""
    if any((page.url, page.status) == (other.url, BAD_REQUEST) for page in old for other in new):
        return None
    return next((page for page in new if page.status == BAD_REQUEST), None)


def judge_front_page(
    old: Sequence[FrontPage], new: Sequence[FrontPage], *, began_s: float, ready_s: float, is_update: bool
) -> Judgement:
    """Compare the front pages of two versions. `judge_traffic` describes the other arguments."""
    if any(page.has_worked for page in new):
        return Judgement("worked")
    is_compared = is_update and any(page.has_worked for page in old)
    failing = find_failing(new)
    if failing is None:
        is_awaited = any(page.status is None and page.first_s >= SLOW_PAGE_S for page in new)
        return Judgement("in-doubt" if is_awaited and is_compared else "no-evidence")
    has_lasted = min(failing.first_s, began_s, ready_s) - failing.last_s >= DOWN_S
    reason = f"the new version answered {failing.describe_response()} for {DOWN_S:.0f} s"
    working = [page for page in old if page.is_working]
    if is_compared and working:
        failure = Judgement("failed", f"{reason}, and the old one with {working[0].status}")
        return failure if has_lasted else Judgement("in-doubt")
    if is_compared and ready_s < began_s:
        # The old version has stopped working with a dependency that this release has replaced. That excuses nothing.
        return Judgement("down", reason) if has_lasted else Judgement("in-doubt")
    if find_failing(old):
        return Judgement("no-evidence")  # This page has always failed, so visitors probably use other paths.
    return Judgement("down", reason, is_warning=True) if has_lasted else Judgement("suspected", is_warning=True)
