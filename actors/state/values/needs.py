"""The resources that replicas take from a node, stored once for all tasks with the same needs.

A resource has a name and an integer amount. `slots` is the first one and always exists. A task only stores the number
of its needs (`state/tables/tasks.py`), so additional resources cost nothing if no service uses them.
"""

import msgspec

from ..specs.service import ServiceSpec, has_imposed_ports

SLOTS = "slots"
UNLIMITED = 1 << 62
"""A number that exceeds every amount, and to which others can be added without reaching 2**63."""
PORT = "port/"
_FREE_WHERE_UNSET = ("cpu_milli", "memory_mib")


class Needs(msgspec.Struct, frozen=True, array_like=True):
    """The resources that one replica needs: `slots`, and in `more` the (resource, units) of all others, sorted by name.

    gpus: the number of devices, which are not selected yet (`state/tables/gpus.py`). The replica needs `gpu_milli` of
    each, and one of the `gpu_models`, if any are given.
    """

    slots: int = 1
    more: tuple[tuple[str, int], ...] = ()
    gpus: int = 0
    gpu_milli: int = 0
    gpu_models: tuple[str, ...] = ()


def needs_of(spec: ServiceSpec) -> Needs:
    """The needs of a replica of this spec. A port with mode `host` is a resource of which each node has one."""
    kept = spec.reservations
    more = {"cpu_milli": kept.cpu_milli, "memory_mib": kept.memory_mib, **kept.custom}
    ports = [port for port in spec.ports if port.mode == "host"]
    if has_imposed_ports(spec):  # Docker selects free ports, and lets services share a number at different addresses.
        ports = [port for port in ports if port.published and not port.host_ip]
    more |= {f"{PORT}{port.protocol}/{port.published}": 1 for port in ports}
    resources = tuple(sorted((name, units) for name, units in more.items() if units))
    if not kept.gpus:
        return Needs(kept.slots, resources)
    return Needs(kept.slots, resources, kept.gpus, int(kept.gpu_milli), kept.gpu_models)


def where_unset(resource: str) -> int:
    """The amount of a resource that a node does not declare.

    CPU and memory are then unlimited. Devices and custom resources have to be declared, otherwise replicas could be
    placed where there are none.
    """
    if resource in _FREE_WHERE_UNSET:
        return UNLIMITED
    return 1 if resource.startswith(PORT) else 0


class NeedsTable:
    """All combinations that any task has had, by number."""

    def __init__(self, known: tuple[Needs, ...] = ()) -> None:
        self.all: list[Needs] = list(known)
        self._numbers = {needs: number for number, needs in enumerate(known)}

    def number(self, needs: Needs) -> int:
        """Return the number of a combination of needs, and assign one if the combination is new."""
        if needs not in self._numbers:
            self._numbers[needs] = len(self.all)
            self.all.append(needs)
        return self._numbers[needs]
