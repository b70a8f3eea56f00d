"""Recognises which problems have lasted long enough for a notification, and which are over.

A problem that comes and goes within a minute is not reported at all. A service or node has at most one problem of each
grade at a time, so a worse problem causes a new notification, while another symptom of the same grade does not.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from urllib.parse import quote

from ..responses import HealthView, ProblemView
from ..state.values.notifications import GRADES, Notifying, ToldProblem, divide_subject

LASTS_S = 60.0
NOTIFIED_S = 2 * LASTS_S
"""How long an event is shown as a problem, so that a notification is sent for it."""
REMEMBERED_S = 3_600.0
"""The longest time for which a problem may have to be absent before it counts as over."""
GAP_S = 25.0
"""A problem that is missing for less than this has not ended: an engine may have answered late."""
_HIDES_OTHERS = ("no-leader", "cannot-load")
"""With these problems, nothing is known about the others of a cluster."""
_UNTOLD = ("plain-http", "receiver-away")
"""The kinds of problems that cause no notification. The first only concerns the server that was asked, and the second
would go to the very receiver that is unreachable."""


class LastingProblems:
    """Follows the problems of all clusters from `now_s` on. Times are in seconds."""

    def __init__(self, now_s: float) -> None:
        self._since_s = now_s
        self._seen: dict[tuple[str, int], tuple[float, float]] = {}
        """By affected subject and grade: when the subject was first and last seen with a problem of at least that
        grade."""
        self._now: dict[str, ProblemView] = {}
        """The worst current problem of each affected subject."""
        self._unknown: tuple[str, ...] = ()

    def look(self, clusters: Mapping[str, HealthView], now_s: float) -> None:
        """Record the health of each cluster at `now_s`."""
        self._now, self._unknown = {}, tuple([name for name, health in clusters.items() if is_partial(health)])
        for cluster, health in clusters.items():
            for problem in sorted(health["problems"], key=_grade, reverse=True):
                if problem["severity"] != "notice" and problem["kind"] not in _UNTOLD:
                    for affected in _affected_by(problem, cluster):
                        self._now.setdefault(affected, problem)
        for affected, problem in self._now.items():
            for grade in range(_grade(problem) + 1):
                first_s, last_s = self._seen.get((affected, grade), (now_s, now_s))
                self._seen[affected, grade] = first_s if now_s - last_s < GAP_S else now_s, now_s
        self._seen = {key: times for key, times in self._seen.items() if now_s - times[1] <= REMEMBERED_S}

    def news(self, told: Iterable[ToldProblem], now_s: float) -> dict[str, ProblemView]:
        """Return the problems, by subject, that have for a minute been worse than what was last reported."""
        untold: dict[str, int] = {}
        for affected, grade in [divide_subject(known) for known in told if not self._is_over(known, now_s)]:
            untold[affected] = max(grade + 1, untold.get(affected, 0))
        return {
            f"{affected}/{GRADES[_grade(problem)]}": problem
            for affected, problem in self._now.items()
            if (grade := untold.get(affected, 0)) <= _grade(problem)
            and now_s - self._seen[affected, grade][0] >= LASTS_S
        }

    def over(self, told: Iterable[ToldProblem], now_s: float) -> Iterator[str]:
        """The subjects of the reported problems that have been gone for long enough."""
        return (known.subject for known in told if self._is_over(known, now_s))

    def _is_over(self, told: ToldProblem, now_s: float) -> bool:
        _, last_s = self._seen.get(divide_subject(told), (0, self._since_s))
        return now_s - last_s >= told.calm_s and cluster_of(told.subject) not in self._unknown


def is_well(clusters: Mapping[str, HealthView], known: Notifying) -> bool:
    """Whether the clusters are healthy enough for heartbeats to be sent. A failed heartbeat does not prevent the next
    one. Nor does a warning that has already been reported, because a monitor that is already alarmed would not report
    an outage."""
    heartbeats = [receiver.name for receiver in known.receivers if receiver.is_heartbeat]
    arrived = _list_arrived(known)

    def is_harmless(problem: ProblemView, cluster: str) -> bool:
        if problem["severity"] == "notice" or problem["kind"] == "plain-http":
            return True
        if problem["kind"] == "receiver-away":
            return problem.get("about") in heartbeats
        is_told = all(arrived.get(affected, -1) >= _grade(problem) for affected in _affected_by(problem, cluster))
        return problem["severity"] == "warning" and is_told

    return all(is_harmless(problem, cluster) for cluster, health in clusters.items() for problem in health["problems"])


def _list_arrived(known: Notifying) -> dict[str, int]:
    """Return, for each affected subject, the worst grade of problem that has been delivered to a receiver that still
    answers."""
    readers = {receiver.name for receiver in known.readers if not receiver.problem}
    lacking: dict[str, set[str]] = {}
    for notification in known.waiting:
        for problem in notification.problems:
            lacking.setdefault(problem.subject, set()).update(notification.receivers)
    arrived = [divide_subject(told) for told in known.told if readers - lacking.get(told.subject, set())]
    return dict(sorted(arrived))


def cluster_of(subject: str) -> str:
    """The ID of the cluster that has the problem."""
    return subject.partition("/")[0]


def _grade(problem: ProblemView) -> int:
    if "stops" in problem:
        return GRADES.index("outage")
    return GRADES.index("error" if problem["severity"] == "error" else "warning")


def _affected_by(problem: ProblemView, cluster: str) -> Collection[str]:
    """List what a problem affects, as subjects without a grade: a service, each of its nodes, or some other part of the
    cluster."""
    if "service" in problem:
        return (f"{cluster}/service/{problem['service']}",)
    about = f":{quote(problem['about'], safe='')}" if "about" in problem else ""
    nodes = problem.get("nodes", ())
    return [f"{cluster}/node/{node}" for node in nodes] or (f"{cluster}/{problem['kind']}{about}/",)


def is_partial(health: HealthView) -> bool:
    """Check whether there may be problems that are not listed."""
    is_cut = health["problem_count"] > len(health["problems"])
    return is_cut or any(view["kind"] in _HIDES_OTHERS for view in health["problems"])
