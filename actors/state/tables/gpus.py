"""GPU devices: which of a node's devices a task uses, and how many thousandths of each.

Each device is a separate resource such as `gpu/3`, of which a node has 1,000 milli. The request of a service does not
name devices, but only their number and share (`Needs.gpus`). The plan selects them, and the needs of the started task
name them. Tasks without GPUs therefore cost nothing extra, and devices are counted like all other resources.
"""

import msgspec
import numpy as np
import numpy.typing as npt

from ..specs.bounds import MAX_DEVICES as MAX_DEVICES, WHOLE as WHOLE
from ..values.needs import Needs
from ..values.number_runs import Ints, Mask

GPUS = "gpus"
DEVICE = "gpu/"


def device_resource(device: int) -> str:
    """Name the resource of a device, such as `gpu/3`."""
    return f"{DEVICE}{device}"


def devices_of(gpus: int) -> int:
    """The number of devices of a node with this many GPUs."""
    return min(max(gpus, 0), MAX_DEVICES)


def held(needs: Needs) -> tuple[tuple[int, int], ...]:
    """Return (device, milli) for each device that a task uses, sorted by device."""
    found = [(int(name[len(DEVICE) :]), units) for name, units in needs.more if name.startswith(DEVICE)]
    return tuple(sorted(found))


def on_devices(needs: Needs, mask: int) -> Needs:
    """The needs of a task with the devices in a bit mask."""
    devices = {device_resource(device): needs.gpu_milli for device in range(MAX_DEVICES) if mask >> device & 1}
    return Needs(needs.slots, tuple(sorted((*needs.more, *devices.items()))))


class Devices(msgspec.Struct, frozen=True):
    """The GPUs of the nodes: int64[nodes] devices, and the model of each as an index into `models`."""

    count: Ints
    model: npt.NDArray[np.int32]
    models: list[str]

    @property
    def width(self) -> int:
        return int(self.count.max(initial=0))

    def has_model(self, needs: Needs) -> Mask:
        """bool[nodes]: whether the model is one of those in the request."""
        if not needs.gpu_models:
            return np.ones(self.count.size, dtype=bool)
        wanted = [model.casefold() for model in needs.gpu_models]
        is_wanted: Mask = np.array([model.casefold() in wanted for model in self.models], dtype=bool)
        return is_wanted[self.model]


def no_devices(nodes: int) -> Devices:
    """Create the empty table for nodes without GPUs."""
    return Devices(np.zeros(nodes, dtype=np.int64), np.zeros(nodes, dtype=np.int32), [""])


def fits(free: Ints, needs: Needs) -> Ints:
    """int64[nodes]: the number of replicas for which the devices have room. `free` is int64[devices, nodes], in
    milli.

    The devices of a replica must be different, so k replicas fit if the devices, with at most k shares each, have
    enough room in total.
    """
    many = free // needs.gpu_milli
    if needs.gpus == 1:
        return _sum(many)
    most = _sum(many) // needs.gpus
    while True:
        fewer = np.minimum(_sum(np.minimum(many, most)) // needs.gpus, most)
        if np.array_equal(fewer, most):
            return most
        most = fewer


def _sum(many: Ints) -> Ints:
    total: Ints = many.sum(axis=0, dtype=np.int64)
    return total


def tightest(free: list[int], needs: Needs) -> int:
    """Choose the devices that a replica fills up most, and return them as a bit mask, or 0 if the replica does not fit.
    Ties go to the first device."""
    fitting = sorted([(milli, device) for device, milli in enumerate(free) if milli >= needs.gpu_milli])
    if len(fitting) < needs.gpus:
        return 0
    return sum(1 << device for _, device in fitting[: needs.gpus])


def choose(free: Ints, needs: Needs, nodes: Ints) -> Ints:
    """int64[replicas]: the bit mask of devices for each replica on these nodes, in order. 0 if none are left.

    free: int64[devices, nodes], in milli; not changed.
    """
    masks = np.zeros(nodes.size, dtype=np.int64)
    left: dict[int, list[int]] = {}
    for replica, node in enumerate(nodes.tolist()):
        here = left.setdefault(node, free[:, node].tolist()) if node not in left else left[node]
        masks[replica] = mask = tightest(here, needs)
        for device in range(len(here)):
            if mask >> device & 1:
                here[device] -= needs.gpu_milli
    return masks


def taken_by(nodes: Ints, masks: Ints, milli: int, shape: tuple[int, ...]) -> Ints:
    """int64[devices, nodes]: what replicas on these nodes use of these devices."""
    taken = np.zeros(shape, dtype=np.int64)
    for device in range(shape[0]):
        taken[device] = np.bincount(nodes[(masks >> device & 1).astype(bool)], minlength=shape[1])
    taken *= milli
    return taken


def are_sound(devices: Devices, needs: Needs, nodes: Ints, masks: Ints) -> Mask:
    """Check each selection of devices: it must have the requested number, and they must exist on the node and be of a
    suitable model."""
    number = np.zeros(masks.size, dtype=np.int64)
    for device in range(MAX_DEVICES):
        number += masks >> device & 1
    has = (masks >= 0) & (masks >> devices.count[nodes] == 0)
    sound: Mask = has & (number == needs.gpus) & devices.has_model(needs)[nodes]
    return sound


def accepted(free: Ints, needs: Needs, nodes: Ints, masks: Ints) -> Mask:
    """Find the selections that fit, with priority for earlier ones. `free` is int64[devices, nodes], in milli."""
    if not free.size:
        return np.zeros(nodes.size, dtype=bool)
    if (taken_by(nodes, masks, needs.gpu_milli, free.shape) <= free).all():
        return np.ones(nodes.size, dtype=bool)
    kept, free = np.zeros(nodes.size, dtype=bool), free.copy()
    for replica, (node, mask) in enumerate(zip(nodes.tolist(), masks.tolist(), strict=True)):
        chosen = [device for device in range(len(free)) if mask >> device & 1]
        if all(free[device, node] >= needs.gpu_milli for device in chosen):
            kept[replica] = True
            free[chosen, node] -= needs.gpu_milli
    return kept
