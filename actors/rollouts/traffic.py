"""Judges a new version by what its visitors get. `docs/decisions/canaries.md` has the reasons.

Requests are compared in groups: the whole site, each path that the old version often got, and all other paths together.
A group fails if most of its requests keep failing, clearly more often than with the old version. Nothing counts until
the dependencies that have restarted with the release are back.

Every rule here needs a row in `tests/support/release_bench/situations.py`, which also has the good releases that a rule
must not reject.
"""

import math
from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

from ..programs.proxy.agreed import SLOW_S
from .judgements import DOWN_S, MAX_START_S, Judgement
from .request_failures import ENDS_S, ENOUGH, FEW, FEW_LAST_S, LASTS_S, WINDOW_S, Sample

SETTLE_S = 10.0
"""How long a site may take to notice that a dependency is back. nginx avoids a server for this long."""
WATCH_S = 5.0
"""If requests have failed while a dependency was away, the site is watched for this long after its return."""
BROKEN_SHARE = 1 / 3
"""A path is ignored if this share failed with the old version. A long poll counts once as failed, and once as good."""
MARGIN = 0.2
"""By how much the share of failures may exceed the old version's share."""
DOUBTFUL, CERTAIN = 1.9, 3.0
"""In standard deviations beyond the margin. If the old version had no failures, that is one failure, and three."""
_WHOLE_SITE, _RARE_PATHS = -1, 0
"""The groups that are not named by the hash of a path."""


class _Row(NamedTuple):
    """The requests for one path in one sample. Lists of rows have the latest first."""

    age_s: float
    path: int
    good: int
    errors: int
    unanswered: int = 0
    waiting: int = 0

    @property
    def failed(self) -> int:
        return self.errors + self.unanswered

    @property
    def requests(self) -> int:
        return self.good + self.errors + self.unanswered


def judge_traffic(
    old: Sequence[Sample], new: Sequence[Sample], *, began_s: float, ready_s: float, is_update: bool = True
) -> Judgement:
    """Compare what the visitors of two versions have got. The release began `began_s` ago. Its dependencies have been
    back for `ready_s`, which is 0 until then. Outside an update, it only matters whether anybody is served."""
    if not is_update and any(sample.good for sample in new):
        return Judgement("worked")
    comparison = _Comparison(old, new, began_s, ready_s)
    worst = comparison.judge_groups()
    if worst.state == "failed" and is_update:
        return worst
    if comparison.has_served:
        return worst
    return comparison.judge_outage(is_in_doubt=worst.state != "worked")


class _Comparison:
    """The requests of two versions that can be compared."""

    def __init__(self, old: Sequence[Sample], new: Sequence[Sample], began_s: float, ready_s: float) -> None:
        answered = {counts.path for sample in old for counts in sample.paths if counts.answer_s}
        self._ready_s = ready_s
        self._is_overdue = bool(new) and any(counts.overdue for counts in min(new).paths if counts.path in answered)
        self._all_new = _list_rows(new, answered)
        self._new = [row for row in self._all_new if row.age_s < ready_s]
        self.has_served = any(row.good for row in self._new)
        self._trial_s = self._new[-1].age_s if self._new else 0.0
        # Between the deployment and the trial, the release itself may have broken the old version.
        self._old = [row for row in _list_rows(old, answered) if not self._trial_s < row.age_s < began_s]
        by_path = _group_rows(self._old, lambda path: () if path == _RARE_PATHS else (path,))
        self._busy = {path for path, rows in by_path.items() if sum(row.requests for row in rows) >= ENOUGH}
        self._broken = {path for path in self._busy if _share_of_failures(by_path[path]) >= BROKEN_SHARE}

    def judge_groups(self) -> Judgement:
        """Return the worst judgement of any group. The whole site comes first, so that its reason is preferred."""
        old_groups = _group_rows(self._old, self._list_groups)
        new_groups = _group_rows(self._new, self._list_groups)
        has_errors = any(row.errors for row in self._all_new if row.age_s < ENDS_S)
        judgements = [Judgement("in-doubt" if has_errors and self._ready_s < WATCH_S else "worked")]
        for group, rows in sorted(new_groups.items()):
            baselines = old_groups.get(group, []), old_groups.get(_WHOLE_SITE, [])
            judgements.append(self._judge_group(group, rows, baselines))
        return max(judgements, key=lambda judgement: judgement.severity)

    def _list_groups(self, path: int) -> tuple[int, ...]:
        if path in self._broken:
            return ()
        return _WHOLE_SITE, (path if path in self._busy else _RARE_PATHS)

    def _judge_group(self, group: int, rows: list[_Row], baselines: tuple[list[_Row], list[_Row]]) -> Judgement:
        ages_s = [row.age_s for row in rows if (row.failed or row.waiting) and row.age_s < ENDS_S]
        if not ages_s:
            return Judgement("worked")
        # An outage that hits both versions only shows in the old version's latest requests.
        meanwhile = [_take_latest(baseline, min(ages_s[-1], WINDOW_S), 2 * ENOUGH) for baseline in baselines]
        usual_share = max([_share_of_failures(baseline) for baseline in (*baselines, *meanwhile)])
        settled = [row for row in rows if row.age_s < self._ready_s - SETTLE_S]
        counted = _take_latest(settled, WINDOW_S, 2 * ENOUGH)
        is_excused = group != _WHOLE_SITE and _may_fail_in_both(*baselines, failing_s=ages_s[-1])
        if _measure_excess(counted, usual_share) >= CERTAIN and _keeps_failing(counted) and not is_excused:
            return Judgement("failed", _describe_failures(counted, group), is_about_some_paths=group != _WHOLE_SITE)
        # Requests that are still waiting may fail, too.
        at_worst = [row._replace(unanswered=row.unanswered + row.waiting) for row in _take_latest(rows, WINDOW_S)]
        is_in_doubt = _measure_excess(at_worst, usual_share) >= DOUBTFUL and self._trial_s < MAX_START_S
        return Judgement("in-doubt" if is_in_doubt else "worked")

    def judge_outage(self, *, is_in_doubt: bool) -> Judgement:
        """Judge a version that has served nobody yet."""
        had_served = any(row.good for row in _take_latest(self._old, 0.0))
        ignored = self._broken if had_served else set()
        errors = [row for row in self._all_new if row.errors and row.path not in ignored]
        if not is_in_doubt and not (errors and errors[0].age_s < ENDS_S):
            return Judgement("no-evidence")
        # Visitors who are still waiting send no further requests.
        has_enough = sum(row.errors for row in errors) >= FEW or (is_in_doubt and self._is_overdue)
        if self._trial_s < DOWN_S or not has_enough:
            return Judgement("in-doubt")
        return Judgement("failed" if had_served else "down", _describe_failures(self._new, _WHOLE_SITE))


