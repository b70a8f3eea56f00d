"""Learns which kinds of replicas need GPUs from previous requests. At first, nothing is assumed.

A mix is a snapshot: the most common kinds, with integer weights. It is replaced when the demand has changed
sufficiently, so that scores based on it can be cached in between.
"""

from collections.abc import Mapping

import msgspec
import numpy as np
import numpy.typing as npt

from ...state.values.number_runs import Ints, Mask
from .fleet import WHOLE, Fleet, Reservation

Floats = npt.NDArray[np.float64]

DRIFT = 0.15
"""A new mix is created when this fraction of the arrivals is of different kinds than in the last one."""
COVERED = 0.95
"""The fraction of the demand that a mix covers, because rare kinds cost time and have little influence."""
KINDS = 64
"""The maximum number of kinds in a mix."""
MEMORY = 16_384
"""The number of arrivals after which older ones count half."""
LOOK = 64
"""The number of arrivals between two checks for drift. Checks are more frequent until this many have arrived."""


class Mix(msgspec.Struct, frozen=True, kw_only=True):
    """The common kinds of replicas with GPUs. An ask is a distinct (gpus, gpu_milli) pair among these kinds. The asks
    for a single device come first."""

    amounts: Ints  # int64[columns, kinds]
    model_fits: Mask | None  # bool[models, kinds]; None if no kind restricts the model
    weights: Floats  # float64[kinds, asks]: the weight of a kind at its ask, as integers
    total: float  # the sum of the weights; 0 in an empty mix
    singles: int  # the number of asks with one device
    gpus: Ints  # int64[asks - singles]: the number of devices of the others
    usable: Floats  # float64[1001, asks]: how much of a device with this many free milli an ask can use: all or nothing
    suitable: Ints  # int64[1001, asks - singles]: 1 if a device with this many free milli can be one of several


class Demand:
    """Counts arrivals by kind. `mix` is the current snapshot, and `version` increases with each new one."""

    def __init__(self, fleet: Fleet) -> None:
        self._fleet = fleet
        self._counts: dict[Reservation, int] = {}
        self._last: dict[Reservation, int] = {}
        self._seen = 0
        self._look_at = 1
        self.version = 0
        self.mix = _mix(fleet, {})

    def arrived(self, wanted: Reservation) -> None:
        """Count a request for a replica of this kind, whether or not it was placed."""
        if not wanted.gpus:
            return
        self._counts[wanted] = self._counts.get(wanted, 0) + 1
        self._seen += 1
        if self._seen < self._look_at:
            return
        self._look_at = min(2 * self._seen, self._seen + LOOK)
        self._follow_drift()
        if self._seen >= MEMORY:
            self._counts = {kind: count // 2 for kind, count in self._counts.items() if count > 1}
            self._seen = sum(self._counts.values())
            self._look_at = self._seen + LOOK

    def know(self, counts: Mapping[Reservation, int]) -> None:
        """Replace all previous arrivals with these numbers for each kind."""
        self._counts = {kind: count for kind, count in counts.items() if kind.gpus and count > 0}
        self._seen = sum(self._counts.values())
        self._look_at = self._seen + LOOK
        self._follow_drift()

    def _follow_drift(self) -> None:
        if self._counts and _drift(self._counts, self._last) > DRIFT:
            self._last = dict(self._counts)
            self.version += 1
            self.mix = _mix(self._fleet, self._last)


def _drift(now: dict[Reservation, int], then: dict[Reservation, int]) -> float:
    """The fraction of arrivals whose kind differs from the previous distribution: 0 if it is identical, 1 if nothing
    is in common."""
    if not then:
        return 1.0
    all_now, all_then = sum(now.values()), sum(then.values())
    kinds = dict.fromkeys((*now, *then))
    return sum(abs(now.get(kind, 0) * all_then - then.get(kind, 0) * all_now) for kind in kinds) / (
        2 * all_now * all_then
    )


def _mix(fleet: Fleet, counts: dict[Reservation, int]) -> Mix:
    # The weight of a kind is its frequency times its devices^0.75. With the frequency alone, replicas that need many
    # devices would find none. With the size of shares, shares would be packed less densely. Integers keep sums exact.
    weighed = {kind: count * round(10 * kind.gpus**0.75) for kind, count in counts.items()}
    ordered = sorted(weighed.items(), key=lambda item: -item[1])  # equal ones in the order of their first arrival
    enough = COVERED * sum(weighed.values())
    kinds: list[tuple[Reservation, int]] = []
    so_far = 0
    for kind, weight in ordered[:KINDS]:
        if so_far >= enough:
            break
        kinds.append((kind, weight))
        so_far += weight
    asks = sorted({(kind.gpus, kind.gpu_milli) for kind, _ in kinds})
    weights = np.zeros((len(kinds), len(asks)), dtype=np.float64)
    for row, (kind, weight) in enumerate(kinds):
        weights[row, asks.index((kind.gpus, kind.gpu_milli))] = weight
    free = np.arange(WHOLE + 1)[:, None]
    suitable = free >= np.array([milli for _, milli in asks], dtype=np.int64)
    singles = sum(gpus == 1 for gpus, _ in asks)
    minds = any(kind.models for kind, _ in kinds)
    return Mix(
        amounts=np.array([kind.amounts for kind, _ in kinds], dtype=np.int64).reshape(-1, len(fleet.columns)).T.copy(),
        model_fits=np.array([fleet.model_mask(kind) for kind, _ in kinds]).T if minds else None,
        weights=weights,
        total=float(so_far),
        gpus=np.array([gpus for gpus, _ in asks[singles:]], dtype=np.int64),
        singles=singles,
        usable=np.where(suitable, free, 0).astype(np.float64),
        suitable=suitable[:, singles:].astype(np.int64),
    )
