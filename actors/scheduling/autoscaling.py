"""Determines the number of replicas from their usage, with the formula and the stabilisation of Kubernetes'
autoscaler.

Pure: measurements and the time are arguments. A leader keeps a `Stabilizer` for each service as long as it leads. The
next leader starts with a new one, and does not overreact because it treats the current number as a recommendation.
"""

import math
from collections import deque
from collections.abc import Callable

import msgspec

from ..state.specs.service import Autoscale, ServiceSpec

RESERVED = {"cpu": "cpu_milli", "memory": "memory_mib"}
"""The metrics that are expressed in percent of a replica's reservation, each with the name of the measured value."""


class Verdict(msgspec.Struct, frozen=True, kw_only=True):
    """The recommended number of replicas, and the reason."""

    replicas: int
    why: str


def level_of(spec: ServiceSpec, means: dict[str, float]) -> float | None:
    """The mean usage of a replica in the unit of the target. None if it was not measured."""
    assert spec.autoscale is not None
    metric = spec.autoscale.metric
    if metric not in RESERVED:
        return means.get(metric)
    used, reserved = means.get(RESERVED[metric]), getattr(spec.reservations, RESERVED[metric])
    return None if used is None or not reserved else 100 * used / reserved


def recommended(policy: Autoscale, current: int, measured: int, level: float) -> int:
    """The number of replicas that would bring the mean to the target, if `measured` of `current` replicas have this
    mean.

    Replicas without a measurement count as unused when scaling up, and as exactly on target when scaling down, so
    missing measurements never increase a change.
    """
    ratio = level / policy.target
    if _is_near(ratio, policy.tolerance) or not 0 < measured <= current:
        return policy.within(current)
    missing = current - measured
    if missing:
        assumed = 0 if ratio > 1 else 1
        of_all = (ratio * measured + assumed * missing) / current
        if _is_near(of_all, policy.tolerance) or (of_all > 1) != (ratio > 1):
            return policy.within(current)
        ratio = of_all
    if ratio * current >= policy.max:
        return policy.max  # It may be infinite, because the log can contain a very small target.
    # Rounded first, so that 3 x 1.1 / 1.1 does not become 4.
    return policy.within(math.ceil(round(ratio * current, 6)))


def _is_near(ratio: float, tolerance: float) -> bool:
    return round(abs(ratio - 1), 9) <= tolerance


class Stabilizer:
    """Smooths the number of replicas by remembering recent recommendations. An increase is delayed until nothing lower
    has been recommended for `up` seconds, and a decrease until nothing higher has been recommended for `down` seconds.
    A number that a user has set counts as a recommendation."""

    def __init__(self, now_ms: int, replicas: int) -> None:
        self._lowest, self._highest = _Window(int.__le__), _Window(int.__ge__)
        self._current = replicas
        self._note(now_ms, replicas)

    def _note(self, now_ms: int, replicas: int) -> None:
        self._lowest.add(now_ms, replicas)
        self._highest.add(now_ms, replicas)

    def settle(self, policy: Autoscale, now_ms: int, current: int, wanted: int) -> int:
        """The number of replicas after stabilisation, if `wanted` is the current recommendation."""
        if current != self._current:
            self._note(now_ms, current)
        self._note(now_ms, wanted)
        least = self._lowest.best(now_ms - round(policy.stabilisation_s.up * 1_000))
        most = self._highest.best(now_ms - round(policy.stabilisation_s.down * 1_000))
        self._current = policy.within(min(max(current, least), most))
        return self._current


class _Window:
    """Tracks the best (lowest or highest) number in a sliding time window. Only numbers that are better than all later
    ones are stored, so each distinct number is stored at most once."""

    def __init__(self, is_as_good: Callable[[int, int], bool]) -> None:
        self._is_as_good = is_as_good
        self._kept: deque[tuple[int, int]] = deque()

    def add(self, now_ms: int, number: int) -> None:
        while self._kept and self._is_as_good(number, self._kept[-1][1]):
            self._kept.pop()
        self._kept.append((now_ms, number))

    def best(self, after_ms: int) -> int:
        """Return the best number that was added after `after_ms`. The newest number always counts, however old it
        is."""
        while len(self._kept) > 1 and self._kept[0][0] <= after_ms:
            self._kept.popleft()
        return self._kept[0][1]


def verdict(spec: ServiceSpec, calm: Stabilizer, now_ms: int, current: int, measured: int, level: float) -> Verdict:
    """The number of replicas for a service that currently has `current`, and the reason in a sentence."""
    policy = spec.autoscale
    assert policy is not None
    told = f"{_shown(policy, level)} on average, target {policy.target:g}"
    if measured > current:
        return Verdict(replicas=current, why=f"{told}; {measured} replicas were measured before there were {current}")
    wanted = recommended(policy, current, measured, level)
    replicas = calm.settle(policy, now_ms, current, wanted)
    if replicas != current:
        return Verdict(replicas=replicas, why=f"{told}; {current} -> {replicas}{_bound(policy, replicas)}")
    if wanted == current:
        return Verdict(replicas=current, why=f"{told}; {current} are right{_bound(policy, current)}")
    until = policy.stabilisation_s.up if wanted > current else policy.stabilisation_s.down
    other = "lower" if wanted > current else "higher"
    why = f"{told}; {wanted} recommended, staying at {current} until nothing {other} was recommended for {until:g} s"
    return Verdict(replicas=current, why=why)


def _shown(policy: Autoscale, level: float) -> str:
    unit = f" % of the {policy.metric} reserved" if policy.metric in RESERVED else f" {policy.metric}"
    return f"{level:.6g}{unit}"


def _bound(policy: Autoscale, replicas: int) -> str:
    if replicas == policy.max:
        return ", the maximum"
    return ", the minimum" if replicas == policy.min else ""
