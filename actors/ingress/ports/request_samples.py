"""Records the responses that visitors received on this host, by port and version, for
`rollouts/request_failures.py`."""

import math
from collections import Counter, defaultdict, deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import msgspec

from ...messages import Message
from ...rollouts.request_failures import OLDEST_S, PathCounts, Sample, find_failures
from .proxy_interface import PortKey, PublishedPort, port_key
from .replica_paths import PathHistories, ReplicaPaths

MAX_SAMPLES = 120
FORGET_S = 3_600.0
"""How long a version is remembered after it has left, so that a resumed update can still be compared with it."""

Version = tuple[int, int]
"""The number of a service, and its template."""
_UNKNOWN = (-1, 0)
"""The version of containers that Docker Compose runs."""
_Replica = tuple[PortKey, str, int]
"""A published port, and the address of a replica behind it."""
_History = deque[tuple[float, Sample]]
"""Samples with the times at which they were taken, oldest first."""


class FailingPort(Message, frozen=True, kw_only=True, gc=False):
    """A port that fails: how many of its last `requests` got a server error, no answer, or no replica."""

    cluster: str
    service: str
    requests: int
    errors: int = 0
    unanswered: int = 0
    unserved: int = 0


class BrokenPort(Message, frozen=True, kw_only=True, gc=False):
    """A port with a broken path, see `BrokenPath` in `programs/proxy/broken_paths.py`."""

    cluster: str
    service: str
    errors: int
    working_template: int
    failing_template: int


