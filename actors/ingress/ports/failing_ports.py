"""Decides from the counts of the proxy which published ports fail most of their clients."""

from __future__ import annotations

from collections import deque
from collections.abc import Mapping
from typing import Any, NamedTuple

import msgspec

from ...messages import Message
from .proxy_interface import PortKey

SAMPLE_S = 0.9
"""A little less than the interval of polls, so that each of them takes a sample."""
WINDOW_S = 8.0
"""All requests of this time are judged."""
ENOUGH = 5
"""If there were fewer, earlier ones are added until there are so many."""
OLDEST_S = 60.0
LASTS_S = 3.0
"""Failures that began more recently may be a stray burst."""
FEW, FEW_LAST_S = 3, 5.0
"""On a quiet port, so many failures suffice if they are spread over this time."""
ENDS_S = 20.0
"""A port without a failure for this time is not failing, even if it has had no clients since."""


class FailingPort(Message, frozen=True, kw_only=True, gc=False):
    """Of the last `requests` to a published port, so many got a server error, no answer, or no replica."""

    cluster: str
    service: str
    requests: int
    errors: int = 0
    unanswered: int = 0
    unserved: int = 0


class ClientReport(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """What clients get. `refusing` are the services, each with its cluster, with a replica that has just not accepted
    a connection."""

    failing: tuple[FailingPort, ...] = ()
    refusing: tuple[tuple[str, str], ...] = ()


class _Counts(NamedTuple):
    good: int = 0
    errors: int = 0
    unanswered: int = 0
    unserved: int = 0
    refused: int = 0

    @property
    def failed(self) -> int:
        return self.errors + self.unanswered + self.unserved


class _Port:
    """The recent requests of one port."""

    def __init__(self, counts: _Counts, late: int) -> None:
        self._counts, self._late = counts, late
        self._slow_until_s = 0.0
        self._recent: deque[tuple[float, _Counts]] = deque()

    def add(self, counts: _Counts, late: int, now_s: float) -> _Counts:
        """Returns what is new. `late` counts the answers that took long."""
        new = _Counts(*[now - before for now, before in zip(counts, self._counts, strict=True)])
        if min(new) < 0:  # Another proxy counts from 0.
            new = counts
        if late > self._late and new.good:
            self._slow_until_s = now_s + OLDEST_S
        if now_s < self._slow_until_s:  # Its answers are worth waiting for, as with long polling.
            new = new._replace(unanswered=0)
        self._counts, self._late = counts, late
        if new.good and not new.unserved and any(old.unserved for _, old in self._recent):  # A replica is back.
            self._recent = deque([(at_s, old._replace(unserved=0)) for at_s, old in self._recent])
        if new.good or new.failed:
            self._recent.append((now_s, new))
        while self._recent and now_s - self._recent[0][0] > OLDEST_S:
            self._recent.popleft()
        return new

    def failures(self, now_s: float) -> _Counts | None:
        """Its last requests, if most of them have failed."""
        total, times = _Counts(), []
        for at_s, new in reversed(self._recent):
            if now_s - at_s > WINDOW_S:
                missing = ENOUGH - total.good - total.failed
                if missing <= 0:
                    break
                new = new._replace(good=min(new.good, missing))
            total = _Counts(*map(sum, zip(total, new, strict=True)))
            times += [at_s] if new.failed else []
        if total.failed < max(FEW, total.good) or now_s - times[0] > ENDS_S:
            return None
        is_many = total.failed >= ENOUGH and now_s - times[-1] >= LASTS_S
        # The first client without a replica has waited for a long time before it is counted.
        return total if is_many or times[0] - times[-1] >= FEW_LAST_S or total.unserved >= FEW else None


class FailingPorts:
    """All ports of one proxy. `report` is the result of the last sample."""

    def __init__(self) -> None:
        self.report = ClientReport()
        self._ports: dict[PortKey, _Port] = {}
        self._due_s = 0.0

    def is_due(self, now_s: float) -> bool:
        return now_s >= self._due_s

    def sample(self, traffic: Mapping[PortKey, Mapping[str, Any]], now_s: float) -> None:
        """`traffic` is the answer of `Proxy.traffic`. What a port has counted before its first sample is of unknown
        age, and is ignored."""
        self._due_s = now_s + SAMPLE_S
        before, self._ports = self._ports, {}
        failing, refusing = [], []
        for key, view in traffic.items():
            counts, late = _counts_of(view), _late_in(view)
            port = self._ports[key] = before.get(key) or _Port(counts, late)
            if port.add(counts, late, now_s).refused:
                refusing.append(key[:2])
            if (found := port.failures(now_s)) is not None:
                failing.append(
                    FailingPort(
                        cluster=key[0],
                        service=key[1],
                        requests=found.good + found.failed,
                        errors=found.errors,
                        unanswered=found.unanswered,
                        unserved=found.unserved,
                    )
                )
        self.report = ClientReport(failing=tuple(failing), refusing=tuple(refusing))


def _counts_of(view: Mapping[str, Any]) -> _Counts:
    """A proxy that an older version has started counts less. Answers such as 404 are the application's business."""
    answers = view.get("answers", {})
    errors = answers.get("5xx", 0)
    others = [view.get(name, 0) for name in ("unanswered", "unserved", "refused")]
    return _Counts(sum(answers.values()) - errors, errors, *others)


def _late_in(view: Mapping[str, Any]) -> int:
    took = view.get("took", {})
    return int(took.get("+Inf", 0) - took.get("10.0", 0))
