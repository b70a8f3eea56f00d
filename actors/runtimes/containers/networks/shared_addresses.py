"""The addresses of a network that spans all hosts, calculated from the numbers in the log."""

import socket
from collections.abc import Iterable
from contextlib import suppress
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any, Literal, Protocol

import msgspec

from ....state.nodes.shared_networks import HOST_BITS, NETWORK_BITS
from ....state.specs.containers import Subnet

_LEAST_BITS = 4
"""The minimum number of address bits for each host in a user-specified subnet, unless that subnet is very small."""
_MOST_PARTS_BITS = NETWORK_BITS - HOST_BITS
_WIDE_BITS = 8

USUAL_MTU = 1500
_IP_MTU, _IPV6_MTU = 14, 24
"""Options of Linux that Python has no names for."""

Mode = Literal["local", "encrypted", "unencrypted"]


class OtherHost(msgspec.Struct, frozen=True, kw_only=True):
    """Another host that has networks. `port` is the UDP port at which it receives encrypted packets, and `key` its
    public key for them."""

    address: str
    port: int
    key: str
    responds: bool = True


class NetworkPlace(msgspec.Struct, frozen=True, kw_only=True):
    """The numbers of a network and of this host, and the other hosts by their numbers. `given` is the subnet that the
    stack specifies, if it does."""

    range: str
    network: int
    me: int
    others: dict[int, OtherHost] = {}
    given: str = ""

    @property
    def subnet(self) -> IPv4Network:
        """The addresses of the network, on all hosts."""
        if self.given:
            return IPv4Network(self.given, strict=False)
        first = int(IPv4Network(self.range)[0])
        return IPv4Network((first + (self.network << NETWORK_BITS), 32 - NETWORK_BITS))

    def _at(self, number: int) -> str:
        return str(self.subnet[(self.me << HOST_BITS) + number])

    @property
    def connector(self) -> str:
        """The connector's address. In a user-specified subnet, it is near the end, because people use the first
        addresses and the very last one."""
        return str(self.subnet[-2 - self.me]) if self.given else self._at(2)

    @property
    def services(self) -> IPv4Network:
        """The address range for services. It lies in the part of host 0, a number that no host has. In a user-specified
        subnet, it is the part of the last possible host, or the upper half of that part if the subnet only has room for
        two hosts."""
        if not self.given:
            return [*IPv4Network((self.subnet[0], 32 - HOST_BITS)).subnets()][1]
        last = 2 ** _bits_of_parts(self.subnet) - 2
        part = _part(self.given, last)
        return part if last > 2 else [*part.subnets()][1]

    def ipam(self, subnets: Iterable[Subnet] = ()) -> dict[str, Any]:
        """Return the address settings in the engine's format, so that replicas get addresses from this host's part.
        Raises ValueError if this host has no part."""
        if not self.given:
            replicas = f"{self._at(1 << HOST_BITS - 1)}/{33 - HOST_BITS}"
            pools = [{"Subnet": str(self.subnet), "IPRange": replicas, "Gateway": self._at(1)}]
        else:
            pools = []
        for stated in subnets:
            is_shared = stated.subnet == self.given
            # All hosts have the same gateway, since each container uses the gateway on its own host.
            gateway = stated.gateway or (str(self.subnet[1]) if is_shared else "")
            range = str(_part(stated.ip_range or stated.subnet, self.me)) if is_shared else stated.ip_range
            pools.append(describe_pool(msgspec.structs.replace(stated, gateway=gateway, ip_range=range)))
        return {"Driver": "default", "Config": pools}


def describe_pool(subnet: Subnet) -> dict[str, Any]:
    """Return the settings of a subnet in the engine's format."""
    pool = {
        "Subnet": subnet.subnet,
        "IPRange": subnet.ip_range,
        "Gateway": subnet.gateway,
        "AuxiliaryAddresses": subnet.aux_addresses,
    }
    return {name: value for name, value in pool.items() if value}


def _part(range: str, host: int) -> IPv4Network:
    """The part of a host in a given range. Nobody gets the first part, where fixed addresses usually are, or the last
    one, which is for connectors."""
    whole = IPv4Network(range, strict=False)
    bits = _bits_of_parts(whole)
    if host > 2**bits - 2 or whole.prefixlen + bits > 30:
        raise ValueError(f"{range} has no addresses for this host. Use a larger subnet")
    return IPv4Network((int(whole[0]) + (host << 32 - whole.prefixlen - bits), whole.prefixlen + bits))


def _bits_of_parts(whole: IPv4Network) -> int:
    return min(_MOST_PARTS_BITS, max(2, 32 - whole.prefixlen - _LEAST_BITS))


def overlapping(subnet: IPv4Network, routes: str, *, ignores_wide: bool = False) -> IPv4Network | None:
    """The first network that this machine already uses and that overlaps the subnet. `routes` is the content of
    `/proc/net/route`. With `ignores_wide`, a route that sends a range as large as 10.0.0.0/8 or larger to a router only
    counts as that router's address: like a default route, it does not say which addresses exist."""
    for line in routes.splitlines()[1:]:
        _, target, gateway, _, _, _, _, mask, *_ = line.split()
        first, router, bits = (int.from_bytes(bytes.fromhex(word)[::-1]) for word in (target, gateway, mask))
        is_wide = not bits or (ignores_wide and router and bits.bit_count() <= _WIDE_BITS)
        if (found := IPv4Network(router if is_wide else (first, bits.bit_count()))).overlaps(subnet):
            return found
    return None


def read_routes() -> str:
    """Return the IPv4 routes of this machine, for `overlapping`. Empty outside of Linux."""
    with suppress(FileNotFoundError):
        return Path("/proc/net/route").read_text(encoding="utf-8", errors="replace")
    return ""


def path_mtu(address: str) -> int:
    """The largest packet to this address, as far as the machine knows. Sends nothing."""
    is_ipv6 = ":" in address
    option = (socket.IPPROTO_IPV6, _IPV6_MTU) if is_ipv6 else (socket.IPPROTO_IP, _IP_MTU)
    with suppress(OSError), socket.socket(socket.AF_INET6 if is_ipv6 else socket.AF_INET, socket.SOCK_DGRAM) as there:
        there.connect((address, 9))
        return min(USUAL_MTU, there.getsockopt(*option))
    return USUAL_MTU


class SharedAddresses(Protocol):
    """What the cluster has agreed on. Used by several threads."""

    mode: Mode
    port: int
    """The UDP port at which this host receives encrypted packets."""
    private_key: str
    is_standalone: bool
    """Whether this is the only engine of a server that others cannot join. Its connector only provides addresses."""

    def is_ready(self) -> bool:
        """Whether all hosts support networks that span hosts."""

    def has_others(self) -> bool:
        """Whether there are other hosts, or engines on other machines."""

    def path_mtu(self) -> int:
        """The size of the largest packets that reach all hosts, at most 1500."""

    def place_of(self, network: str) -> NetworkPlace | None:
        """Where a network is, by its name in the engines. None: it has no addresses yet, and they were requested."""

    def needs_ipv6(self) -> bool:
        """Whether encrypted packets travel over IPv6."""

    def find_host_in(self, subnet: IPv4Network) -> str:
        """Return the address of a host that is in this subnet. Empty if there is none."""

    def has_room_for(self, network: str) -> bool:
        """Whether this network has addresses in the range, or can get some."""

    def known(self) -> tuple[str, ...]:
        """The networks that exist here according to the cluster."""

    def release(self, network: str) -> None:
        """Tell the cluster that this network no longer exists on this host."""
