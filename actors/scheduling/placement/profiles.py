"""Scores nodes by profile, in integers. Higher is better, and ties go to the first node."""

from collections.abc import Mapping

import numpy as np

from ...state.values.number_runs import Ints
from .fleet import WHOLE, Fleet, Reservation
from .gpu_demand import Floats


class Profile:
    """What a placer needs from a profile. By default, it does not learn from requests."""

    version = 0
    """Increases when all scores are out of date."""

    def __init__(self, fleet: Fleet) -> None:
        self._fleet = fleet

    def arrived(self, wanted: Reservation) -> None:
        """Count a request for a replica. Not called for repeated attempts."""

    def know(self, counts: Mapping[Reservation, int]) -> None:
        """Replace all previous requests with these."""

    def scores(self, wanted: Reservation, nodes: Ints) -> tuple[Ints, Ints | None]:
        """(int64[nodes], devices) for nodes that have room. The scores only depend on the node and on `version`.

        devices: int64[nodes], the device for a share of one GPU. None to use the device that is filled up most.
        """
        raise NotImplementedError


class Spread(Profile):
    """The fewest tasks first, as in Swarm. A placer first compares the number of tasks of the same service."""

    def scores(self, wanted: Reservation, nodes: Ints) -> tuple[Ints, None]:
        return -self._fleet.tasks[nodes], None


class Binpack(Profile):
    """The fullest node first, as in Nomad: the sum of 10 - 10^(free fraction) over the columns, with GPUs as an
    additional one."""

    # 10^x for each thousandth, so that equal fractions have equal scores on any processor.
    POWERS = np.array([10 ** (part / 1_000) for part in range(1_001)])

    def scores(self, wanted: Reservation, nodes: Ints) -> tuple[Ints, None]:
        fleet = self._fleet
        total = np.zeros(len(nodes))
        columns = len(fleet.columns)
        for column, amount in enumerate(wanted.amounts):
            left = fleet.free[nodes, column] - amount
            total += self._points(left, fleet.capacity[nodes, column])
        if wanted.gpus:
            columns += 1
            left = fleet.gpu_total[nodes] - wanted.milli
            total += self._points(left, WHOLE * fleet.devices[nodes])
        return np.floor(total * (1_000 / (9 * max(columns, 1)))).astype(np.int64), None

    def _points(self, left: Ints, capacity: Ints) -> Floats:
        points: Floats = 10 - self.POWERS[1_000 * left // np.maximum(capacity, 1)]
        return points


class Cosine(Profile):
    """The node whose free resources best match the proportions of the request, so that resources run out together."""

    def __init__(self, fleet: Fleet) -> None:
        super().__init__(fleet)
        self._direction = Direction(fleet)

    def scores(self, wanted: Reservation, nodes: Ints) -> tuple[Ints, None]:
        return np.floor(1_000 * self._direction.cosine(wanted, nodes)).astype(np.int64), None


class Direction:
    """The cosine between the free resources of a node and a reservation. Columns are scaled by the largest node."""

    def __init__(self, fleet: Fleet) -> None:
        self._fleet = fleet
        self._scale = tuple(float(largest) for largest in fleet.capacity.max(axis=0, initial=1))
        self._gpu_scale = float(WHOLE * max(1, int(fleet.devices.max(initial=0))))

    def cosine(self, wanted: Reservation, nodes: Ints) -> Floats:
        """float64[nodes], from 0 to 1. 0 if nothing is requested or free."""
        fleet = self._fleet
        # Column by column instead of as a matrix product, whose rounding may depend on the number of nodes.
        gpu = fleet.gpu_total[nodes] / self._gpu_scale
        share = wanted.milli / self._gpu_scale
        along, length, size = gpu * share, gpu * gpu, share * share
        for column, scale in enumerate(self._scale):
            free, amount = fleet.free[nodes, column] / scale, wanted.amounts[column] / scale
            along += free * amount
            length += free * free
            size += amount * amount
        cosine: Floats = along / np.maximum(np.sqrt(length * size), 1e-300)
        return cosine
