"""Decides whether a network of a stack spans hosts, and under which name the engine has it."""

from collections.abc import Mapping
from typing import Any

from msgspec.structs import replace

from ....causes.kinds import NoFreeAddresses
from ....causes.stored import encode
from ....state.specs.containers import Network
from ...interface import EngineConflict
from ..network_names import original_name
from .podman_networks import RANGE
from .shared_addresses import NetworkPlace, SharedAddresses, overlapping, read_routes
from .successors import successor_name

EngineNetwork = Mapping[str, Any]
"""As the engine describes it."""


class _Ends(Exception):
    """Raised if a network cannot extend beyond this host. The message says why."""


class NetworkPlaces:
    """Remembers why networks only exist on this host."""

    def __init__(self, *, is_remote: bool = False) -> None:
        self._is_remote = is_remote
        self.has_successors = True
        """Whether this engine can replace networks that were created before they could span hosts."""
        self.local: dict[str, str] = {}
        """Why networks only exist on this host, by their names in the engine."""

    def find(
        self, name: str, network: Network, known: Mapping[str, EngineNetwork], agreed: SharedAddresses | None
    ) -> tuple[str, NetworkPlace | None]:
        """Return a network's name in the engine, and its addresses. The addresses are None if it only exists on this
        host. `known` are the engine's networks whose names contain this one. Raises EngineConflict while it has no
        addresses."""
        here = next((other for other in known if original_name(other) == name != other), name)
        if agreed is None or agreed.mode == "local" or not agreed.is_ready():
            return here, None
        try:
            routes = "" if self._is_remote else read_routes()
            found, place = _find(name, network, known, agreed, routes)
            if found not in known and name in known and not self.has_successors:
                raise _Ends(OLDER)
        except _Ends as why:
            self.local[here] = str(why)
            return here, None
        self.local.pop(found, None)
        return found, place


OLDER = "it was created before networks could span hosts. Remove the stack and deploy it again"
"""Why a network is limited to this host if it cannot be replaced."""


def _find(
    name: str, network: Network, known: Mapping[str, EngineNetwork], agreed: SharedAddresses, routes: str
) -> tuple[str, NetworkPlace]:
    # The network of another stack is external, too, but this installation has created it.
    if network.external and name not in agreed.known():
        raise _Ends(f"it is external, and each host has its own. Use `name: {name}` without `external` instead")
    if network.driver not in ("", "bridge"):
        raise _Ends(f"the driver {network.driver} does not connect hosts")
    if network.ipam_driver:
        raise _Ends(f"the driver {network.ipam_driver} assigns its addresses")
    subnets = [stated.subnet for stated in network.subnets if ":" not in stated.subnet]
    if len(subnets) > 1:
        raise _Ends("it has several IPv4 subnets")
    if subnets and agreed.is_standalone:
        # Dividing it among hosts would take addresses that the file may assign, or that its containers need.
        raise _Ends(OLDER)
    if not agreed.has_room_for(name):
        raise _Ends(encode(NoFreeAddresses("all networks are in use")))
    place = agreed.place_of(name)
    if place is None:
        raise EngineConflict(f"the network {name} has no addresses yet")
    place = replace(place, given="".join(subnets))
    for other, found in known.items():
        pools = {pool.get("Subnet"): pool for pool in (found.get("IPAM") or {}).get("Config") or ()}
        if original_name(other) == name and (pool := pools.get(str(place.subnet))):
            range = pool.get("IPRange") or (found.get("Labels") or {}).get(RANGE)
            if not network.external and range != _wanted_pool(place, network)["IPRange"]:
                raise _Ends(f"other hosts may use the same addresses, because {OLDER}")
            return other, place
    _wanted_pool(place, network)
    taken = overlapping(place.subnet, routes, ignores_wide=True) or agreed.find_host_in(place.subnet)
    if taken and not subnets:
        raise _Ends(encode(NoFreeAddresses(f"this machine already uses {taken}, which overlaps with {place.subnet}")))
    return successor_name(name, place) if name in known else name, place


def _wanted_pool(place: NetworkPlace, network: Network) -> Mapping[str, Any]:
    try:
        pools: list[dict[str, Any]] = place.ipam(network.subnets)["Config"]
    except ValueError as error:
        raise _Ends(str(error)) from error
    return next(pool for pool in pools if pool["Subnet"] in (place.given, str(place.subnet)))


def given_subnet(found: EngineNetwork, place: NetworkPlace) -> NetworkPlace:
    """The place of a network that exists, which can have a subnet of its own."""
    pools = (found.get("IPAM") or {}).get("Config") or ()
    [subnet] = [pool["Subnet"] for pool in pools if ":" not in pool["Subnet"]]
    return place if subnet == str(place.subnet) else replace(place, given=subnet)
