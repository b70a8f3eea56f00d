"""The profile `mixed`, for replicas with and without GPUs, which leaves few GPUs that no replica can use.

Two terms are added, both in milli of a GPU. The loss is how much less of the node's GPUs the next replica could use,
averaged over the kinds seen so far (the fragmentation gradient of Weng et al., USENIX ATC 2023, where the kinds are
known in advance). The direction is the cosine between the free resources of the node and the request, which keeps the
node's resources in proportion. The loss is exact. The direction is only a rough prediction, so it counts in coarse
steps, within which the loss decides.
"""

from collections.abc import Mapping

import numpy as np

from ...state.values.number_runs import Ints
from .fleet import WHOLE, Fleet, Reservation
from .gpu_demand import Demand, Floats
from .profiles import Direction, Profile

STEPS = 25
"""The number of steps of the cosine between 0 and 1."""
STEP_MILLI = 200
"""The loss that is equivalent to one step."""


class Mixed(Profile):
    """Scores nodes by loss and direction; higher is better. Learns from `arrived`."""

    def __init__(self, fleet: Fleet) -> None:
        super().__init__(fleet)
        self._demand = Demand(fleet)
        self._direction = Direction(fleet)
        self._now = -1
        self._version = -1
        self._all = np.arange(len(fleet))
        self._steps_by_milli: dict[int, tuple[Floats, Ints]] = {}

    def arrived(self, wanted: Reservation) -> None:
        self._demand.arrived(wanted)
        self.version = self._demand.version

    def know(self, counts: Mapping[Reservation, int]) -> None:
        self._demand.know(counts)
        self.version = self._demand.version

    def scores(self, wanted: Reservation, nodes: Ints) -> tuple[Ints, Ints | None]:
        """Score nodes that have room. Returns int64[nodes] and, if the replica needs a share of a single GPU, the best
        device of each node."""
        self._sync()
        scores = STEP_MILLI * np.floor(STEPS * self._direction.cosine(wanted, nodes))
        gains, devices = self._gains(wanted, nodes)
        if self._demand.mix.total:
            scores += np.floor(gains / self._demand.mix.total)
        return scores.astype(np.int64), devices

    def _gains(self, wanted: Reservation, nodes: Ints) -> tuple[Floats, Ints | None]:
        """(float64[nodes], devices): the change in usable GPU milli, times the total weight of the mix; at most 0."""
        usable, suitable = self._usable[nodes], self._suitable[nodes]
        before, weights = self._value[nodes], self._weights(nodes, wanted)
        if not wanted.gpus:
            return self._sum(weights, usable, suitable) - before, None
        more_usable, more_suitable = self._steps(wanted.gpu_milli)
        if wanted.gpus == 1 and wanted.gpu_milli < WHOLE:
            # Each device with room is tried, in a row of its own.
            free = self._fleet.gpu_free[nodes]
            rows, devices = (free >= wanted.gpu_milli).nonzero()
            free = free[rows, devices]
            values = self._sum(weights[rows], usable[rows] + more_usable[free], suitable[rows] + more_suitable[free])
            gains = np.full((len(nodes), self._fleet.gpu_free.shape[1]), -np.inf)
            gains[rows, devices] = values
            best = gains.argmax(axis=1)
            return gains[self._all[: len(nodes)], best] - before, best
        if wanted.gpu_milli == WHOLE:
            usable += wanted.gpus * more_usable[WHOLE]
            suitable += wanted.gpus * more_suitable[WHOLE]
        else:
            free = self._fleet.gpu_free[nodes]
            tightest = np.sort(np.where(free >= wanted.gpu_milli, free, WHOLE + 1), axis=1)[:, : wanted.gpus]
            usable += more_usable[tightest].sum(axis=1)
            suitable += more_suitable[tightest].sum(axis=1)
        return self._sum(weights, usable, suitable) - before, None

    def _steps(self, milli: int) -> tuple[Floats, Ints]:
        """[1001, asks] each: the effect of taking `milli` from a device with this many free; at most 0."""
        if (found := self._steps_by_milli.get(milli)) is None:
            mix, left = self._demand.mix, np.maximum(np.arange(WHOLE + 1) - milli, 0)
            found = (mix.usable[left] - mix.usable, mix.suitable[left] - mix.suitable)
            self._steps_by_milli[milli] = found
        return found

    def _sum(self, weights: Floats, usable: Floats, suitable: Ints) -> Floats:
        """float64[rows]: the weighted sum of usable GPU milli. An ask counts as 0 if it needs more devices than are
        suitable."""
        mix = self._demand.mix
        if len(mix.gpus):
            usable[:, mix.singles :] *= suitable >= mix.gpus
        value: Floats = np.einsum("na,na->n", weights, usable)
        return value

    def _weights(self, nodes: Ints, taken: Reservation | None = None) -> Floats:
        """float64[nodes, asks]: the weight of the kinds whose amounts still fit on the node after `taken` was
        subtracted."""
        mix, free = self._demand.mix, self._fleet.free[nodes]
        if taken is not None:
            free -= taken.amounts
        fits = np.ones((len(nodes), len(mix.weights)), dtype=np.bool_)
        for column, amounts in enumerate(mix.amounts):
            fits &= free[:, column, None] >= amounts
        if mix.model_fits is not None:
            fits &= mix.model_fits[self._fleet.model[nodes]]
        weights: Floats = fits @ mix.weights
        return weights

    def _sync(self) -> None:
        """Update the cache for the nodes that have changed: the GPU milli that each ask could use there, and their
        weighted sum."""
        mix, fleet = self._demand.mix, self._fleet
        if self._version != self.version:
            self._version, changed = self.version, self._all
            self._usable = np.zeros((len(fleet), mix.usable.shape[1]))
            self._suitable = np.zeros((len(fleet), len(mix.gpus)), dtype=np.int64)
            self._value = np.zeros(len(fleet))
            self._steps_by_milli = {}
        elif self._now != fleet.now:
            changed = fleet.changed_since(self._now)
        else:
            return
        self._now = fleet.now
        free = fleet.gpu_free[changed]
        usable, suitable = mix.usable[free].sum(axis=1), mix.suitable[free].sum(axis=1)
        self._usable[changed], self._suitable[changed] = usable, suitable
        self._value[changed] = self._sum(self._weights(changed), usable, suitable)
