"""Places replicas of any kind one at a time: selects the node and the devices, or says why there are none.

Scores are cached for each kind of reservation. For the next replica of the same kind, only changed nodes are scored
again, with the same result as scoring all.
"""

from collections.abc import Callable, Mapping, Sequence

import msgspec
import numpy as np

from ...state.values.number_runs import Ints, Mask
from .fleet import Fleet, Reservation
from .mixed_profile import Mixed
from .profiles import Binpack, Cosine, Profile, Spread

PROFILES: dict[str, Callable[[Fleet], Profile]] = {
    "spread": Spread,
    "binpack": Binpack,
    "cosine": Cosine,
    "mixed": Mixed,
}
"""By name; `spread` is the default."""

NO_ROOM = np.iinfo(np.int64).min
KINDS_KEPT = 1_024
"""The number of kinds of reservations whose scores are cached, at 16 bytes per node. Beyond this number, the least
recently used kind is evicted."""
SERVICE = 1 << 32
"""The weight of a task of the same service. With `spread`, one such task outweighs any number of others."""


class Placed(msgspec.Struct, frozen=True, kw_only=True):
    """The node and devices of a replica, which were subtracted from the fleet."""

    node: int
    devices: tuple[int, ...]


class Unplaced(msgspec.Struct, frozen=True, kw_only=True):
    """No node has room. `reasons` counts the nodes by the first resource that each lacks, most nodes first."""

    reasons: tuple[tuple[str, int], ...]

    def __str__(self) -> str:
        told = "; ".join(f"{why} on {count} node{'s' if count > 1 else ''}" for why, count in self.reasons)
        return f"no suitable node ({told or 'there are no nodes'})"


class _Kind:
    """The cached data for one kind of reservation."""

    __slots__ = ("devices", "scores", "seen", "version", "wanted")

    def __init__(self, wanted: Reservation, nodes: int) -> None:
        self.wanted = wanted
        self.scores = np.full(nodes, NO_ROOM)
        self.devices: Ints | None = None
        self.seen = self.version = -1