class ClientReport(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """A summary of the responses that clients receive. Each service is identified by its cluster and its name."""

    failing: tuple[FailingPort, ...] = ()
    refusing: tuple[tuple[str, str], ...] = ()
    """The services with a replica that has refused a connection since the last report."""
    visits: tuple[tuple[str, str, int], ...] = ()
    """Roughly how many requests the replicas of each service got here in the last minute."""
    replicas: tuple[ReplicaPaths, ...] = ()
    broken: tuple[BrokenPort, ...] = ()


class _Totals(NamedTuple):
    """What the proxy has counted since it opened a port."""

    answers: int = 0
    unserved: int = 0
    refused: int = 0


class RequestSamples:
    """Collects samples by version from the proxy's counts, which are by replica address."""

    def __init__(self) -> None:
        self._serving: dict[_Replica, Version] = {}
        self._left: dict[_Replica, tuple[float, Version]] = {}
        """Replicas that may still have requests, and when they have left."""
        self._since_s: dict[tuple[PortKey, Version], float] = {}
        """Since when each version has served its port without a break."""
        self._by_version: dict[PortKey, dict[Version, _History]] = {}
        self._unserved: dict[PortKey, _History] = {}
        self._totals: dict[PortKey, _Totals] = {}
        self._refusing: dict[tuple[str, str], None] = {}
        self._visits: dict[tuple[str, str], int] = {}
        self._paths = PathHistories()
        self._broken: tuple[BrokenPort, ...] = ()
        self.has_news = False
        """Whether anything was counted since the last report."""

    def reuses_address(self, ports: Iterable[PublishedPort]) -> bool:
        """Check whether a replica has taken the address of another version's replica. If so, the counts for that
        address must be read before the change."""
        return any(self._find_version(replica) not in (None, new) for replica, new in _list_versions(ports).items())

    def set_replicas(self, ports: Sequence[PublishedPort], now_s: float) -> None:
        """Learn which versions are behind the ports from now on."""
        self._paths.set_replicas(ports)
        left = self._left | {replica: (now_s, version) for replica, version in self._serving.items()}
        self._left = {replica: known for replica, known in left.items() if now_s - known[0] < OLDEST_S}
        self._serving = _list_versions(ports)
        serving = [(replica[0], version) for replica, version in self._serving.items()]
        self._since_s = {known: self._since_s.get(known, now_s) for known in serving}
        needed = {(replica[0], version) for replica, (_, version) in self._left.items()}
        for key, versions in tuple(self._by_version.items()):
            for version, history in tuple(versions.items()):
                if (key, version) not in needed and now_s - history[-1][0] >= FORGET_S:
                    del versions[version]
            if not versions:
                del self._by_version[key]

    def record(self, traffic: Mapping[PortKey, dict[str, Any]], now_s: float) -> None:
        """Take samples from an answer of `Proxy.traffic`, and remove its counts by replica."""
        before = self._totals
        self._totals = {}
        for key, view in traffic.items():
            self._record_replicas(key, view, now_s)
            totals = _Totals(sum(view.get("answers", {}).values()), view.get("unserved", 0), view.get("refused", 0))
            self._totals[key] = totals
            if totals != before.get(key, totals):  # What a port has counted before its first sample is of unknown age.
                self._record_port(key, totals, before[key], now_s)
        broken = tuple(_take_broken(traffic))
        self.has_news |= broken != self._broken
        self._broken = broken
        self._unserved = {key: history for key, history in self._unserved.items() if key in traffic}

    def list_samples(self, cluster: str, version: Version, now_s: float) -> list[Sample]:
        """Return the samples of a version, from all of its ports."""
        ports = [versions for key, versions in self._by_version.items() if key[0] == cluster]
        return _with_ages([versions[version] for versions in ports if version in versions], now_s)

    def report(self, now_s: float, *, with_visits: bool) -> ClientReport:
        """Judge all ports, and say what else has happened since the last report."""
        failing = [port for key in self._totals if (port := self._judge_port(key, now_s)) is not None]
        refusing = tuple(self._refusing)
        self._refusing = {}
        self.has_news = False
        visits = self._count_visits(now_s) if with_visits else ()
        replicas = self._paths.report(now_s)
        return ClientReport(
            failing=tuple(failing), refusing=refusing, visits=visits, replicas=replicas, broken=self._broken
        )

    def _find_version(self, replica: _Replica) -> Version | None:
        return self._serving.get(replica) or self._left.get(replica, (0.0, None))[1]

    def _record_replicas(self, key: PortKey, view: dict[str, Any], now_s: float) -> None:
        """Add up the counts of each version's replicas. Unknown addresses are skipped, because they belong to other
        hosts, which do their own counting."""
        good: Counter[Version] = Counter()
        errors: Counter[Version] = Counter()
        paths: defaultdict[Version, list[PathCounts]] = defaultdict(list)
        for host, port, good_count, error_count in view.pop("replicas", ()):
            if version := self._find_version((key, host, port)):
                good[version] += good_count
                errors[version] += error_count
        for host, port, *counts in view.pop("paths", ()):
            if version := self._find_version((key, host, port)):
                paths[version].append(PathCounts(*counts))
                self._paths.record((key, host, port), paths[version][-1], now_s)
        for version in dict.fromkeys([*good, *paths]):
            history = self._by_version.setdefault(key, {}).setdefault(version, deque(maxlen=MAX_SAMPLES))
            history.append((now_s, Sample(0.0, good[version], errors[version], tuple(paths[version]))))
            self.has_news = True

    def _record_port(self, key: PortKey, totals: _Totals, before: _Totals, now_s: float) -> None:
        new = _Totals(*[count - earlier for count, earlier in zip(totals, before, strict=True)])
        if min(new) < 0:  # Another proxy counts from 0.
            new = totals
        if new.refused:
            self._refusing[key[:2]] = None
        if new.unserved:
            history = self._unserved.setdefault(key, deque(maxlen=MAX_SAMPLES))
            history.append((now_s, Sample(0.0, unserved=new.unserved)))
        elif new.answers:  # A replica is back.
            self._unserved.pop(key, None)
        self.has_news = True

    def _judge_port(self, key: PortKey, now_s: float) -> FailingPort | None:
        """Judge a port by what its current replicas have done. The failures of earlier ones have ended with them."""
        histories = self._by_version.get(key, {})
        recent = {version: history for version, history in histories.items() if now_s - history[-1][0] < OLDEST_S}
        if not recent and key not in self._unserved:
            return None
        samples = _with_ages([self._unserved.get(key, deque())], now_s)
        previous = list[Sample]()
        for version, history in recent.items():
            serving_s = now_s - self._since_s.get((key, version), math.inf)
            for sample in _with_ages([history], now_s):
                (samples if sample.age_s <= serving_s else previous).append(sample)
        if (failures := find_failures(samples, previous)) is None:
            return None
        return FailingPort(
            cluster=key[0],
            service=key[1],
            requests=failures.requests,
            errors=failures.errors,
            unanswered=failures.unanswered,
            unserved=failures.unserved,
        )

    def _count_visits(self, now_s: float) -> tuple[tuple[str, str, int], ...]:
        """Count the recent requests of each service. A reported count stays the same until the real one has doubled or
        halved, because every change is sent to the leader."""
        visits: Counter[tuple[str, str]] = Counter()
        for key, versions in self._by_version.items():
            samples = [sample for history in versions.values() for at_s, sample in history if now_s - at_s < OLDEST_S]
            visits[key[:2]] += sum(sample.good + sample.failed for sample in samples)
        known = self._visits
        self._visits = {}
        for service, count in (+visits).items():
            earlier = known.get(service, 0)
            self._visits[service] = earlier if earlier / 2 < count < earlier * 2 else count
        return tuple([(*service, count) for service, count in self._visits.items()])


def _take_broken(traffic: Mapping[PortKey, dict[str, Any]]) -> Iterator[BrokenPort]:
    for (cluster, service, _), view in traffic.items():
        for errors, working, failing in view.pop("broken", ()):
            yield BrokenPort(
                cluster=cluster, service=service, errors=errors, working_template=working, failing_template=failing
            )


def _with_ages(histories: Iterable[_History], now_s: float) -> list[Sample]:
    return [Sample(now_s - at_s, *sample[1:]) for history in histories for at_s, sample in history]


def _list_versions(ports: Iterable[PublishedPort]) -> dict[_Replica, Version]:
    versions: dict[_Replica, Version] = {}
    for port in ports:
        known = {backend: (number, template) for backend, number, template in port.versions}
        for backend in port.backends:
            versions[port_key(port), backend.host, backend.port] = known.get(backend, _UNKNOWN)
    return versions
