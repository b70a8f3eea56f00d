"""Follows the access log of a site while one of its dependencies is updated."""

from collections import deque
from itertools import groupby
from typing import Any

from ...requests import DescribeLogs
from ...rollouts.access_logs import count_requests
from ...rollouts.request_failures import Sample
from ...system import Promise
from ...units import NS_PER_S
from .logs import Logs

MAX_LINES = 500
"""How many lines are read at once. On a busy site, they stand for the others."""
MAX_SAMPLES = 60


class AccessLog:
    """What the visitors of a site got, according to its output. All times are on the wall clock."""

    def __init__(self, logs: Logs, site: str) -> None:
        self._logs = logs
        self._site = site
        self._before: list[tuple[int, Sample]] | None = None
        """The result of the first reading, which shows whether the site worked before the update."""
        self._since: deque[tuple[int, Sample]] = deque(maxlen=MAX_SAMPLES)
        self._last_line_ns = 0
        self._asked_ns = 0
        self._is_reading = False

    def read_on(self, now_ns: int, *, has_new_version: bool) -> None:
        """Ask for new lines, at most once a second. After the first time, they only matter once the new version of the
        dependency runs."""
        is_needed = has_new_version or self._before is None
        if self._is_reading or not is_needed or 0 <= now_ns - self._asked_ns < NS_PER_S:
            return
        self._is_reading = True
        self._asked_ns = now_ns
        request = DescribeLogs(service=self._site, since_ns=self._last_line_ns, tail=MAX_LINES)
        self._logs.logs(request).on_settled(self._add_lines)

    def list_samples(self, now_ns: int) -> list[Sample]:
        """List the samples so far, with their present ages."""
        timed = [*(self._before or ()), *self._since]
        return [sample._replace(age_s=max(0, now_ns - at_ns) / NS_PER_S) for at_ns, sample in timed]

    def _add_lines(self, page: Promise[dict[str, Any]]) -> None:
        self._is_reading = False
        if page.error is not None:
            return
        timed = []
        for _, second in groupby(page.result()["lines"], key=lambda line: line["time_ns"] // NS_PER_S):
            lines = list(second)
            self._last_line_ns = lines[-1]["time_ns"]
            sample = count_requests([line["text"] for line in lines])
            if sample.paths:
                timed.append((self._last_line_ns, sample))
        if self._before is None:
            self._before = timed[-MAX_SAMPLES:]
        else:
            self._since += timed
