"""Lists the volumes, networks, ports and domains that services hold. These names are shared by all stacks and clusters
of a server."""

from collections.abc import Iterable
from typing import NamedTuple

from ..specs.containers import is_exact, name_in_stack
from ..specs.placeholders import SLOT
from ..specs.service import ServiceSpec


class Holding(NamedTuple):
    """A name that a stack holds.

    kind: `volume`, `network`, `port` or `domain`. is_exact: the name is used as written, without the stack's or the
    cluster's prefix."""

    kind: str
    name: str
    is_exact: bool = False

    def __str__(self) -> str:
        return f"{self.kind} {self.name}"


def names_of(spec: ServiceSpec, stack: str) -> list[Holding]:
    """The volumes and networks of a service."""
    mounts = [mount for mount in spec.volumes if mount.type == "volume" and mount.source]
    found = [Holding("volume", name_in_stack(mount, mount.source, stack), is_exact(mount)) for mount in mounts]
    if not spec.networks and stack and not spec.network_mode:
        return [*found, Holding("network", f"{stack}_default")]
    networks = spec.networks.items()
    return found + [
        Holding("network", name_in_stack(network, name, stack), is_exact(network)) for name, network in networks
    ]


def addresses_of(spec: ServiceSpec) -> list[Holding]:
    """List the ports and domains that a service holds. A port is held at all IP addresses, because a binding to a more
    specific address would take its connections. A domain is held with all its paths."""
    ports = [Holding("port", f"{port.published}/{port.protocol}", True) for port in spec.ports if port.published]
    return ports + [Holding("domain", domain.name.lower(), True) for domain in spec.domains]


def holdings_of(spec: ServiceSpec, stack: str) -> list[Holding]:
    return names_of(spec, stack) + addresses_of(spec)


class Taken:
    """A set of holdings. `holding in taken` checks whether a holding overlaps with any of them, including by a
    pattern."""

    def __init__(self, holdings: Iterable[Holding]) -> None:
        self._all = {(holding.kind, holding.name): holding for holding in holdings}
        self._patterns = [holding for holding in self._all.values() if _is_pattern(holding)]

    def __contains__(self, holding: Holding) -> bool:
        if (holding.kind, holding.name) in self._all or any(_covers(pattern, holding) for pattern in self._patterns):
            return True
        return _is_pattern(holding) and any(_covers(holding, other) for other in self._all.values())


def _is_pattern(holding: Holding) -> bool:
    return holding.name.startswith("*.") or SLOT in holding.name


def _covers(pattern: Holding, other: Holding) -> bool:
    """Whether a wildcard domain, or the volumes of all slots, include the other one."""
    if pattern.kind != other.kind:
        return False
    if pattern.kind == "domain":
        return other.name.endswith(pattern.name[1:])
    first = pattern.name.partition(SLOT)[0]
    rest = other.name[len(first) :]
    digits = len(rest) - len(rest.lstrip("0123456789"))
    return any(pattern.name.replace(SLOT, rest[:size]) == other.name for size in range(1, digits + 1))
