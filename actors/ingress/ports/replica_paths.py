"""Remembers on which paths each replica of this host has answered or failed.

`problems/networking/failing_replicas.py` compares the replicas of all hosts.
"""

from collections import Counter, deque
from collections.abc import Iterable

from msgspec.structs import replace

from ...messages import Message
from ...rollouts.request_failures import OLDEST_S, PathCounts
from .proxy_interface import PortKey, PublishedPort, port_key

MAX_PATHS = 64
"""How many paths of each replica a report includes."""
REPORT_S = 5.0
"""How long a report stays the same, because each change is sent to the engines."""
LASTS_S = 5.0
"""How long failures must last to count. Anything shorter may be a stray burst."""
RECOVERS_S = 10.0
"""Failures no longer count once their path has been answered for this long."""
_Replica = tuple[PortKey, str, int]
_History = deque[tuple[float, PathCounts]]


class ReplicaPaths(Message, frozen=True, kw_only=True, gc=False):
    """What a replica has done in the last minute. Paths are numbers, see `hash_path` in `programs/proxy/traffic.py`."""

    cluster: str
    service: str
    name: str
    template: int
    answered: tuple[int, ...] = ()
    """The paths on which it has never failed."""
    failed: tuple[tuple[int, int], ...] = ()
    """The paths on which it keeps failing, each with the number of errors and missing answers."""


class PathHistories:
    """The counts of the replicas that get clients. A replica's counts are dropped with it, because another replica may
    take its address."""

    def __init__(self) -> None:
        self._known: dict[_Replica, ReplicaPaths] = {}
        self._histories: dict[_Replica, _History] = {}
        self._report: tuple[ReplicaPaths, ...] = ()
        self._due_s = 0.0

    def set_replicas(self, ports: Iterable[PublishedPort]) -> None:
        before = self._known
        self._known = {}
        for port in ports:
            templates = {backend: template for backend, _, template in port.versions}
            for backend, name in port.names:
                self._known[port_key(port), backend.host, backend.port] = ReplicaPaths(
                    cluster=port.cluster, service=port.service, name=name, template=templates.get(backend, 0)
                )
        for replica in [replica for replica in self._histories if self._known.get(replica) != before[replica]]:
            del self._histories[replica]
            self._due_s = 0.0

    def record(self, replica: _Replica, counts: PathCounts, now_s: float) -> None:
        if replica in self._known:
            self._histories.setdefault(replica, deque()).append((now_s, counts))

    def report(self, now_s: float) -> tuple[ReplicaPaths, ...]:
        if now_s >= self._due_s:
            self._forget_before(now_s - OLDEST_S)
            summaries = [_sum_up(self._known[replica], history) for replica, history in self._histories.items()]
            self._report = tuple(summaries)
            self._due_s = now_s + REPORT_S
        return self._report

    def _forget_before(self, oldest_s: float) -> None:
        for replica, history in tuple(self._histories.items()):
            while history and history[0][0] < oldest_s:
                history.popleft()
            if not history:
                del self._histories[replica]


def _sum_up(replica: ReplicaPaths, history: _History) -> ReplicaPaths:
    failures: Counter[int] = Counter()
    failed_s: dict[int, list[float]] = {}
    answered_s: dict[int, list[float]] = {}
    for at_s, counts in history:
        if failed := counts.errors + counts.unanswered:
            failures[counts.path] += failed
            failed_s.setdefault(counts.path, []).append(at_s)
        if counts.answer_s:
            answered_s.setdefault(counts.path, []).append(at_s)
    failing = [path for path, _ in failures.most_common() if _keeps_failing(failed_s[path], answered_s.get(path, []))]
    times_s = [at_s for path in failing for at_s in failed_s[path]]
    if not times_s or max(times_s) - min(times_s) < LASTS_S:
        failing = []
    answered = sorted([path for path in answered_s if path not in failures], key=lambda path: -len(answered_s[path]))
    return replace(
        replica,
        answered=tuple(sorted(answered[:MAX_PATHS])),
        failed=tuple([(path, failures[path]) for path in failing[:MAX_PATHS]]),
    )


def _keeps_failing(failed_s: list[float], answered_s: list[float]) -> bool:
    """Check that failures are still occurring, and are not a rare exception. The proxy only records the paths of some
    good answers, so this compares the samples that had either, rather than the requests."""
    if answered_s and answered_s[-1] - failed_s[-1] >= RECOVERS_S:
        return False
    return 2 * len(failed_s) >= sum(at_s >= failed_s[0] for at_s in answered_s)