def _list_rows(samples: Sequence[Sample], answered: set[int]) -> list[_Row]:
    """Split samples by path. The lack of an answer only counts for the paths that the old version has `answered`.
    Others may be a new kind of long polling, or come from a port scanner."""
    slow = {counts.path for sample in samples for counts in sample.paths if counts.answer_s > SLOW_S}
    rows = []
    for sample in sorted(samples):
        good, errors = sample.good, sample.errors
        for counts in sample.paths:
            row = _Row(sample.age_s, counts.path, counts.good, counts.errors)
            if counts.path in answered:
                is_waiting_now = sample.age_s < SLOW_S and counts.path not in slow
                waiting = counts.waiting - counts.overdue if is_waiting_now else 0
                row = row._replace(unanswered=counts.unanswered, waiting=waiting)
            rows.append(row)
            good -= counts.good
            errors -= counts.errors
        if good or errors:  # The proxy has not recorded their paths, as with status 404.
            rows.append(_Row(sample.age_s, _RARE_PATHS, good, errors))
    return rows


def _group_rows(rows: list[_Row], list_groups: Callable[[int], Iterable[int]]) -> dict[int, list[_Row]]:
    groups: dict[int, list[_Row]] = {}
    for row in rows:
        for group in list_groups(row.path):
            groups.setdefault(group, []).append(row)
    return groups


def _take_latest(rows: list[_Row], within_s: float, min_requests: int = ENOUGH) -> list[_Row]:
    """Take the rows that are younger than `within_s`, and earlier samples until there are enough requests."""
    requests = 0
    for count, row in enumerate(rows):
        if requests >= min_requests and row.age_s > max(within_s, rows[count - 1].age_s):
            return rows[:count]
        requests += row.requests
    return rows


def _share_of_failures(rows: list[_Row]) -> float:
    return sum(row.failed for row in rows) / max(1, sum(row.requests for row in rows))


def _measure_excess(rows: list[_Row], usual_share: float) -> float:
    """Return by how many standard deviations the failures exceed what is allowed, or 0 unless most requests fail."""
    share, allowed = _share_of_failures(rows), usual_share + MARGIN
    if share <= 0.5 or allowed >= 1:
        return 0.0
    deviation = math.sqrt(allowed * (1 - allowed) / sum(row.requests for row in rows))
    return (share - allowed) / deviation


def _may_fail_in_both(old_path: list[_Row], old_site: list[_Row], *, failing_s: float) -> bool:
    """Check whether the old version still serves, and has yet to show that a failing path works there. That path may
    depend on a third party, which has failed just now."""
    if meanwhile := [row for row in old_path if row.age_s <= failing_s]:
        return _share_of_failures(_take_latest(meanwhile, 0.0, 1)) > 0.5
    return failing_s < WINDOW_S and any(row.age_s < failing_s for row in old_site)


def _keeps_failing(rows: list[_Row]) -> bool:
    """Check that the failures are more than a burst, and have not ended."""
    ages_s = [row.age_s for row in rows if row.failed]
    needed_s = LASTS_S if sum(row.failed for row in rows) >= ENOUGH else FEW_LAST_S
    return ages_s[-1] - ages_s[0] >= needed_s and _share_of_failures(_take_latest(rows, 1.0)) > 0.5


def _describe_failures(rows: list[_Row], group: int) -> str:
    errors, unanswered = sum(row.errors for row in rows), sum(row.unanswered for row in rows)
    paths = {_WHOLE_SITE: "", _RARE_PATHS: " for rare paths"}.get(group, " for one path")
    requests = f"{sum(row.requests for row in rows):,} requests{paths}"
    if errors >= unanswered:
        return f"the new version answered {errors:,} of {requests} with errors"
    return f"the new version left {unanswered:,} of {requests} without an answer"