class Placer:
    """Places replicas on a fleet with one profile. The fleet can also be changed directly."""

    def __init__(self, fleet: Fleet, profile: str = "spread") -> None:
        """Raises KeyError if PROFILES does not contain the profile."""
        self.fleet = fleet
        self.profile = PROFILES[profile](fleet)
        self._kinds: dict[Reservation, _Kind] = {}
        self._held: dict[str, Ints] | None = {} if profile == "spread" else None
        self._all = np.arange(len(fleet))

    def place(self, wanted: Reservation, *, service: str = "", is_new: bool = True) -> Placed | Unplaced:
        """Place a replica on the best node; ties go to the first. Pass `is_new=False` for a replica that was requested
        before and has been waiting.

        With the profile `spread`, nodes with fewer tasks of the same `service` come first. Raises InvalidRequest if
        the reservation does not match the columns of the fleet.
        """
        kind = self._kind(wanted)
        if is_new:
            self.profile.arrived(wanted)
        self._refresh(kind)
        scores = kind.scores
        if self._held is not None and service in self._held:
            scores = np.where(scores == NO_ROOM, NO_ROOM, scores - SERVICE * self._held[service])
        node = int(scores.argmax()) if len(scores) else -1
        if node < 0 or scores[node] == NO_ROOM:
            return Unplaced(reasons=self.shortages(wanted))
        if self._held is not None and service:
            self._held.setdefault(service, np.zeros(len(self.fleet), dtype=np.int64))[node] += 1
        return self._keep(kind, node)

    def place_same(self, wanted: Reservation, count: int, most: Ints) -> list[Placed]:
        """Place `count` equal replicas with the same result as `place` for each. Fewer if some do not fit.

        most: int64[nodes], the maximum for each node. These replicas are not counted as requests; call `know` to set
        those counts.
        """
        kind = self._kind(wanted)
        self._refresh(kind)
        left = most.copy()
        scores = np.where(left > 0, kind.scores, NO_ROOM)
        placed: list[Placed] = []
        while len(placed) < count and len(scores):
            node = int(scores.argmax())
            if scores[node] == NO_ROOM:
                break
            placed.append(self._keep(kind, node))
            left[node] -= 1
            self._refresh(kind)
            scores[node] = kind.scores[node] if left[node] > 0 else NO_ROOM
        return placed

    def scores(self, wanted: Reservation) -> Ints:
        """int64[nodes]: the current score of each node; higher is better. NO_ROOM if the replica does not fit."""
        kind = self._kind(wanted)
        self._refresh(kind)
        return kind.scores.copy()

    def outdated(self, wanted: Reservation) -> int:
        """The number of nodes that would have to be scored now."""
        kind = self._kinds.get(wanted)
        if kind is None or kind.version != self.profile.version:
            return len(self.fleet)
        return len(self.fleet.changed_since(kind.seen))

    def know(self, counts: Mapping[Reservation, int]) -> None:
        """Set all requests and their frequencies, instead of counting them one by one."""
        self.profile.know(counts)

    def _keep(self, kind: _Kind, node: int) -> Placed:
        wanted = kind.wanted
        if kind.devices is None or not wanted.gpus:
            devices = self.fleet.tightest(wanted, node) if wanted.gpus else ()
        else:
            devices = (int(kind.devices[node]),)
        self.fleet.take(wanted, node, devices)
        return Placed(node=node, devices=devices)

    def remove(self, wanted: Reservation, placed: Placed, *, service: str = "") -> None:
        """Remove a replica that `place` has placed."""
        self.fleet.give_back(wanted, placed.node, placed.devices)
        if self._held is not None and service:
            self._held[service][placed.node] -= 1
            if not self._held[service].any():
                del self._held[service]

    def place_all(self, wanted: Sequence[Reservation]) -> list[Placed | Unplaced]:
        """Place a whole batch, with the results in the given order.

        The replicas are placed in the order of `order_of`, and the profile knows all of them in advance.
        """
        for task in wanted:
            self._kind(task)
            self.profile.arrived(task)
        answers: dict[int, Placed | Unplaced] = {}
        for index in self.order_of(wanted):
            answers[index] = self.place(wanted[index], is_new=False)
        return [answers[index] for index in range(len(wanted))]

    def order_of(self, wanted: Sequence[Reservation]) -> list[int]:
        """The order in which a batch is placed, as indices. Equal replicas keep their relative order.

        Replicas that need the most GPUs go first, so that small shares fill what they leave. Among these, replicas
        that need the least of everything else go first, so that no GPU is left without other resources. Replicas
        without GPUs come last, the largest first.
        """
        most = [max(1, int(amount)) for amount in self.fleet.capacity.max(axis=0, initial=1)]

        def size(reservation: Reservation) -> tuple[float, float]:
            parts = (amount / all_of_it for amount, all_of_it in zip(reservation.amounts, most, strict=True))
            largest = max(parts, default=0.0)
            return (-reservation.milli, largest if reservation.gpus else -largest)

        return sorted(range(len(wanted)), key=lambda index: size(wanted[index]))

    def shortages(self, wanted: Reservation) -> tuple[tuple[str, int], ...]:
        """The number of nodes for each missing resource, counting the first one that each node lacks, most nodes
        first."""
        fleet = self.fleet
        left = np.ones(len(fleet), dtype=np.bool_)
        counts: list[tuple[str, int]] = []

        def told(reason: str, lacking: Mask) -> None:
            if count := int(np.count_nonzero(lacking & left)):
                counts.append((reason, count))
                np.logical_and(left, ~lacking, out=left)

        told("closed", ~fleet.is_open)
        if wanted.gpus and wanted.models:
            told(f"no GPU of model {' or '.join(wanted.models)}", ~fleet.model_mask(wanted)[fleet.model])
        for column, name in enumerate(fleet.columns):
            told(f"too little {name}", fleet.free[:, column] < wanted.amounts[column])
        if wanted.gpus:
            size = "whole GPUs" if wanted.gpu_milli == 1_000 else f"GPUs with {wanted.gpu_milli} milli free"
            fitting = (fleet.gpu_free >= wanted.gpu_milli).sum(axis=1)
            told(f"fewer than {wanted.gpus} {size}", fitting < wanted.gpus)
        return tuple(sorted(counts, key=lambda item: -item[1]))

    def forget(self) -> None:
        """Remove all cached scores. Results stay the same, but the next ones take longer."""
        self._kinds.clear()

    def _kind(self, wanted: Reservation) -> _Kind:
        kind = self._kinds.pop(wanted, None)
        if kind is None:
            self.fleet.check(wanted)
            kind = _Kind(wanted, len(self.fleet))
            if len(self._kinds) >= KINDS_KEPT:
                del self._kinds[next(iter(self._kinds))]
        self._kinds[wanted] = kind
        return kind

    def _refresh(self, kind: _Kind) -> None:
        """Score the nodes that have changed since this kind was last placed, or all if the profile has changed."""
        fleet, profile = self.fleet, self.profile
        is_current = kind.version == profile.version
        nodes = fleet.changed_since(kind.seen) if is_current else self._all
        kind.seen, kind.version = fleet.now, profile.version
        fits = fleet.room(kind.wanted, nodes)
        kind.scores[nodes[~fits]] = NO_ROOM
        nodes = nodes[fits]
        if not nodes.size:
            return
        kind.scores[nodes], devices = profile.scores(kind.wanted, nodes)
        if devices is not None:
            if kind.devices is None:
                kind.devices = np.zeros(len(fleet), dtype=np.int64)
            kind.devices[nodes] = devices
